"""Who has a port, by name, process and data directories."""

import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from pykbroker.network import port_holder as module
from pykbroker.network.listener import BindError, bind
from pykbroker.network.port_holder import port_holder, program_of


def test_a_free_port_is_held_by_nobody() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listening:
        port = listening.getsockname()[1]
        assert port_holder(port).pid == os.getpid()
    assert port_holder(port) is None


def test_a_client_does_not_hold_the_port_that_it_uses() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as listening,
        socket.create_connection(listening.getsockname()) as client,
    ):
        assert port_holder(client.getsockname()[1]) is None


@pytest.mark.slow
def test_another_pykbroker_is_told_with_its_data(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "pykbroker", "--host", "127.0.0.1", "--port", "0", "--data-dir", str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        port = int(process.stdout.readline().rpartition(":")[2])
        holder = port_holder(port)
        process.terminate()
    assert holder == (process.pid, "pykbroker", (str(tmp_path),))
    assert holder.is_pykbroker


def test_a_container_is_told_to_a_user_who_may_not_look_into_its_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    """The compose file with a Kafka of last month, still running."""
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        words = ["/usr/bin/docker-proxy", "-proto", "tcp", "-host-ip", "0.0.0.0", "-host-port", str(port), ""]
        monkeypatch.setattr(module, "_open_files", lambda pid: ())
        monkeypatch.setattr(module, "_command_line", lambda pid: words)
        with pytest.raises(BindError) as caught:
            bind("127.0.0.1", port)
    assert str(caught.value) == (
        f"127.0.0.1:{port} is in use by a container (docker ps --filter publish={port} names it); stop that one, or "
        "choose another port with --port or listeners="
    )


def test_without_proc_lsof_tells(monkeypatch: pytest.MonkeyPatch) -> None:
    """A Mac, its answers written down."""
    answers = {
        ("lsof", "-t"): ["4711"],
        ("ps", "4711"): ["/opt/homebrew/bin/python3.13 /Users/me/.venv/bin/pykbroker --port 9092"],
        ("lsof", "-Fn"): ["p4711", "n/", "n/Users/me/.local/share/pykbroker/.lock", "nlocalhost:9092"],
    }
    monkeypatch.setattr(module, "_PROC", "/nowhere")
    monkeypatch.setattr(module, "_lines", lambda *command: answers[command[0], command[-1]])
    assert port_holder(9092) == (4711, "pykbroker", ("/Users/me/.local/share/pykbroker",))
    answers["lsof", "-t"] = []
    assert port_holder(9092) is None


def test_a_machine_without_lsof_knows_nobody(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "_PROC", "/nowhere")
    monkeypatch.setenv("PATH", "/nowhere")
    assert port_holder(9092) is None


@pytest.mark.parametrize(
    ("words", "name"),
    [
        (["/usr/bin/python3", "/home/me/.venv/bin/pykbroker", "--port", "1"], "pykbroker"),
        (["python3", "-X", "dev", "-m", "pykbroker"], "pykbroker"),
        (["python3", "serve.py", "--to", "pykbroker"], "python3"),
        (["java", "-Xmx1G", "-cp", "x", "kafka.Kafka", "server.properties"], "Apache Kafka"),
        (["/usr/sbin/nginx"], "nginx"),
        ([""], "unknown"),
    ],
)
def test_programs_have_the_names_that_people_know(words: list[str], name: str) -> None:
    assert program_of(words) == name
