"""Connection: response order, pipelining, delayed requests, limits, and release of resources."""

import gc
import logging
import socket
import struct
import weakref

import pytest
import trio
import trio.testing

from pykbroker.broker.network.connection import MUTED, READING, WAITING
from pykbroker.broker.network.sweep import Sweep
from pykbroker.broker.network.transport import PlainTransport
from pykbroker.broker.network.turns import SLICE
from tests.broker.network.conftest import Server, framed, serving
from tests.support.waiting import run_tasks_until

needs_epoll = pytest.mark.linux


@pytest.fixture(
    autouse=True, params=[pytest.param(True, marks=needs_epoll), False], ids=["in turns", "each in its own task"]
)
def with_and_without_turn_loop(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Runs each test with and without a turn loop."""
    monkeypatch.setattr(Server, "has_turn_loop", request.param)


async def test_pipelined_requests_get_their_responses_in_order() -> None:
    async with serving() as server:
        client = await server.connect()
        bodies = [b"request %d" % number for number in range(100)]
        await client.send(*bodies)
        assert [await client.receive() for _ in bodies] == bodies


async def test_frames_are_reassembled_from_arbitrary_pieces() -> None:
    async with serving() as server:
        client = await server.connect()
        bodies = [b"a", b"b" * 70_000, b"", b"c" * 300_000, b"d"]
        stream = b"".join(map(framed, bodies))
        async with trio.open_nursery() as nursery:
            nursery.start_soon(send_in_pieces, client, stream)
            assert [await client.receive() for _ in bodies] == bodies


async def send_in_pieces(client: object, stream: bytes) -> None:
    for start in range(0, len(stream), 30_011):
        await client.stream.send_all(stream[start : start + 30_011])


@pytest.mark.parametrize("is_in_a_pass", [True, False])
@pytest.mark.parametrize("request_", [b"early", b"early but not ready"])
async def test_a_delayed_response_is_sent_once_and_in_order(request_: bytes, is_in_a_pass: bool) -> None:
    async with serving() as server:
        client, other = await server.connect(), await server.connect()
        await client.send(b"before", request_, b"after")
        assert await client.receive() == b"before"
        await trio.testing.wait_all_tasks_blocked()
        if is_in_a_pass:
            await other.send(b"release")
        else:
            server.release_all()
        is_early = Server.has_turn_loop and is_in_a_pass and request_ == b"early"
        assert await client.receive() == (b"from the loop" if is_early else b"from the task")
        assert await client.receive() == b"after"


@needs_epoll
async def test_a_bug_in_an_early_response_closes_only_its_connection(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(Server, "has_turn_loop", True)
    async with serving() as server:
        client, other = await server.connect(), await server.connect()
        await client.send(b"before", b"early bug")
        assert await client.receive() == b"before"
        await trio.testing.wait_all_tasks_blocked()
        await other.send(b"release")
        assert await other.receive() == b"release"
        await trio.testing.wait_all_tasks_blocked()
        assert len(server.connections) == 1
        assert "because of a bug" in caplog.text


async def test_response_is_not_delayed_by_a_later_waiting_request() -> None:
    async with serving() as server:
        client = await server.connect()
        await client.send(b"first", b"wait second", b"third")
        assert await client.receive() == b"first"
        await trio.testing.wait_all_tasks_blocked()  # On a busy machine, the turn ends after the first request.
        (connection,) = server.connections
        assert connection.state == WAITING
        assert server.seen == [b"first", b"wait second"]
        server.release.set()
        assert await client.receive() == b"wait second"
        assert await client.receive() == b"third"


async def test_muted_client_gets_its_response_and_does_not_block_others(autojump_clock: trio.testing.MockClock) -> None:
    async with serving() as server:
        client, other = await server.connect(), await server.connect()
        began = trio.current_time()
        await client.send(b"mute me", b"behind")
        assert await client.receive() == b"mute me"
        await client.send(b"later")
        await other.send(b"another's")
        assert await other.receive() == b"another's"
        assert {connection.state for connection in server.connections} == {MUTED, READING}
        assert trio.current_time() == began
        assert server.seen == [b"mute me", b"another's"]
        assert [await client.receive(), await client.receive()] == [b"behind", b"later"]
        assert trio.current_time() == pytest.approx(began + 1)


async def test_requests_of_a_muted_client_are_handled_after_it_disconnects(
    autojump_clock: trio.testing.MockClock,
) -> None:
    async with serving() as server:
        client = await server.connect()
        await client.send(b"mute me")
        assert await client.receive() == b"mute me"
        await client.send(b"none the last")
        await client.stream.aclose()
        await trio.sleep(2)
        assert server.seen == [b"mute me", b"none the last"]
        assert not server.connections


async def test_drain_closes_a_muted_connection_immediately(autojump_clock: trio.testing.MockClock) -> None:
    async with serving() as server:
        client = await server.connect()
        await client.send(b"mute me")
        assert await client.receive() == b"mute me"
        (connection,) = server.connections
        began = trio.current_time()
        connection.drain()
        await client.closed()
        assert trio.current_time() == began


async def test_requests_before_a_malformed_one_get_their_responses() -> None:
    async with serving() as server:
        client = await server.connect()
        await client.send(b"first", b"second", b"bad")
        assert await client.receive() == b"first"
        assert await client.receive() == b"second"
        await client.closed()


async def test_a_waiting_request_may_keep_its_frame() -> None:
    async with serving() as server:
        client, other = await server.connect(), await server.connect()
        await client.send(b"keep me", b"next")
        await other.send(b"zzzzzzzzzzzzzzz")
        assert await other.receive() == b"zzzzzzzzzzzzzzz"
        server.release.set()
        assert await client.receive() == b"keep me"
        assert await client.receive() == b"next"


async def test_a_waiting_request_holds_no_buffer() -> None:
    async with serving() as server:
        client = await server.connect()
        await client.send(b"wait")
        await trio.testing.wait_all_tasks_blocked(0.01)
        free = server.shared.pool.free_bytes
        assert free > 0
        server.release.set()
        assert await client.receive() == b"wait"


async def test_request_without_a_response_sends_nothing() -> None:
    async with serving() as server:
        client = await server.connect()
        await client.send(b"none", b"some")
        assert await client.receive() == b"some"


async def test_large_response_arrives_whole() -> None:
    async with serving() as server:
        client = await server.connect()
        await client.send(b"large5000000", b"after")
        assert await client.receive() == b"x" * 5_000_000
        assert await client.receive() == b"after"


async def test_malformed_request_closes_the_connection_and_logs_one_line(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    async with serving() as server:
        client, other = await server.connect(), await server.connect()
        await client.send(b"bad")
        await client.closed()
        await other.send(b"hello")
        assert await other.receive() == b"hello"
        assert server.shared.metrics.malformed_frames == 1
    assert [record.getMessage() for record in caplog.records] == [
        "Closed connection from 127.0.0.1 on TEST: as asked at byte 3"
    ]


@pytest.mark.parametrize(
    ("start", "expected"),
    [
        (struct.pack(">i", -1), "frame of -1 bytes"),
        (struct.pack(">i", 1 << 30), "frame of 1073741824 bytes"),
        (b"GET / HTTP/1.1\r\n\r\n", "it speaks HTTP, not the Kafka protocol"),
        (bytes.fromhex("16030102000100"), "it speaks TLS"),
    ],
)
async def test_invalid_frame_start_is_logged_with_a_diagnosis(
    start: bytes, expected: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    async with serving() as server:
        client = await server.connect()
        await client.stream.send_all(start)
        await client.closed()
    (record,) = caplog.records
    assert expected in record.getMessage()


async def test_large_frame_can_be_rejected_by_its_first_bytes() -> None:
    async with serving() as server:
        client = await server.connect()
        await client.stream.send_all(struct.pack(">i", 1 << 20) + b"evil" + b"x" * 70_000)
        await client.closed()
        assert server.seen == []


async def test_a_bug_closes_one_connection_only(caplog: pytest.LogCaptureFixture) -> None:
    async with serving() as server:
        client, other = await server.connect(), await server.connect()
        await client.send(b"bug")
        await client.closed()
        await other.send(b"hello")
        assert await other.receive() == b"hello"
    (record,) = caplog.records
    assert record.exc_info is not None


async def test_replaced_code_is_not_logged_as_a_bug(caplog: pytest.LogCaptureFixture) -> None:
    async with serving() as server:
        client = await server.connect()
        await client.send(b"upgrade")
        await client.closed()
    (record,) = caplog.records
    assert record.getMessage().endswith(". This broker must be restarted")
    assert (record.levelno, record.exc_info) == (logging.ERROR, None)


async def test_closed_connection_leaves_no_reference_cycle() -> None:
    """Garbage collection runs so rarely that thousands of closed connections would pile up."""
    async with serving() as server:
        client = await server.connect()
        await client.send(b"hello", b"m" * 100_000)
        assert await client.receive() == b"hello"
        assert len(await client.receive()) == 100_000
        gc.disable()
        try:
            await client.stream.aclose()
            await trio.testing.wait_all_tasks_blocked(0.01)
            (session,) = map(weakref.ref, server.closed)
            server.closed.clear()
            assert session() is None
        finally:
            gc.enable()


async def test_drain_closes_idle_connections_now_and_busy_ones_after_their_response() -> None:
    async with serving() as server:
        idle, busy = await server.connect(), await server.connect()
        await idle.send(b"x")
        assert await idle.receive() == b"x"
        await busy.send(b"wait")
        await trio.testing.wait_all_tasks_blocked(0.01)
        for connection in list(server.connections):
            connection.drain()
        await idle.closed()
        server.release.set()
        assert await busy.receive() == b"wait"
        await busy.closed()


async def test_a_connection_that_always_has_data_yields() -> None:
    """Each request takes a third of a time slice. A second client sends one request while 100 are queued."""
    async with serving() as server:
        client, other = await server.connect(), await server.connect()
        server.seconds_per_request = SLICE / 3
        await client.send(*[b"n"] * 100)
        await other.send(b"other")
        await client.receive()
        await other.receive()
        assert server.seen.index(b"other") < 20


async def test_client_that_never_reads_blocks_only_itself() -> None:
    async with serving() as server:
        deaf, other = await server.connect(), await server.connect()
        await deaf.send(*[b"large100000"] * 2000)
        await run_tasks_until(lambda: server.shared.unread.size)
        await other.send(b"hello")
        assert await other.receive() == b"hello"
        assert len(server.seen) < 1000


async def test_connection_waiting_for_memory_resumes_when_memory_is_released() -> None:
    async with serving(budget=1_000_000) as server:
        clients = [await server.connect() for _ in range(5)]
        body = b"m" * 900_000
        async with trio.open_nursery() as nursery:
            for client in clients:
                nursery.start_soon(client.send, body)
            for client in clients:
                assert await client.receive() == body
        small = await server.connect()
        await small.send(b"small")
        assert await small.receive() == b"small"


async def test_unauthenticated_clients_get_at_most_half_of_the_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    """CVE-2022-34917: many clients start a large authentication request and never finish it."""
    monkeypatch.setattr(Server, "has_login", True)
    async with serving(budget=1_000_000) as server:
        known = await server.connect()
        await known.send(b"login")
        assert await known.receive() == b"login"
        for _ in range(10):
            stranger = await server.connect()
            await stranger.stream.send_all(struct.pack(">i", 400_000) + bytes(100_000))
            await trio.testing.wait_all_tasks_blocked(0.01)
        assert len(server.connections) < 5
        body = b"k" * 400_000
        async with trio.open_nursery() as nursery:
            nursery.start_soon(known.send, body)
            assert await known.receive() == body


@pytest.mark.slow
async def test_total_size_of_unread_responses_is_bounded(caplog: pytest.LogCaptureFixture) -> None:
    """Memory must not grow with the number of clients that request large responses and never read them."""
    caplog.set_level(logging.INFO)
    async with serving() as server:
        server.shared.unread.limit = 60_000_000
        deaf = [await server.connect() for _ in range(6)]
        for client in deaf:
            await client.send(b"large20000000")
            await trio.testing.wait_all_tasks_blocked(0.01)
        assert server.shared.unread.size <= 60_000_000
        assert len(server.connections) == 3
        other = await server.connect()
        await other.send(b"hello")
        assert await other.receive() == b"hello"
        assert await deaf[-1].receive() == b"x" * 20_000_000
        await trio.testing.wait_all_tasks_blocked(0.01)
        assert server.shared.unread.size <= 40_000_000
    assert len([record for record in caplog.records if "does not read its response" in record.getMessage()]) == 3


async def test_authentication_failure_response_is_delayed(autojump_clock: trio.testing.MockClock) -> None:
    """The delay also applies during shutdown. Other clients are served meanwhile."""
    async with serving() as server:
        refused, other = await server.connect(), await server.connect()
        await refused.send(b"first", b"refuse5", b"no more")
        await trio.testing.wait_all_tasks_blocked()
        began = trio.current_time()
        await other.send(b"hello")
        assert await other.receive() == b"hello"
        for connection in list(server.connections):
            connection.drain()
        assert await refused.receive() == b"first"
        assert await refused.receive() == b"refuse5"
        assert trio.current_time() - began == pytest.approx(5, abs=0.1)
        await refused.closed()
        assert b"no more" not in server.seen


async def test_rejected_client_that_does_not_read_is_closed() -> None:
    """The response to its earlier request is too large for the socket buffers."""

    def narrow(client: socket.socket) -> PlainTransport:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        return PlainTransport(client)

    async with serving(open_transport=narrow) as server:
        deaf = await server.connect()
        deaf.stream.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        await deaf.send(b"large250000", b"refuse0")
        while b"refuse0" not in server.seen or not server.shared.unread.size:
            await trio.testing.wait_all_tasks_blocked()
        Sweep(server.connections, server.shared, 600.0).once(trio.current_time() + 601)
        await trio.testing.wait_all_tasks_blocked(0.01)
        assert not server.connections


async def test_long_rejection_reason_is_truncated_in_the_log(caplog: pytest.LogCaptureFixture) -> None:
    """An unauthenticated client can send a user name of half a megabyte."""
    async with serving() as server:
        client = await server.connect()
        await client.send(b"refuse0" + b" " * 100_000)
        assert await client.receive()
        await client.closed()
    (record,) = caplog.records
    assert len(record.getMessage()) < 1000
