"""Listeners on real sockets: addresses, bind error messages, and connection limits."""

import errno
import logging
import os
import re
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.log import descriptors
from pykbroker.broker.network import listener
from pykbroker.broker.network.listener import Address, BindError, bind
from pykbroker.broker.network.turns import SLICE
from tests.broker.network.conftest import Client, Server, framed, serving
from tests.support.waiting import advancing_while_idle
from tools.oracle.cluster import free_ports


def has_ipv6() -> bool:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


HAS_IPV6 = has_ipv6()


@contextmanager
def bound(host: str, port: int = 0) -> Iterator[list[socket.socket]]:
    sockets = bind(host, port)
    try:
        yield sockets
    finally:
        for one in sockets:
            one.close()


def hosts(sockets: list[socket.socket]) -> list[str]:
    return [one.getsockname()[0] for one in sockets]


# Addresses


def test_port_zero_binds_a_free_port() -> None:
    with bound("127.0.0.1") as sockets:
        assert hosts(sockets) == ["127.0.0.1"]
        assert sockets[0].getsockname()[1] > 0
        assert not sockets[0].getblocking()


def test_localhost_is_both_loopbacks_on_one_port() -> None:
    with bound("localhost") as sockets:
        assert hosts(sockets) == ["127.0.0.1", "::1"][: len(sockets)]
        assert len(sockets) == 1 + HAS_IPV6
        assert len({one.getsockname()[1] for one in sockets}) == 1


@pytest.mark.parametrize("host", ["", "0.0.0.0"])
def test_a_wildcard_is_every_address_as_in_java(host: str) -> None:
    with bound(host) as sockets:
        port = sockets[0].getsockname()[1]
        for host in ["127.0.0.1", "::1"][: 1 + HAS_IPV6]:
            socket.create_connection((host, port), 60).close()


def test_without_ipv6_localhost_is_one_address(monkeypatch: pytest.MonkeyPatch) -> None:
    listen = listener._listen

    def ipv4_only(family: int, *arguments: Any) -> socket.socket:
        if family == socket.AF_INET6:
            raise OSError(errno.EADDRNOTAVAIL, "Cannot assign requested address")
        return listen(family, *arguments)

    monkeypatch.setattr(listener, "_listen", ipv4_only)
    with bound("localhost") as sockets:
        assert hosts(sockets) == ["127.0.0.1"]


# Bind errors


def test_port_in_use_error_names_the_holder_and_the_fix() -> None:
    with bound("127.0.0.1") as sockets:
        port = sockets[0].getsockname()[1]
        with pytest.raises(BindError) as caught:
            bind("127.0.0.1", port)
    assert re.fullmatch(
        rf"127\.0\.0\.1:{port} is in use by another program \(.+, pid {os.getpid()}\); "
        "choose another port with --port or listeners=",
        str(caught.value),
    )
    assert caught.value.errno == errno.EADDRINUSE


def test_localhost_bind_fails_if_the_ipv6_loopback_port_is_taken() -> None:
    if not HAS_IPV6:
        return
    (port,) = free_ports(1)  # a port from bind(0) on ::1 may be in use on 127.0.0.1
    with bound("::1", port), pytest.raises(BindError) as caught:
        bind("localhost", port)
    assert str(caught.value).startswith(f"[::1]:{port} is in use by another program")
    assert f"which some clients of localhost:{port} would reach" in str(caught.value)
    # The failed bind must have released the IPv4 port.
    socket.create_server(("127.0.0.1", port)).close()


def test_a_free_port_is_free_on_both_loopbacks(monkeypatch: pytest.MonkeyPatch) -> None:
    """The first free port on 127.0.0.1 is already taken on ::1."""
    if not HAS_IPV6:
        return
    listen, seen = listener._listen, []
    (port,) = free_ports(1)

    with bound("::1", port):

        def first_the_taken_one(family: int, host: str, wanted: int, backlog: int) -> socket.socket:
            if family == socket.AF_INET:
                seen.append(port if not seen else wanted)
                return listen(family, host, seen[-1], backlog)
            return listen(family, host, wanted, backlog)

        monkeypatch.setattr(listener, "_listen", first_the_taken_one)
        with bound("localhost") as sockets:
            assert seen == [port, 0]
            assert hosts(sockets) == ["127.0.0.1", "::1"]
            assert port not in {one.getsockname()[1] for one in sockets}


