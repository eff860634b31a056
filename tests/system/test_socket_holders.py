import os
import socket
import subprocess
import sys
from types import SimpleNamespace

import psutil
import pytest

from pykbroker.system import socket_holders
from pykbroker.system.socket_holders import Holder, PsutilSearch, WindowsSearch, find_holders, has_ended, is_replaced
from tests.support.waiting import eventually


@pytest.fixture(autouse=True)
def psutil_search(monkeypatch):
    monkeypatch.setattr(socket_holders, "Search", PsutilSearch)


def holders_of(addresses):
    return find_holders([addresses], [os.getpid()], lambda _: True).get(addresses, set())


@pytest.mark.unix
def test_finds_an_ipv4_connection_of_an_ipv6_socket_on_macos(monkeypatch):
    """Java uses such sockets."""
    pytest.importorskip("tests.support.like_macos.macos_imitation").imitate_socket_addresses(monkeypatch)
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket(socket.AF_INET6) as client:
        client.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        client.connect(("::ffff:127.0.0.1", server.getsockname()[1]))
        (holder,) = holders_of((*server.getsockname(), "127.0.0.1", client.getsockname()[1]))
    assert holder.pid == os.getpid()
    assert not has_ended(holder)
    assert not is_replaced(holder)
    assert is_replaced(holder._replace(started=holder.started - 1))


def test_closed_connection_has_no_holder(monkeypatch):
    """Windows lists it under pid 0, which never ends."""
    server, client = (SimpleNamespace(ip="127.0.0.1", port=port) for port in (1, 2))
    closed = SimpleNamespace(laddr=client, raddr=server, status=psutil.CONN_TIME_WAIT)
    monkeypatch.setattr(psutil.Process, "net_connections", lambda *_: [closed])
    assert not holders_of(("127.0.0.1", 1, "127.0.0.1", 2))


def test_search_on_windows_reads_the_table_of_connections_once(monkeypatch):
    """Each read blocks the broker, and a client that is not found would need one for each process."""
    server, *clients = (SimpleNamespace(ip="127.0.0.1", port=port) for port in (1, 2, 3))
    rows = [
        SimpleNamespace(laddr=client, raddr=server, status=psutil.CONN_ESTABLISHED, pid=pid)
        for client, pid in zip(clients, (os.getpid(), None), strict=True)
    ]
    reads = []
    monkeypatch.setattr(socket_holders, "Search", WindowsSearch)
    monkeypatch.setattr(psutil, "net_connections", lambda kind: reads.append(kind) or rows)
    monkeypatch.setattr(psutil.Process, "net_connections", lambda *_: pytest.fail("read the table again"))
    monkeypatch.setattr(psutil.Process, "name", lambda _: "python")  # Wine lacks the system call for it
    own, *others = [("127.0.0.1", 1, "127.0.0.1", port) for port in (2, 3, 4)]
    found = find_holders([own, *others], [], lambda _: True)
    assert {addresses: [each.pid for each in family] for addresses, family in found.items()} == {own: [os.getpid()]}
    assert reads == ["tcp"]


def test_check_on_windows_does_not_list_all_processes(monkeypatch):
    """The check runs on the event loop, and each of these methods can list them there."""
    monkeypatch.setattr(sys, "platform", "win32")
    for method in ("status", "ppid"):
        monkeypatch.setattr(psutil.Process, method, lambda _: pytest.fail("listed all processes"))
    assert not has_ended(Holder(os.getpid(), "python"))


@pytest.mark.slow
def test_process_has_ended_before_its_parent_waits_for_it():
    with subprocess.Popen([sys.executable, "-S", "-c", "input()"], stdin=subprocess.PIPE) as process:
        holder = Holder(process.pid, "python")
        assert not has_ended(holder)
        process.kill()
        eventually(lambda: has_ended(holder))
    assert has_ended(holder)
