"""The modules that a freshly started broker has loaded. They determine its startup time and idle memory."""

import inspect
import json
import re
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.dispatch.served import ALL_APIS, FORWARDED
from tools.bench.loads import first_record

pytestmark = pytest.mark.measures_imports

# Prints the loaded modules, and those that an import statement in pykbroker has named.
START = """
import builtins, os, signal, sys

named = set()

def record(name, globals=None, locals=None, fromlist=(), level=0, real=builtins.__import__):
    if (globals or {}).get("__name__", "").startswith("pykbroker"):
        named.update([name, *(f"{name}.{member}" for member in fromlist or ())])
    return real(name, globals, locals, fromlist, level)

builtins.__import__ = record
from pykbroker.cli.serve import main as serve

def announce(config, host, port, **_):
    print(*sys.modules)
    print(*named)
    os.kill(os.getpid(), signal.SIGTERM)

serve._announce = announce
sys.exit(serve.main(["--port", "0", "--host", "127.0.0.1", "--ephemeral", "--log-level", "error"]))
"""
# Runs `serve` with the given arguments, and prints the loaded modules.
SERVE = """
import os, signal, sys
from pykbroker.cli.serve import main as serve

def announce(*_, **__):
    print(*sys.modules)
    os.kill(os.getpid(), signal.SIGTERM)

serve._announce = announce
sys.exit(serve.main([*sys.argv[1:], "--port", "0", "--host", "127.0.0.1", "--log-level", "error"]))
"""
TAKEN_PORT = """
import socket, sys
from pykbroker.workbench.web.port import _bind_or_free

with socket.create_server(("127.0.0.1", 0)) as taken:
    assert _bind_or_free("127.0.0.1", taken.getsockname()[1])
print(*sys.modules)
"""
# Reports what is loaded when the broker is ready, and again when standard input ends.
COSTS = """
import enum, gc, json, os, signal, sys, threading
from pykbroker.cli.serve import main as serve

collections = []
gc.callbacks.append(lambda *_: "trio" in sys.modules and collections.append(1))

def report(**more):
    names = [name for name in list(sys.modules) if name.startswith("pykbroker.")]
    values = [(name, value) for name in names for value in list(vars(sys.modules[name]).values())]
    classes = [value for name, value in values if isinstance(value, type) and value.__module__ == name]
    tuples = sum(issubclass(one, tuple) for one in classes)
    members = sum(len(one) for one in classes if issubclass(one, enum.Enum))
    print(json.dumps({"names": names, "modules": len(names), "named tuples": tuples, "enum members": members, **more}))
    sys.stdout.flush()

def report_again():
    sys.stdin.read()
    report()
    os.kill(os.getpid(), signal.SIGTERM)

def announce(config, host, port, **_):
    report(port=port, collections=len(collections))
    threading.Thread(target=report_again).start()

async def no_diagnoses(self):
    pass

def run(options, run=serve._run):
    # The diagnoses would load their rules a second after the start.
    from pykbroker.workbench.diagnostics.why_loop import Why
    Why.run = no_diagnoses
    return run(options)

serve._announce, serve._run = announce, run
sys.exit(serve.main(["--port", "0", "--host", "127.0.0.1", "--ephemeral", "--log-level", "error"]))
"""
# A module takes about 0.3 ms to import, a named tuple 0.15 ms and an enum member 0.02 ms. Before you raise a limit, try
# to import the new code where it is first used.
MAX_WHEN_READY = {"modules": 299, "named tuples": 86, "enum members": 260}
MAX_AFTER_FIRST_RECORD = {"modules": 324, "named tuples": 95, "enum members": 360}
# Lists what Python's start and Trio import. That differs between machines, and we cannot control it.
TRIO = "import sys, trio; print('\\n'.join(sys.modules))"
FIRST_GROUP = "import sys, pykbroker.broker.coordinator.group.group_shard; print('\\n'.join(sys.modules))"

# Standard modules allowed in addition to Trio's: argparse and gettext for the command line, json for the quorum-state
# file, importlib.util for crc32c, and resource for the open file limit.
STANDARD_LIBRARY = {"argparse", "gettext", "json", "_json", "importlib", "resource"}
STANDARD_LIBRARY |= {"ipaddress"}  # for the HTTP port
STANDARD_LIBRARY |= {"array"}  # for the log. Before Python 3.15, Trio's own imports include it
LIBRARIES = {"dns", "javaproperties", "psutil"}
NEVER = {"asyncio", "concurrent", "dataclasses", "http", "multiprocessing", "pytest", "sqlite3", "unittest", "xml"}
NEVER |= {"csv", "email", "importlib.metadata", "zipfile"}