@pytest.mark.parametrize("host", ["", "0.0.0.0"])
def test_wildcard_bind_fails_if_one_address_has_the_port(host: str) -> None:
    for other in ["127.0.0.1", "::1"][: 1 + HAS_IPV6]:
        with bound(other) as sockets, pytest.raises(BindError, match="is in use"):
            bind(host, sockets[0].getsockname()[1])


def test_overlapping_bind_is_rejected_on_macos(monkeypatch: pytest.MonkeyPatch) -> None:
    """The macOS kernel would give 127.0.0.1 to one process and the other addresses to another, such as Docker."""
    monkeypatch.setattr("pykbroker.system.ports.ALLOWS_OVERLAPPING_BINDS", True)
    with bound("127.0.0.1") as sockets:  # binding a free port still works
        port = sockets[0].getsockname()[1]
        monkeypatch.setattr(socket.socket, "bind", pytest.fail)
        with pytest.raises(BindError, match="is in use"):
            bind("127.0.0.1", port)


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (
            PermissionError(errno.EACCES, "Permission denied"),
            "127.0.0.1:80: not allowed; ports below 1024 need privileges",
        ),
        (
            OSError(errno.ENOBUFS, "No buffer space available"),
            "cannot listen on 127.0.0.1:80: No buffer space available",
        ),
    ],
)
def test_other_bind_errors_have_clear_messages(error: OSError, expected: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: Any) -> None:
        raise error

    monkeypatch.setattr("pykbroker.broker.network.listener._listen", refuse)
    with pytest.raises(BindError) as caught:
        bind("127.0.0.1", 80)
    assert str(caught.value) == expected


def test_unresolvable_host_is_a_bind_error(monkeypatch: pytest.MonkeyPatch) -> None:
    def unknown(*_: Any, **__: Any) -> None:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(socket, "getaddrinfo", unknown)
    with pytest.raises(BindError, match="'nobody' is not an address of this machine: Name or service not known"):
        bind("nobody", 0)


def test_address_of_another_machine_is_a_bind_error() -> None:
    with pytest.raises(BindError, match=r"cannot listen on 192\.0\.2\.1:0: "):
        bind("192.0.2.1", 0)


# Connections


async def talk(client: Client) -> None:
    """Sends a request and reads its response, which proves that the connection is served."""
    await client.send(b"hello")
    assert await client.receive() == b"hello"


async def settled() -> None:
    """Waits until the listener has seen everything that the clients sent. Loopback delivers immediately."""
    await trio.testing.wait_all_tasks_blocked(0.01)


@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
async def test_session_gets_the_client_and_local_addresses(host: str) -> None:
    if host == "::1" and not HAS_IPV6:
        return
    async with serving(host=host) as server:
        client = await server.connect()
        await talk(client)
        ours = client.stream.socket.getsockname()
        assert server.addresses == [Address(host, ours[1], *server.listener.address)]


async def test_ipv4_client_of_a_dual_stack_socket_has_an_ipv4_address() -> None:
    async with serving(host="") as server:
        port = server.listener.address[1]
        client = Client(await trio.open_tcp_stream("127.0.0.1", port))
        server.clients.append(client)
        await talk(client)
        (address,) = server.addresses
        assert (address.client_host, address.local_host, address.local_port) == ("127.0.0.1", "127.0.0.1", port)


