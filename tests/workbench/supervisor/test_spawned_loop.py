"""The supervisor as on Windows and macOS: spawned brokers, and commands over a loopback port. Runs on every system."""

import json
import socket
import sys
from pathlib import Path

import pytest

from pykbroker.cli.cluster import ask
from pykbroker.workbench.supervisor import port_file
from pykbroker.workbench.supervisor.predecessors_loop import is_served
from tests.support.waiting import eventually
from tests.workbench.supervisor.test_supervisor_loop import SECONDS, serving


@pytest.fixture(autouse=True)
def spawning(monkeypatch):
    monkeypatch.setenv("PYKBROKER_SPAWN", "1")


@pytest.mark.slow
def test_brokers_are_stopped_started_killed_and_exit_with_the_supervisor(tmp_path):
    data = tmp_path / "data ж"
    with serving(data, 2) as served:
        assert served.ask("stop", 2) == {"error": ""}
        assert served.states() == ["serving", "stopped"]
        assert (data / "broker-2" / ".kafka_cleanshutdown").exists()
        eventually(lambda: "Requested by the supervisor: shutting down gracefully" in served.log())
        assert served.ask("start", 2) == {"error": ""}
        assert served.ask("kill", 2) == {"error": ""}
        assert served.states() == ["serving", "died"]
        assert not (data / "broker-2" / ".kafka_cleanshutdown").exists()
        (data / "broker-2" / "meta.properties").write_text("version=1\ncluster.id=another\nnode.id=2\n")
        assert served.ask("start", 2) == {
            "error": "broker 2 ended with exit code 2: look for the cause in the cluster's log"
        }
        eventually(lambda: any(line.startswith("[2] ") and data.name in line for line in served.log().splitlines()))
        served.process.kill()
        eventually(lambda: not is_served(str(data / "broker-1")))
    assert (data / "broker-1" / ".kafka_cleanshutdown").exists()


@pytest.mark.linux
@pytest.mark.slow
def test_other_users_cannot_send_commands_or_read_passwords(tmp_path):
    file = tmp_path / "data" / "console.sock"
    with serving(file.parent, 1, "--user", "alice:wonderland") as served:
        port, greeting, _ = file.read_bytes().split()
        for guess in (b"", greeting):
            with socket.create_connection(("127.0.0.1", int(port)), SECONDS) as other, other.makefile("rb") as heard:
                other.sendall(guess + b'{"command": "kill", "broker": 1}\n')
                assert "only the owner" in json.loads(heard.readline().removeprefix(greeting))["error"]
        assert served.states() == ["serving"]
        if sys.platform == "linux":
            assert file.stat().st_mode & 0o777 == 0o600
            for shown in ("cmdline", "environ"):
                assert b"wonderland" not in Path(f"/proc/{served.pids()[0]}/{shown}").read_bytes()
            assert served.end() == 0
            assert not file.exists()


@pytest.mark.slow
def test_nothing_is_sent_to_another_program_on_a_stale_supervisor_port(tmp_path, monkeypatch):
    monkeypatch.setattr(port_file, "HANDSHAKE_TIMEOUT", 0.5)
    silent, _ = port_file.listen(str(tmp_path / "console.sock"))
    with silent:
        with pytest.raises(ConnectionRefusedError):
            ask(str(tmp_path), "status")
        with silent.accept()[0] as connection:
            assert connection.recv(100) == b""