# The broker needs these to register with its controller. Other messages are loaded with their first request.
MESSAGES = {"broker_heartbeat", "broker_registration"}
# The records that the first start writes to the metadata log.
RECORDS = {
    "begin_transaction_record",
    "broker_registration_change_record",
    "config_record",
    "end_transaction_record",
    "feature_level_record",
    "register_broker_record",
    "register_controller_record",
}
HANDLERS = {"broker_heartbeat", "broker_registration"}


def output_of(script: str, *arguments: str) -> str:
    command = [sys.executable, "-c", script, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def modules_of(script: str, *arguments: str) -> set[str]:
    return set(output_of(script, *arguments).split())


def top_names(modules: set[str]) -> set[str]:
    return {name.split(".")[0] for name in modules}


@pytest.fixture(scope="module")
def start() -> list[set[str]]:
    return [set(line.split()) for line in output_of(START).splitlines()]


@pytest.fixture(scope="module")
def loaded(start: list[set[str]]) -> set[str]:
    return start[0]


@pytest.fixture(scope="module")
def named(start: list[set[str]]) -> set[str]:
    """The modules that pykbroker imports itself. What those import in turn changes with Python's release."""
    assert {"trio", "argparse"} <= start[1]
    return start[1]


@pytest.fixture(scope="module")
def loaded_by_trio() -> set[str]:
    return modules_of(TRIO)


@pytest.fixture(scope="module")
def ours(loaded: set[str]) -> set[str]:
    """The full names of the loaded pykbroker modules."""
    return {name for name in loaded if name.startswith("pykbroker.")}


@pytest.fixture(scope="module")
def costs() -> tuple[dict[str, Any], dict[str, Any]]:
    """The reports of a broker that is ready, and of the same broker after its first record."""
    command = [sys.executable, "-c", COSTS]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            ready = json.loads(process.stdout.readline())
            first_record(("127.0.0.1", ready["port"]))
            return ready, json.loads(process.communicate(timeout=60)[0])
        finally:
            process.kill()


def exceeded(limits: dict[str, int], report: dict[str, Any]) -> dict[str, int]:
    return {name: report[name] for name, limit in limits.items() if report[name] > limit}


@pytest.mark.slow
def test_the_start_stays_within_its_budget(costs: tuple[dict[str, Any], dict[str, Any]]) -> None:
    assert not exceeded(MAX_WHEN_READY, costs[0])


@pytest.mark.slow
def test_the_first_record_stays_within_its_budget(costs: tuple[dict[str, Any], dict[str, Any]]) -> None:
    assert not exceeded(MAX_AFTER_FIRST_RECORD, costs[1])


@pytest.mark.slow
def test_no_garbage_is_collected_during_the_start(costs: tuple[dict[str, Any], dict[str, Any]]) -> None:
    assert costs[0]["collections"] == 0


@pytest.mark.slow
def test_the_first_record_needs_no_coordinator(costs: tuple[dict[str, Any], dict[str, Any]]) -> None:
    assert modules_in(set(costs[1]["names"]), "pykbroker.broker.coordinator") <= {"transaction.transaction_metadata"}


def modules_in(names: set[str], package: str) -> set[str]:
    """Returns the modules inside `package`, relative to it. Subpackages themselves are left out."""
    inside = {name.removeprefix(package + ".") for name in names if name.startswith(package + ".")}
    return {name for name in inside if not any(other.startswith(name + ".") for other in inside)}


def test_only_the_listed_standard_modules_are_imported(named: set[str], loaded_by_trio: set[str]) -> None:
    more = top_names(named) - top_names(loaded_by_trio)
    assert more & set(sys.stdlib_module_names) <= STANDARD_LIBRARY


def test_no_heavy_module_is_imported(named: set[str]) -> None:
    assert not (named | top_names(named)) & NEVER


def test_codecs_are_loaded_when_a_batch_needs_them(loaded: set[str], loaded_by_trio: set[str]) -> None:
    others = top_names(loaded - loaded_by_trio) - set(sys.stdlib_module_names)
    assert {name for name in others if not name.startswith("_")} == {"pykbroker"}


@pytest.mark.slow
def test_a_start_and_a_restart_load_javaproperties_only_for_a_file_of_settings(tmp_path: Path) -> None:
    data, file = tmp_path / "data", tmp_path / "server.properties"
    assert not modules_of(SERVE, "--data-dir", str(data)) & LIBRARIES
    assert (data / "meta.properties").exists()
    assert not modules_of(SERVE, "--data-dir", str(data)) & LIBRARIES
    file.write_text("num.partitions=2\n")
    assert modules_of(SERVE, "--config", str(file), "--data-dir", str(data)) & LIBRARIES == {"javaproperties"}


@pytest.mark.slow
def test_the_page_moves_to_a_free_port_without_listing_processes() -> None:
    assert not modules_of(TAKEN_PORT) & LIBRARIES


def test_messages_are_loaded_with_their_first_request(ours: set[str]) -> None:
    assert modules_in(ours, "pykbroker.protocol.messages") <= MESSAGES


def test_records_are_loaded_when_one_is_written_or_read(ours: set[str]) -> None:
    assert modules_in(ours, "pykbroker.protocol.persisted") <= {f"metadata.{name}" for name in RECORDS}


def test_handlers_are_loaded_with_their_first_request(ours: set[str]) -> None:
    assert not modules_in(ours, "pykbroker.broker.handlers.broker")
    assert modules_in(ours, "pykbroker.broker.handlers.controller") <= HANDLERS


def test_the_cleaner_is_loaded_with_its_first_log(ours: set[str]) -> None:
    log = modules_in(ours, "pykbroker.broker.log")
    assert "cleaner.cleaner_loop" in log
    late = {"cleaner.batch_filter", "cleaner.cleaner", "cleaner.cleaning", "cleaner.offset_map"}
    assert not log & {*late, "records.keys", "records.spans"}


def test_the_record_scanner_is_not_loaded_at_startup(ours: set[str]) -> None:
    assert {"records.walk", "records.scan"} & modules_in(ours, "pykbroker.broker.log") == {"records.walk"}


def test_coordinators_are_not_loaded_at_startup(ours: set[str]) -> None:
    assert not modules_in(ours, "pykbroker.broker.coordinator")


def test_handlers_that_use_a_coordinator_import_it_in_their_thread() -> None:
    # An idempotent producer sends InitProducerId, and its first record must not wait for the coordinators.
    names = {*ALL_APIS.values()} - {FORWARDED, "init_producer_id"}
    handlers = [import_module(f"pykbroker.broker.handlers.broker.{name}") for name in sorted(names)]
    users = [each for each in handlers if re.search(r"\bbroker\.(groups|transactions)\b", inspect.getsource(each))]
    assert users
    assert [each.__name__ for each in users if "coordinator.services_loop" not in getattr(each, "NEEDS", ())] == []


def test_parts_of_the_broker_are_loaded_with_their_first_use(ours: set[str]) -> None:
    late = {"controller_link.streams_topics_loop", "replica.fetch.fetch_session", "replica.producer_ids"}
    assert not modules_in(ours, "pykbroker.broker") & late


@pytest.mark.slow
def test_share_and_streams_groups_are_not_loaded_with_the_group_coordinator() -> None:
    group = modules_in(modules_of(FIRST_GROUP), "pykbroker.broker.coordinator.group")
    assert {"classic.protocol", "consumer.group"} <= group
    assert not {name for name in group if name.startswith(("share.", "streams."))}


def test_the_share_package_is_not_loaded_at_startup(ours: set[str]) -> None:
    assert not modules_in(ours, "pykbroker.broker.share")


def test_documentation_and_json_tables_are_not_loaded_at_startup(ours: set[str]) -> None:
    assert not ours & {
        "pykbroker.broker.config.documentation",
        "pykbroker.protocol.enums",
        "pykbroker.protocol.json_form",
    }


def test_readers_of_external_config_formats_are_not_loaded_at_startup(ours: set[str]) -> None:
    assert {
        name for name in modules_in(ours, "pykbroker.broker.config") if name.startswith(("sources.", "releases."))
    } <= {
        "sources.environment",
        "sources.hosts",
        "sources.setting",
    }
