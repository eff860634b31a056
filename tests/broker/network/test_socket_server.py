"""The socket server as a whole: startup, configured limits, and graceful shutdown."""

import os
import socket
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.network.listener import BindError
from pykbroker.broker.network.memory_budget import DEFAULT_LIMIT
from pykbroker.broker.network.socket_server import BoundListener, SocketServer
from pykbroker.ids import Endpoint
from tests.broker.network.conftest import Client, LoopClock, Server
from tests.support.certificates import server
from tests.support.waiting import run_tasks_until

Running = tuple[SocketServer, list[BoundListener], "Sessions"]
ENDPOINT = Endpoint("PLAINTEXT", "PLAINTEXT", "127.0.0.1", 0)


class Sessions:
    """Opens scripted sessions, and records (listener, protocol, local host) for each."""

    def __init__(self) -> None:
        self.scripted = Server()
        self.scripted.listener.close()
        self.opened: list[tuple[str, str, str]] = []

    def __call__(self, listener: str, protocol: str, address: Any) -> Any:
        self.opened.append((listener, protocol, address.local_host))
        return self.scripted.listener._open_session(listener, address)


@asynccontextmanager
async def running(*endpoints: Endpoint, **texts: str) -> AsyncIterator[Running]:
    sessions = Sessions()
    bound = [BoundListener(endpoint, BrokerConfig({})) for endpoint in endpoints]
    config = BrokerConfig({name.replace("_", "."): value for name, value in texts.items()})
    server = SocketServer(bound, config, LoopClock(), sessions)
    async with trio.open_nursery() as nursery:
        await nursery.start(server.run)
        yield server, bound, sessions
        nursery.cancel_scope.cancel()
    for one in bound:
        one.close()
    assert not server.connections


async def connect(bound: BoundListener) -> Client:
    return Client(await trio.open_tcp_stream(bound.endpoint.host, bound.endpoint.port))


async def test_each_listener_serves_under_its_name() -> None:
    second = ENDPOINT._replace(listener="SECOND")
    async with running(ENDPOINT, second) as (_, bound, sessions):
        for one in bound:
            client = await connect(one)
            await client.send(b"hello")
            assert await client.receive() == b"hello"
            await client.stream.aclose()
        assert sessions.opened == [("PLAINTEXT", "PLAINTEXT", "127.0.0.1"), ("SECOND", "PLAINTEXT", "127.0.0.1")]


async def test_stop_completes_requests_in_flight_and_accepts_no_more() -> None:
    async with running(ENDPOINT) as (server, bound, sessions):
        idle, busy = await connect(bound[0]), await connect(bound[0])
        await idle.send(b"hello")
        assert await idle.receive() == b"hello"
        await busy.send(b"wait for me")
        await run_tasks_until(lambda: b"wait for me" in sessions.scripted.seen)
        server.stop(60)
        assert await idle.receive() == b""
        with pytest.raises(OSError, match="all attempts"):
            await connect(bound[0])
        sessions.scripted.release.set()
        assert await busy.receive() == b"wait for me"
        assert await busy.receive() == b""
        for client in (idle, busy):
            await client.stream.aclose()


async def test_stop_closes_busy_connections_after_its_timeout() -> None:
    async with running(ENDPOINT) as (server, bound, sessions):
        busy = await connect(bound[0])
        await busy.send(b"wait in vain")
        await run_tasks_until(lambda: sessions.scripted.seen)
        server.stop(0)
        assert await busy.receive() == b""
        await busy.stream.aclose()


async def test_limits_come_from_the_config() -> None:
    settings = {"socket_request_max_bytes": "64", "queued_max_request_bytes": "4096", "max_connections_per_ip": "1"}
    async with running(ENDPOINT, **settings) as (server, bound, _):
        assert server.shared.budget.limit == 4096
        first = await connect(bound[0])
        await first.send(b"hello")
        assert await first.receive() == b"hello"
        await (await connect(bound[0])).closed()
        await first.stream.send_all(struct.pack(">i", 65) + b"x" * 10)
        await first.closed()


async def test_limits_may_change_while_it_serves() -> None:
    async with running(ENDPOINT) as (server, bound, _):
        first = await connect(bound[0])
        await first.send(b"hello")
        assert await first.receive() == b"hello"
        server.update(BrokerConfig({"max.connections.per.ip": "1"}))
        await (await connect(bound[0])).closed()
        server.update(BrokerConfig({"max.connections.per.ip": "1", "max.connections.per.ip.overrides": "127.0.0.1:2"}))
        second = await connect(bound[0])
        await second.send(b"hello")
        assert await second.receive() == b"hello"
        await first.stream.aclose()
        await second.stream.aclose()


async def test_per_ip_overrides_accept_host_names() -> None:
    """Names are resolved in the background while connections are served."""
    async with running(ENDPOINT, max_connections_per_ip="0", max_connections_per_ip_overrides="localhost:1") as it:
        server, bound, _ = it
        first = await connect(bound[0])
        await first.send(b"hello")
        assert await first.receive() == b"hello"
        await (await connect(bound[0])).closed()
        server.update(BrokerConfig({"max.connections.per.ip": "0", "max.connections.per.ip.overrides": "localhost:2"}))
        await run_tasks_until(lambda: server._limits._overrides["127.0.0.1"] != 1)
        second = await connect(bound[0])
        await second.send(b"hello")
        assert await second.receive() == b"hello"
        await first.stream.aclose()
        await second.stream.aclose()


