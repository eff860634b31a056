"""Finds the process that holds a port: its name, pid and data directories."""

import os
import socket
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from pykbroker.broker.network.listener import BindError, bind
from pykbroker.broker.network.port_holder import port_holder, program_of


def deny(*_: object) -> None:
    raise psutil.AccessDenied


def test_port_has_a_holder_only_while_it_is_listening() -> None:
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
def test_another_pykbroker_is_identified_with_its_data_directory(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "pykbroker", "--host", "127.0.0.1", "--port", "0", "--data-dir", str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        port = int(process.stdout.readline().rpartition(":")[2])
        holder = port_holder(port)
        process.terminate()
    assert holder == (process.pid, "pykbroker", (str(tmp_path),))
    assert holder.is_pykbroker


def test_docker_proxy_is_identified_without_access_to_its_open_files(monkeypatch: pytest.MonkeyPatch) -> None:
    """A typical case is an old Kafka container that is still running."""
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        words = ["/usr/bin/docker-proxy", "-proto", "tcp", "-host-ip", "0.0.0.0", "-host-port", str(port)]
        monkeypatch.setattr(psutil, "net_connections", deny)
        monkeypatch.setattr(psutil.Process, "net_connections", deny)
        monkeypatch.setattr(psutil.Process, "cmdline", lambda _: words)
        with pytest.raises(BindError) as caught:
            bind("127.0.0.1", port)
    assert str(caught.value) == (
        f"127.0.0.1:{port} is in use by a container (docker ps --filter publish={port} names it); stop that one, or "
        "choose another port with --port or listeners="
    )


def test_holder_is_unknown_if_windows_cannot_list_the_sockets(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise RuntimeError("GetExtendedTcpTable failed")

    monkeypatch.setattr(psutil, "net_connections", fail)
    monkeypatch.setattr(psutil.Process, "net_connections", fail)
    with socket.create_server(("127.0.0.1", 0)) as listening:
        assert port_holder(listening.getsockname()[1]) is None


@pytest.mark.linux
@pytest.mark.parametrize("name", ["", "missing"])
def test_holder_is_unknown_if_proc_is_empty_or_missing(
    name: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(psutil, "PROCFS_PATH", str(tmp_path / name))
    with socket.create_server(("127.0.0.1", 0)) as listening:
        assert port_holder(listening.getsockname()[1]) is None


@pytest.mark.parametrize(
    ("words", "name"),
    [
        (["/usr/bin/python3", "/home/me/.venv/bin/pykbroker", "--port", "1"], "pykbroker"),
        (["python.exe", "Scripts/pykbroker.exe", "serve"], "pykbroker"),
        (["python3", "-X", "dev", "-m", "pykbroker"], "pykbroker"),
        (["python3", "-P", "-m", "pykbroker.cli.background.child"], "pykbroker"),
        (["python3", "serve.py", "--to", "pykbroker"], "python3"),
        (["java", "-Xmx1G", "-cp", "x", "kafka.Kafka", "server.properties"], "Apache Kafka"),
        (["/usr/sbin/nginx"], "nginx"),
        ([""], "unknown"),
    ],
)
def test_program_name_is_derived_from_the_command_line(words: list[str], name: str) -> None:
    assert program_of(words) == name
