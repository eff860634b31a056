"""`pykbroker serve`: how options become settings, the ready line, and one-line startup errors."""

import logging
import os
import re
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.serve import main as serve
from pykbroker.cli.serve.config import default_data_directory, load_config
from pykbroker.cli.serve.main import MISUSED, _announce, parser
from tools.oracle.cluster import free_ports


def options(*arguments: str) -> serve.Namespace:
    return parser().parse_args(arguments)


# Options


@pytest.mark.parametrize(
    ("arguments", "listener"),
    [
        ([], "PLAINTEXT://localhost:9092"),
        (["--port", "0"], "PLAINTEXT://localhost:0"),
        (["--host", "0.0.0.0"], "PLAINTEXT://0.0.0.0:9092"),
        (["--host", "::1", "--port", "1234"], "PLAINTEXT://[::1]:1234"),
        (["--host", "[::1]", "--port", "1234"], "PLAINTEXT://[::1]:1234"),
        (["--port", "1", "--set", "listeners=PLAINTEXT://:2"], "PLAINTEXT://:2"),
    ],
)
def test_port_and_host_define_the_listener_unless_set_overrides_it(arguments: list[str], listener: str) -> None:
    assert load_config(options(*arguments), {}).listeners == [listener]


def test_the_examples_in_the_help_can_be_parsed() -> None:
    examples = re.findall(r"^  pykbroker (--.+?)  ", serve.EPILOG, re.MULTILINE)
    assert len(examples) >= 5
    for example in examples:
        assert options(*example.split())


TWO_LISTENERS = """\
process.roles=broker,controller
node.id=1
controller.listener.names=CONTROLLER
controller.quorum.voters=1@localhost:25093
listeners=INTERNAL://:25092,EXTERNAL://0.0.0.0:25094,CONTROLLER://:25093
advertised.listeners=INTERNAL://kafka:25092,EXTERNAL://localhost:25094
listener.security.protocol.map=INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=INTERNAL
"""


@pytest.mark.parametrize(
    ("arguments", "listener"),
    [
        (["--port", "25001"], "PLAINTEXT://localhost:25001"),
        (["--host", "127.0.0.1"], "PLAINTEXT://127.0.0.1:25092"),
        (["--host", "127.0.0.1", "--port", "25001"], "PLAINTEXT://127.0.0.1:25001"),
    ],
)
def test_port_and_host_replace_all_listeners_of_a_config_file(
    arguments: list[str], listener: str, tmp_path: Path
) -> None:
    file = tmp_path / "server.properties"
    file.write_text(TWO_LISTENERS)
    config = load_config(options("--config", str(file), *arguments), {})
    assert config.listeners == [listener]
    assert config.advertised_listeners is None