async def test_unresolvable_override_keeps_the_previous_limits(caplog: pytest.LogCaptureFixture) -> None:
    async with running(ENDPOINT, max_connections_per_ip_overrides="127.0.0.1:5") as (server, _, _):
        server.update(BrokerConfig({"max.connections.per.ip.overrides": "no-such-host.invalid:1"}))
        while not caplog.records:
            await trio.lowlevel.checkpoint()
        assert "cannot resolve no-such-host.invalid" in caplog.text
        assert server._limits._overrides == {"127.0.0.1": 5}


async def test_a_listener_may_have_limits_of_its_own() -> None:
    """A connection to a full listener waits until another one closes. Other listeners are not affected."""
    second = ENDPOINT._replace(listener="SECOND")
    async with running(ENDPOINT, second, listener_name_second_max_connections="1") as (server, bound, _):
        first, waiting, other = await connect(bound[1]), await connect(bound[1]), await connect(bound[0])
        for client in (first, other):
            await client.send(b"hello")
            assert await client.receive() == b"hello"
        await waiting.send(b"hello")
        await trio.testing.wait_all_tasks_blocked()
        assert len(server.connections) == 2
        await first.stream.aclose()
        assert await waiting.receive() == b"hello"
        third = await connect(bound[1])
        await third.send(b"hello")
        server.update(BrokerConfig({"listener.name.second.max.connections": "2"}))
        assert await third.receive() == b"hello"
        for client in (waiting, other, third):
            await client.stream.aclose()


async def buffers(**settings: str) -> list[int]:
    """Returns the send and receive buffer sizes of an accepted connection."""
    async with running(ENDPOINT, **settings) as (server, bound, _):
        client = await connect(bound[0])
        await client.send(b"hello")
        assert await client.receive() == b"hello"
        [connection] = server.connections
        with socket.socket(fileno=os.dup(connection.fileno())) as accepted:
            sizes = [accepted.getsockopt(socket.SOL_SOCKET, one) for one in (socket.SO_SNDBUF, socket.SO_RCVBUF)]
        await client.stream.aclose()
        return sizes


async def test_connections_have_the_configured_buffer_sizes() -> None:
    sizes = await buffers(socket_send_buffer_bytes="20000", socket_receive_buffer_bytes="30000")
    # Linux doubles the requested size to allow for its own bookkeeping.
    assert sizes in ([20000, 30000], [40000, 60000])


async def test_buffer_size_of_the_stock_server_properties_is_ignored() -> None:
    """Applying 102400 would halve the throughput of large requests."""
    stock = await buffers(socket_send_buffer_bytes="102400", socket_receive_buffer_bytes="102400")
    assert stock == await buffers() == await buffers(socket_send_buffer_bytes="-1", socket_receive_buffer_bytes="-1")


async def test_memory_is_bounded_by_default() -> None:
    async with running(ENDPOINT) as (server, _, _):
        assert server.shared.budget.limit == DEFAULT_LIMIT
        assert server.shared.max_frame == 104857600


def test_a_port_in_use_is_named() -> None:
    bound = BoundListener(ENDPOINT, BrokerConfig({}))
    try:
        with pytest.raises(BindError, match=f"127.0.0.1:{bound.endpoint.port} is in use"):
            BoundListener(bound.endpoint, BrokerConfig({}))
    finally:
        bound.close()


def test_port_zero_is_replaced_by_the_bound_port() -> None:
    bound = BoundListener(ENDPOINT, BrokerConfig({}))
    bound.close()
    assert bound.endpoint.port > 0


@pytest.mark.parametrize(
    ("host", "exposed"),
    [
        *[("127.0.0.1", False), ("localhost", False), ("", True), ("0.0.0.0", True)],
        pytest.param("127.9.9.9", False, marks=pytest.mark.linux),
    ],
)
def test_only_non_loopback_listeners_are_exposed(host: str, exposed: bool) -> None:
    bound = BoundListener(ENDPOINT._replace(host=host), BrokerConfig({}))
    assert bound.is_exposed is exposed
    bound.close()


@pytest.mark.parametrize(("needs_certificate", "warned"), [("none", True), ("required", False)])
def test_public_tls_listener_without_client_authentication_logs_a_warning(needs_certificate, warned, caplog):
    one = server()
    texts = {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.key": one.key_pem,
        "ssl.keystore.certificate.chain": one.pem,
        "ssl.client.auth": needs_certificate,
    }
    bound = BoundListener(Endpoint("SSL", "SSL", "0.0.0.0", 0), BrokerConfig(texts))
    bound.warn_of_exposure()
    bound.close()
    assert ("is open to other machines without authentication: anyone" in caplog.text) is warned


async def test_inter_broker_listener_pushes_out_the_idlest_client(mock_clock: trio.testing.MockClock) -> None:
    async with running(ENDPOINT, ENDPOINT._replace(listener="CLIENTS"), max_connections="3") as (server, bound, _):
        peer, busy, idle = [await connect(bound[index]) for index in (0, 1, 1)]
        for client in (peer, idle, busy):
            mock_clock.jump(0.1)
            await client.send(b"hello")
            assert await client.receive() == b"hello"
        new_peer = await connect(bound[0])
        await run_tasks_until(lambda: server.connection_counts() == {"PLAINTEXT": 2, "CLIENTS": 1})
        await idle.closed()
        for client in (new_peer, peer, busy):
            await client.send(b"again")
            assert await client.receive() == b"again"
            await client.stream.aclose()


async def test_inter_broker_listener_is_exempt_from_the_brokers_connection_rate() -> None:
    second = ENDPOINT._replace(listener="CLIENTS")
    async with running(ENDPOINT, second, max_connection_creation_rate="0") as (server, bound, _):
        clients = [await connect(one) for one in reversed(bound)]
        await run_tasks_until(lambda: server.connection_counts() == {"PLAINTEXT": 1, "CLIENTS": 0})
        for client in clients:
            await client.stream.aclose()
