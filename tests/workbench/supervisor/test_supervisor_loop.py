"""The supervisor with real broker processes: commands, signals, and cleanup when the supervisor is killed."""

import contextlib
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.directory.log_dir import DirectoryLock, LogDirError
from pykbroker.cli.cluster import ask
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.record.builder import build_batch
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tools.oracle.cluster import free_ports

pytestmark = [pytest.mark.linux, pytest.mark.slow]

SECONDS = 60


class RunningCluster:
    """A running `pykbroker serve --brokers`. `addresses` come from its ready line."""

    def __init__(self, directory: Path, brokers: int, *arguments: str) -> None:
        self.directory = str(directory)
        command = [sys.executable, "-m", "pykbroker", "serve", "--host", "127.0.0.1", "--port", "0"]
        command += ["--brokers", str(brokers), "--data-dir", self.directory, *arguments]
        self.errors = (directory.parent / "errors").open("w+")
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=self.errors, text=True)
        assert self.process.stdout is not None
        line = self.process.stdout.readline()
        assert line.startswith("pykbroker ready: "), self.log()
        self.addresses = line.removeprefix("pykbroker ready: ").strip().split(",")

    def log(self) -> str:
        self.errors.flush()
        return Path(self.errors.name).read_text(encoding="utf-8")

    def ask(self, command: str, broker: int | None = None) -> dict[str, Any]:
        return ask(self.directory, command, broker)

    def states(self) -> list[str]:
        return [row["state"] for row in self.ask("status")["brokers"]]

    def pids(self) -> list[int]:
        return [row["pid"] for row in self.ask("status")["brokers"]]

    def listed_by(self, broker: int) -> list[int]:
        with RawClient(self.addresses[broker - 1]) as client:
            return sorted(each.node_id for each in client.ask(MetadataRequest(), 12).brokers)

    def end(self, number: signal.Signals = signal.SIGTERM) -> int:
        self.process.send_signal(number)
        return self.process.wait(SECONDS)


@contextlib.contextmanager
def serving(directory: Path, brokers: int, *arguments: str) -> Iterator[RunningCluster]:
    served = RunningCluster(directory, brokers, *arguments)
    try:
        yield served
    finally:
        served.process.kill()
        served.process.communicate()
        served.errors.close()


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    with serving(tmp_path_factory.mktemp("supervisor") / "data", 2) as made:
        yield made


def is_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return "\nState:\tZ" not in Path(f"/proc/{pid}/status").read_text()


def test_each_broker_serves_on_its_own_port(served: RunningCluster) -> None:
    assert len(set(served.addresses)) == 2
    for address in served.addresses:
        host, _, port = address.rpartition(":")
        socket.create_connection((host, int(port)), SECONDS).close()
    assert served.states() == ["serving", "serving"]
    found = sorted(path.name for path in Path(served.directory).iterdir())
    assert found == [".lock", "broker-1", "broker-2", "console.sock", "controller"]


def test_a_restarted_broker_keeps_its_address(served: RunningCluster) -> None:
    assert served.ask("stop", 2) == {"error": ""}
    assert served.states() == ["serving", "stopped"]
    assert served.ask("start", 2) == {"error": ""}
    assert [row["address"] for row in served.ask("status")["brokers"]] == served.addresses
    assert served.states() == ["serving", "serving"]


def test_a_broker_counts_as_serving_only_after_the_others_have_had_time_to_list_it(tmp_path: Path) -> None:
    with serving(tmp_path / "data", 2, "--set", "broker.session.timeout.ms=3600000") as served:
        assert served.listed_by(1) == served.listed_by(2) == [1, 2]
        assert served.ask("stop", 2) == {"error": ""}
        before, frozen = len(served.log()), served.pids()[0]
        os.kill(frozen, signal.SIGSTOP)
        try:
            assert served.ask("start", 2) == {"error": ""}
        finally:
            os.kill(frozen, signal.SIGCONT)
        log = eventually(lambda: served.log()[before:], lambda text: "broker 2 serves at" in text)
        assert "so it may not list broker 2 yet" in log.partition("broker 2 serves at")[0]


def test_a_broker_that_dies_is_fenced_immediately_and_logged(served: RunningCluster) -> None:
    os.kill(served.pids()[0], signal.SIGKILL)
    eventually(lambda: served.states()[0] == "died" and served.ask("status")["brokers"][0]["fenced"])
    command = f"pykbroker cluster --data-dir {served.directory}"
    assert f"ended by signal 9; `{command} start 1` starts it again" in served.log()
    assert served.ask("start", 1) == {"error": ""}
    assert "cannot register" not in served.log()


def test_the_kill_command_kills_a_broker(served: RunningCluster) -> None:
    assert served.ask("kill", 2) == {"error": ""}
    assert served.states() == ["serving", "died"]
    assert "broker 2 was killed" in served.log()
    assert served.ask("kill", 2) == {"error": "broker 2 has died: it has no process"}
    assert served.ask("start", 2) == {"error": ""}


@pytest.mark.parametrize("request_line", [b"{}\n", b"no json\n", b"[1]\n", b'{"command": "jump"}\n', b"x" * 5000])
def test_an_invalid_request_gets_an_error_response(served: RunningCluster, request_line: bytes) -> None:
    from pykbroker.workbench.supervisor import socket_path

    with socket_path.connect(served.directory) as connection:
        connection.sendall(request_line)
        connection.shutdown(socket.SHUT_WR)
        assert b'"error": ' in connection.makefile("rb").readline()


