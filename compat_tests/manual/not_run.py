"""The blocks that test_the_instructions_of_a_page_work does not run, each with the reason and the test that covers it
instead.
"""

from typing import NamedTuple

from compat_tests.manual.page import Block


class NotRun(NamedTuple):
    page: str
    start: str  # how the block's content begins
    reason: str
    covered_by: str  # FILE::FUNCTION

    def matches(self, page: str, block: Block) -> bool:
        return page == self.page and block.content.lstrip().startswith(self.start)


_COMPOSE = "compat_tests/manual/test_guide.py::test_the_compose_file_works_with_only_the_wheel"
NOT_RUN = (
    NotRun(
        "guide",
        "python3 -m venv",
        "builds and installs the wheel",
        "compat_tests/manual/test_guide.py::test_the_guide_works_with_only_the_wheel",
    ),
    NotRun("guide", "# Dockerfile", "needs Docker to build it", _COMPOSE),
    NotRun("guide", "# .dockerignore", "needs Docker to read it", _COMPOSE),
    NotRun("guide", "# compose.yaml", "needs Docker to run it", _COMPOSE),
    NotRun("guide", "docker compose up", "needs Docker", _COMPOSE),
    NotRun(
        "why",
        "No rule has a diagnosis",
        "shows clients that the page does not run",
        "tests/workbench/diagnostics/test_recent_clients.py::test_why_prints_the_account_and_keeps_its_exit_codes",
    ),
    NotRun(
        "ci",
        "name: Test",
        "needs GitHub",
        "compat_tests/manual/test_ci.py::test_the_commands_of_the_workflow_run_a_projects_tests",
    ),
    NotRun(
        "up",
        "# pykbroker.toml\n[ports]",
        "is a part of a file, and needs several checkouts",
        "tests/cli/background/test_a_month.py::test_a_month",
    ),
    NotRun(
        "commands",
        'eval "$(pykbroker completion bash)"',
        "each line is for another shell",
        "compat_tests/manual/test_pages.py::test_a_completion_line_registers_the_command",
    ),
    NotRun(
        "containers",
        "kafka:",
        "is a part of the example compose file",
        "compat_tests/manual/test_pages.py::test_the_compose_service_is_that_of_the_tested_example",
    ),
    NotRun(
        "containers",
        "services:",
        "needs Docker",
        "compat_tests/image/test_examples.py::test_the_manuals_file_without_zookeeper_keeps_its_records",
    ),
    NotRun(
        "containers",
        "$ docker build",
        "needs Docker and a registry",
        "compat_tests/image/test_entry.py::test_without_settings_the_container_runs_kafkas_default_node",
    ),
    NotRun(
        "containers",
        "$ docker run -p 127.0.0.1:9092:9092 -p",
        "needs Docker",
        "compat_tests/image/test_examples.py::test_the_compose_example_works",
    ),
    NotRun(
        "zookeeper",
        "$ docker compose run",
        "needs Docker",
        "compat_tests/image/test_leaving_zookeeper.py::test_the_manuals_command_keeps_the_data",
    ),
    NotRun(
        "running",
        "$ sudo python3 -m venv",
        "needs systemd, and changes the machine",
        "compat_tests/image/test_examples.py::test_the_command_of_the_systemd_unit_works",
    ),
    NotRun(
        "start",
        "┌──► billing",
        "a diagram",
        "compat_tests/web/test_demo.py::test_shipping_falls_behind_and_catches_up",
    ),
    NotRun(
        "metrics",
        "scrape_configs:",
        "needs Prometheus",
        "tests/workbench/web/metrics/test_scrape.py::test_only_health_and_ready_need_no_token",
    ),
    NotRun(
        "authentication",
        "listener.name.secure.sasl.enabled.mechanisms=OAUTHBEARER",
        "part of a file; needs the keys of an identity provider",
        "tests/broker/security/sasl/test_signed_tokens.py::test_valid_token_is_accepted",
    ),
    NotRun(
        "speed",
        "PYKBROKER_COMPILE=records",
        "needs a C compiler",
        "compat_tests/install/test_release.py::test_the_compiled_module_passes_its_unit_tests",
    ),
    NotRun(
        "works-with",
        "py -m venv",
        "needs PowerShell or cmd; under Wine the broker is tested, but not these lines",
        "compat_tests/windows/test_windows.py::test_ctrl_c_stops_the_broker_gracefully",
    ),
)