def test_c_is_the_short_form_of_config(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("num.partitions=7\n")
    assert load_config(options("-c", str(file)), {}).num_partitions == 7


def test_the_port_can_come_from_the_environment() -> None:
    assert load_config(options("--host", "::1"), {"KAFKA_LISTENERS": "PLAINTEXT://:25092"}).listeners == [
        "PLAINTEXT://[::1]:25092"
    ]


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["--port", "65536"], "argument --port: 65536 is not a port, a number from 0 to 65535"),
        (["--port", "-1"], "argument --port: -1 is not a port, a number from 0 to 65535"),
        (["--port", "x"], "argument --port: x is not a port, a number from 0 to 65535"),
        (["--host", "localhost:1"], "argument --host: the port has an option of its own: --host localhost --port 1"),
        (["--host", "[::1]:1"], "argument --host: the port has an option of its own: --host [::1] --port 1"),
        (["--ephemeral", "--data-dir", "d"], "argument --data-dir: not allowed with argument --ephemeral"),
        (["--data-dir="], "argument --data-dir: the value is empty: give the path of a directory"),
        (["--prot", "1"], "unrecognized arguments: --prot 1; did you mean --port?"),
        (["--verbose"], "unrecognized arguments: --verbose; did you mean --log-level debug?"),
        (["--override", "a=b"], "unrecognized arguments: --override a=b; did you mean --set NAME=VALUE?"),
        (["9093"], "unrecognized arguments: 9093; did you mean --port 9093?"),
        (["pyproject.toml"], "unrecognized arguments: pyproject.toml; did you mean --config pyproject.toml?"),
        (["-daemon"], "unrecognized arguments: -daemon; pykbroker runs in the foreground; append &"),
        (["--xyzzy"], "unrecognized arguments: --xyzzy (pykbroker serve --help lists all options)"),
    ],
)
def test_a_usage_error_is_reported_in_one_line(
    arguments: list[str], expected: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(Path(__file__).resolve().parents[3])
    with pytest.raises(SystemExit) as caught:
        options(*arguments)
    assert caught.value.code == MISUSED
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith(f"pykbroker: {expected}")


def test_precedence_is_set_then_options_then_environment_then_file(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("log.segment.bytes=2000001\nnum.partitions=2\nlog.dirs=/from/file\nnum.io.threads=3\n")
    environ = {"KAFKA_LOG_SEGMENT_BYTES": "2000002", "KAFKA_NUM_PARTITIONS": "4"}
    config = load_config(
        options("--config", str(file), "--set", "log.segment.bytes=2000003", "--data-dir", "/from/option"), environ
    )
    assert config.log_segment_bytes == 2000003
    assert config.num_partitions == 4
    assert config.num_io_threads == 3
    assert config.log_dirs == ["/from/option"]


def test_the_default_data_directory_follows_xdg_data_home(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", "/home/me/data")
    assert default_data_directory() == "/home/me/data/pykbroker"
    assert load_config(options(), {}).log_dirs == ["/home/me/data/pykbroker"]
    monkeypatch.delenv("XDG_DATA_HOME")
    monkeypatch.setenv("HOME", "/home/me")
    assert default_data_directory() == "/home/me/.local/share/pykbroker"


def test_log_dir_is_not_overridden_by_the_default_directory() -> None:
    assert load_config(options("--set", "log.dir=/chosen"), {}).texts["log.dir"] == "/chosen"
    assert "log.dirs" not in load_config(options("--set", "log.dir=/chosen"), {}).texts


def test_an_unexpanded_tilde_means_the_home_directory(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("HOME", "/home/me")
    monkeypatch.chdir(tmp_path)
    assert load_config(options("--data-dir=~/kafka"), {}).log_dirs == ["/home/me/kafka"]
    assert load_config(options("--set", "log.dirs=~/a, ~/b,/c"), {}).log_dirs == ["/home/me/a", "/home/me/b", "/c"]
    assert load_config(options(), {"KAFKA_LOG_DIRS": "~/kafka"}).log_dirs == ["/home/me/kafka"]
    # Earlier releases created a literal "~" directory. If it exists, it is still used.
    (tmp_path / "~" / "kafka").mkdir(parents=True)
    assert load_config(options("--data-dir=~/kafka"), {}).log_dirs == ["~/kafka"]


def test_commas_separate_data_directories(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert load_config(options("--data-dir", "a,b"), {}).log_dirs == ["a", "b"]
    (tmp_path / "a,b").mkdir()
    with pytest.raises(SystemExit):
        options("--data-dir", "a,b")
    assert "the directory a,b has a comma in its name, but commas separate directories" in capsys.readouterr().err


def test_a_missing_home_directory_is_reported_with_alternatives(monkeypatch: pytest.MonkeyPatch) -> None:
    """This happens in a container whose user has no entry in /etc/passwd."""
    monkeypatch.delenv("XDG_DATA_HOME", raising=False)
    monkeypatch.setattr(os.path, "expanduser", lambda path: path)
    with pytest.raises(ConfigError, match=r"HOME is not set\. Give a directory with --data-dir DIR, or .* --ephemeral"):
        load_config(options(), {})
    assert load_config(options("--data-dir", "/d"), {}).log_dirs == ["/d"]
    assert load_config(options("--ephemeral"), {})
    assert parser().format_help()


# Output


@pytest.mark.parametrize(
    ("host", "line"), [("localhost", "pykbroker ready: localhost:9092\n"), ("::1", "pykbroker ready: [::1]:9092\n")]
)
def test_without_a_terminal_only_the_ready_line_is_printed(
    host: str, line: str, capsys: pytest.CaptureFixture[str]
) -> None:
    _announce(load_config(options(), {}), host, 9092)
    assert capsys.readouterr() == (line, "")


def test_a_terminal_also_gets_a_banner(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setenv("HOME", "/home/me")
    _announce(load_config(options("--data-dir", "/home/me/d"), {}), "localhost", 9092)
    banner = capsys.readouterr().err
    assert "bootstrap.servers=localhost:9092" in banner
    assert "data in ~/d\n" in banner


def test_the_banner_names_no_directory_with_ephemeral(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    _announce(load_config(options("--ephemeral"), {}), "localhost", 9092, is_ephemeral=True)
    banner = capsys.readouterr().err
    assert "data in a temporary directory, deleted on exit (--ephemeral)" in banner
    assert "/" not in banner.replace("server/", "")


# Startup errors. test_run_broker.py tests running and stopping.


def command(*arguments: str) -> list[str]:
    host = [] if "--host" in arguments else ["--host", "127.0.0.1"]
    return [sys.executable, "-m", "pykbroker", "serve", *host, "--log-level", "error", *arguments]


def startup_error(*arguments: str) -> str:
    """Runs a broker that must fail to start, and returns its one-line error."""
    done = subprocess.run(command(*arguments), capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stdout) == (MISUSED, "")
    (line,) = done.stderr.splitlines()
    return line


@pytest.mark.slow
def test_a_port_in_use_is_reported_in_one_line() -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        line = startup_error("--port", str(port), "--ephemeral")
    assert line.startswith(f"pykbroker: 127.0.0.1:{port} is in use by another program")


@pytest.mark.slow
def test_localhost_is_rejected_if_the_port_is_in_use_on_ipv6_only() -> None:
    """Otherwise clients that resolve localhost to ::1 would reach the other program."""
    (port,) = free_ports(1)  # a port from bind(0) on ::1 may be in use on 127.0.0.1
    try:
        other = socket.create_server(("::1", port), family=socket.AF_INET6)
    except OSError:
        return  # This machine has no IPv6.
    with other:
        line = startup_error("--host", "localhost", "--port", str(port), "--ephemeral")
    assert line.startswith(f"pykbroker: [::1]:{port} is in use by another program")


@pytest.mark.slow
def test_a_port_used_by_another_pykbroker_is_reported_with_its_pid(tmp_path: Path) -> None:
    with subprocess.Popen(
        command("--port", "0", "--data-dir", str(tmp_path)), stdout=subprocess.PIPE, text=True
    ) as first:
        assert first.stdout is not None
        port = first.stdout.readline().strip().rpartition(":")[2]
        line = startup_error("--port", port, "--data-dir", str(tmp_path))
        first.terminate()
    assert line == (
        f"pykbroker: 127.0.0.1:{port} is in use by another pykbroker (pid {first.pid}, data in {tmp_path}); use that "
        "one, stop it, or give this one a port and a directory of its own with --port and --data-dir"
    )


@pytest.mark.slow
def test_an_unknown_setting_is_reported_in_one_line() -> None:
    line = startup_error("--ephemeral", "--port", "0", "--set", "log.segment.bites=1")
    assert line.startswith("pykbroker: --set: unknown setting log.segment.bites:")


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["--set", "log.segment.bytes=abc"], "pykbroker: --set: log.segment.bytes=abc: Not a number of type INT"),
        (["--config", "/no/such/file"], "pykbroker: cannot read /no/such/file: No such file or directory"),
    ],
)
def test_an_invalid_value_or_missing_config_is_reported_in_one_line(
    arguments: list[str], expected: str, root: logging.Logger, capsys: pytest.CaptureFixture[str]
) -> None:
    assert serve.main(["--ephemeral", *arguments]) == MISUSED
    assert capsys.readouterr() == ("", expected + "\n")


@pytest.fixture
def root() -> Iterator[logging.Logger]:
    """Yields the root logger, and restores its handlers and level afterwards."""
    logger = logging.getLogger()
    handlers, level = logger.handlers[:], logger.level
    yield logger
    logger.handlers[:] = handlers
    logger.setLevel(level)
    logging.addLevelName(logging.WARNING, "WARNING")


def test_the_directory_of_a_cluster_is_rejected(
    root: logging.Logger, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "broker-1").mkdir()
    (tmp_path / "broker-1" / "meta.properties").touch()
    assert serve.main(["--data-dir", str(tmp_path), "--port", "0"]) == MISUSED
    assert f"{tmp_path} holds a cluster: start it with --brokers" in capsys.readouterr().err