def test_a_second_supervisor_on_the_same_directory_is_rejected(served: RunningCluster) -> None:
    command = [sys.executable, "-m", "pykbroker", "serve", "--brokers", "2", "--data-dir", served.directory]
    done = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.returncode == 2
    (line,) = done.stderr.splitlines()
    assert line.startswith(
        f"pykbroker: {served.directory} is in use: its brokers are already running; `pykbroker cluster --"
    )
    assert line.endswith(" status` shows them")
    assert served.states() == ["serving", "serving"]


@pytest.mark.parametrize("name", ["SIGTERM", "SIGHUP"])
def test_a_signal_stops_the_brokers_gracefully_in_reverse_order(name: str, tmp_path: Path) -> None:
    with serving(tmp_path / "data", 2) as served:
        assert served.end(signal.Signals[name]) == 0
        log = served.log()
    assert "Traceback" not in log
    assert log.index("broker 2 stopped") < log.index("broker 1 stopped")
    assert "[1] " in log
    for number in (1, 2):
        assert (tmp_path / "data" / f"broker-{number}" / ".kafka_cleanshutdown").exists()
    assert not (tmp_path / "data" / "console.sock").exists()


def test_sigterm_to_every_process_is_still_a_graceful_shutdown(tmp_path: Path) -> None:
    with serving(tmp_path / "data", 2) as served:
        (spawner,) = Path(f"/proc/{served.process.pid}/task/{served.process.pid}/children").read_text().split()
        for pid in (int(spawner), *served.pids()):
            os.kill(pid, signal.SIGTERM)
        assert served.end() == 0
        log = served.log()
    assert "Traceback" not in log
    assert "immediately; the next start" not in log
    for number in (1, 2):
        assert (tmp_path / "data" / f"broker-{number}" / ".kafka_cleanshutdown").exists()


def test_brokers_shut_down_gracefully_when_the_supervisor_is_killed(tmp_path: Path) -> None:
    with serving(tmp_path / "data", 2) as served:
        pids = served.pids()
        served.process.kill()
        eventually(lambda: not any(map(is_alive, pids)))
    for number in (1, 2):
        folder = tmp_path / "data" / f"broker-{number}"
        assert (folder / ".kafka_cleanshutdown").exists()
        try:
            DirectoryLock(str(folder)).release()
        except LogDirError:
            pytest.fail(f"broker {number} has left its lock")


def test_a_restart_after_a_kill_does_not_wait_for_session_expiry(tmp_path: Path) -> None:
    """Waiting for the old broker sessions to expire would take ten seconds, and log registration errors."""
    with serving(tmp_path / "data", 2) as served:
        served.process.kill()
        served.process.wait(SECONDS)
        with serving(tmp_path / "data", 2) as again:
            assert again.states() == ["serving", "serving"]
            log = again.log()
    assert log.count("its process has ended") == 2
    assert "cannot register" not in log
    assert "session expired" not in log


def startup_errors(directory: Path, *arguments: str) -> list[str]:
    """Runs a supervisor that must fail to start, and returns the lines of its stderr."""
    command = [sys.executable, "-m", "pykbroker", "serve", "--host", "127.0.0.1", "--data-dir", str(directory)]
    done = subprocess.run([*command, *arguments], capture_output=True, text=True, timeout=SECONDS, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    return done.stderr.splitlines()


def test_startup_fails_if_one_broker_cannot_start(tmp_path: Path) -> None:
    (tmp_path / "data" / "broker-2").mkdir(parents=True)
    (tmp_path / "data" / "broker-2" / "meta.properties").write_text("version=1\ncluster.id=another\nnode.id=2\n")
    log = "\n".join(startup_errors(tmp_path / "data", "--port", "0", "--brokers", "2"))
    assert "[2] pykbroker: " in log
    assert "broker 2 " in log
    assert "ended with exit code 2 while it started" in log


def test_one_broker_port_in_use_is_reported_in_one_line(tmp_path: Path) -> None:
    port = next(second for first, second in pairwise(free_ports(10)) if second == first + 1)
    with socket.create_server(("127.0.0.1", port)):
        (line,) = startup_errors(tmp_path / "data", "--port", str(port - 1), "--brokers", "2")
    assert line.startswith(f"pykbroker: 127.0.0.1:{port} is in use by another program")
    assert not (tmp_path / "data").exists()


def test_the_directory_of_a_single_node_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "meta.properties").write_text("")
    command = [sys.executable, "-m", "pykbroker", "serve", "--brokers", "1", "--data-dir", str(tmp_path)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.returncode == 2
    assert f"{tmp_path} is the data directory of a single node" in done.stderr


def test_lost_controller_is_explained_and_no_new_one_is_made(tmp_path: Path) -> None:
    log = tmp_path / "broker-1" / "__cluster_metadata-0"
    log.mkdir(parents=True)
    (log / f"{0:020}.log").write_bytes(build_batch([(None, b"record", [], 5)]))
    log.with_name("meta.properties").write_text("version=1\ncluster.id=old\nnode.id=1\n")
    command = [sys.executable, "-m", "pykbroker", "serve", "--brokers", "2", "--port", "0", "--data-dir", str(tmp_path)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert (ended.returncode, (tmp_path / "controller").exists()) == (2, False)
    assert f"Copy {log} to" in ended.stderr