async def test_above_the_limit_per_address_a_connection_is_closed(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    async with serving(per_ip=2) as server:
        first, second, third = [await server.connect() for _ in range(3)]
        await talk(first)
        await talk(second)
        await third.closed()
        assert server.shared.metrics.connections_rejected == 1
        assert caplog.messages == ["Rejected connection from 127.0.0.1: max.connections.per.ip reached"]
        await first.stream.aclose()
        await settled()
        await talk(await server.connect())


async def test_connection_above_the_total_limit_waits_for_a_free_slot() -> None:
    async with serving(total=2) as server:
        first, second = await server.connect(), await server.connect()
        await talk(first)
        await talk(second)
        third = await server.connect()
        await third.send(b"hello")
        await settled()
        assert len(server.connections) == 2
        await first.stream.aclose()
        assert await third.receive() == b"hello"


async def test_the_rate_of_new_connections_is_bounded(autojump_clock: trio.testing.MockClock) -> None:
    async with serving(creation_rate=1) as server:
        for _ in range(10):
            await talk(await server.connect())
        assert trio.current_time() == 0
        late = await server.connect()
        await talk(late)
        assert trio.current_time() == pytest.approx(1)


async def test_closing_the_listener_closes_rate_limited_connections() -> None:
    async with serving(creation_rate=0) as server:
        client = await server.connect()
        await settled()
        server.listener.close()
        assert await client.stream.receive_some() == b""


@pytest.mark.slow
@pytest.mark.linux  # the turn loop needs epoll
async def test_listener_stops_accepting_while_the_turn_loop_is_backlogged(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a flood of short connections is accepted in full, and the last ones wait for minutes."""
    monkeypatch.setattr(Server, "has_turn_loop", True)
    async with serving() as server:
        server.seconds_per_request = SLICE
        clients = [socket.create_connection(server.listener.address) for _ in range(450)]
        most = 0
        try:
            for client in clients:
                client.sendall(framed(b"x"))
            while len(server.seen) < len(clients):
                most = max(most, len(server.connections) - len(server.seen))
                await trio.lowlevel.checkpoint()
        finally:
            for client in clients:
                client.close()
        assert 0 < most < 300


async def test_closed_listener_accepts_nothing_but_keeps_its_connections() -> None:
    async with serving() as server:
        client = await server.connect()
        await talk(client)
        address = server.listener.address
        server.listener.close()
        with pytest.raises(OSError, match="all attempts to connect"):
            await trio.open_tcp_stream(*address)
        await talk(client)


async def test_connections_reset_before_being_served_leak_nothing() -> None:
    async with serving() as server:
        for _ in range(100):
            client = socket.create_connection(server.listener.address)
            # close with RST instead of FIN
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            client.close()
        await talk(await server.connect())
        await settled()
        assert len(server.connections) == server.limits.count == 1


@pytest.mark.slow
async def test_accept_is_retried_after_running_out_of_file_descriptors(caplog: pytest.LogCaptureFixture) -> None:
    descriptors._warn_of_low_limit.cache_clear()

    class Exhausted:
        """A listening socket whose first three accepts fail with EMFILE."""

        def __init__(self, real: socket.socket) -> None:
            self.real = real
            self.failures = 3

        def fileno(self) -> int:
            return self.real.fileno()

        def accept(self) -> Any:
            if self.failures:
                self.failures -= 1
                raise OSError(errno.EMFILE, "Too many open files")
            return self.real.accept()

        def close(self) -> None:
            self.real.close()

        def getsockname(self) -> Any:
            return self.real.getsockname()

    server = Server()
    server.listener._sockets[:] = [Exhausted(one) for one in server.listener._sockets]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(server.listener.run, nursery)
        client = await server.connect()
        with advancing_while_idle():
            await talk(client)
        await client.stream.aclose()
        server.listener.close()
    (line,) = caplog.messages
    assert "`ulimit -n 65536`" in line


async def test_throttled_connection_is_closed_later_without_delaying_others(
    autojump_clock: trio.testing.MockClock,
) -> None:
    waits = [0.0, 0.7, 0.0]
    async with serving(throttle_time=lambda host, now: waits.pop(0), creation_rate=1) as server:
        began = trio.current_time()
        first, refused, last = [await server.connect() for _ in range(3)]
        await talk(first)
        await talk(last)
        assert trio.current_time() == began
        await refused.closed()
        assert trio.current_time() == pytest.approx(began + 0.7)


async def test_throttled_client_cannot_retry_more_than_twice_a_second(autojump_clock: trio.testing.MockClock) -> None:
    async with serving(throttle_time=lambda host, now: 0.01) as server:
        began = trio.current_time()
        await (await server.connect()).closed()
        assert trio.current_time() == pytest.approx(began + 0.5)
