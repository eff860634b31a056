"""The client side of a connection between nodes, tested against a small loopback server."""

import contextlib
import socket
import struct
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.network.node_channel import MAX_RESPONSE, SMALL, ConnectTimeout, SocketChannel, connector
from pykbroker.errors import MalformedFrame, NodeUnreachable
from pykbroker.ids import Endpoint
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.headers import decode_request_header, encode_response_header
from pykbroker.protocol.messages.api_versions import ApiVersion, ApiVersionsRequest, ApiVersionsResponse
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse

# (api key, version, correlation id, body) → response frame; b"" closes the connection
Answer = Callable[[int, int, int, bytes], bytes]
HEARTBEAT = (ApiKey.HEARTBEAT, 4)


def response(api_key: int, version: int, correlation_id: int, body: bytes | bytearray) -> bytes:
    out = bytearray()
    encode_response_header(out, api_key, version, correlation_id)
    return struct.pack(">i", len(out) + len(body)) + bytes(out) + body


class Node:
    """A server that responds with `answer`, and records all requests (`seen`), connections and channels."""

    def __init__(self, answer: Answer) -> None:
        self.answer = answer
        self.seen: list[tuple[int, int, str | None, bytes]] = []
        self.connections: list[trio.SocketStream] = []
        self.piece = 1 << 30
        self.channels: list[SocketChannel] = []
        self.address: tuple[str, int] = ("", 0)

    def channel(self, max_response: int = MAX_RESPONSE) -> SocketChannel:
        self.channels.append(SocketChannel(self.address, "7", max_response))
        return self.channels[-1]

    async def serve(self, stream: trio.SocketStream) -> None:
        self.connections.append(stream)
        async with stream:
            while True:
                try:
                    prefix = await receive(stream, 4)
                    frame = await receive(stream, struct.unpack(">i", prefix)[0])
                except (EOFError, trio.BrokenResourceError, trio.ClosedResourceError):
                    return
                header = decode_request_header(frame)
                body = frame[header.body_position :]
                self.seen.append((header.api_key, header.api_version, header.client_id, body))
                out = self.answer(header.api_key, header.api_version, header.correlation_id, body)
                if not out:
                    return
                for start in range(0, len(out), self.piece):
                    await stream.send_all(out[start : start + self.piece])
                    await trio.testing.wait_all_tasks_blocked()


async def receive(stream: trio.SocketStream, size: int) -> bytes:
    data = b""
    while len(data) < size:
        piece = await stream.receive_some(size - len(data))
        if not piece:
            raise EOFError
        data += piece
    return data


def alive(api_key: int, version: int, correlation_id: int, body: bytes) -> bytes:
    """Responds to a Heartbeat, and echoes its generation id as the throttle time."""
    request = HeartbeatRequest.decode(body, version)[0]
    return response(api_key, version, correlation_id, HeartbeatResponse(request.generation_id).encode(version))


@asynccontextmanager
async def running(answer: Answer, host: str = "127.0.0.1") -> AsyncIterator[Node]:
    node = Node(answer)
    async with trio.open_nursery() as nursery:
        listeners = await trio.open_tcp_listeners(0, host=host)
        node.address = listeners[0].socket.getsockname()[:2]
        nursery.start_soon(trio.serve_listeners, node.serve, listeners)
        try:
            yield node
        finally:
            for channel in node.channels:
                channel.close()
            nursery.cancel_scope.cancel()


async def beat(channel: SocketChannel, generation: int = 0, timeout: float = 5) -> int:
    request = HeartbeatRequest(group_id="g", generation_id=generation, member_id="m")
    answer = await channel.send(*HEARTBEAT, request, timeout=timeout)
    assert isinstance(answer, HeartbeatResponse)
    return answer.throttle_time_ms


async def test_requests_share_one_connection() -> None:
    async with running(alive) as node:
        channel = node.channel()
        assert [await beat(channel, generation) for generation in (3, 4)] == [3, 4]
        assert [row[:3] for row in node.seen] == [(12, 4, "7")] * 2
        assert len(node.connections) == 1


async def test_channel_accepts_an_endpoint_as_its_address() -> None:
    async with running(alive) as node:
        node.channels.append(SocketChannel(Endpoint("PLAINTEXT", "PLAINTEXT", *node.address), "7"))
        assert await beat(node.channels[0], 5) == 5


async def test_the_next_address_of_a_host_is_tried_when_the_first_refuses() -> None:
    async with running(alive) as node:  # localhost is ::1 and 127.0.0.1 where there is IPv6
        node.channels.append(SocketChannel(("localhost", node.address[1]), "7"))
        assert await beat(node.channels[0], 5) == 5


async def test_concurrent_callers_each_get_their_own_response() -> None:
    got: list[int] = []

    async def ask(channel: SocketChannel, generation: int) -> None:
        got.append(await beat(channel, generation) - generation)

    async with running(alive) as node, trio.open_nursery() as nursery:
        channel = node.channel()
        for generation in range(20):
            nursery.start_soon(ask, channel, generation)
    assert got == [0] * 20
    assert len(node.connections) == 1


@pytest.mark.parametrize("size", [0, 1, SMALL - 4, SMALL, 3_000_000])
@pytest.mark.parametrize("piece", [1 << 30, 65_537])
async def test_responses_of_any_size_arrive_whole(size: int, piece: int) -> None:
    data = bytes(range(256)) * (size // 256 + 1)

    async with running(lambda key, version, correlation, _: response(key, version, correlation, data[:size])) as node:
        node.piece = piece
        channel = node.channel()
        for _ in range(2):
            assert await channel.send_frame(*HEARTBEAT, b"", timeout=5) == data[:size]


async def test_large_buffer_is_released_when_small_responses_follow() -> None:
    sizes = iter([5_000_000, 10, 10])
    async with running(
        lambda key, version, correlation, _: response(key, version, correlation, bytes(next(sizes)))
    ) as node:
        channel = node.channel()
        assert len((await channel.send_frame(*HEARTBEAT, b"", timeout=5)).obj) > 5_000_000
        assert len((await channel.send_frame(*HEARTBEAT, b"", timeout=5)).obj) <= SMALL


async def test_stale_response_view_is_overwritten_when_invariants_are_checked() -> None:
    async with running(lambda key, version, correlation, body: response(key, version, correlation, body)) as node:
        channel = node.channel()
        first = await channel.send_frame(*HEARTBEAT, b"first", timeout=5)
        await channel.send_frame(*HEARTBEAT, b"2", timeout=5)
        assert bytes(first) != b"first"


async def test_wrong_correlation_id_closes_the_connection() -> None:
    async with running(lambda key, version, correlation, _: response(key, version, correlation + 1, b"")) as node:
        channel = node.channel()
        for _ in range(2):
            with pytest.raises(
                MalformedFrame, match=rf"127\.0\.0\.1:{node.address[1]} sent correlation id \d instead of \d"
            ):
                await beat(channel)
        assert len(node.connections) == 2


async def test_bytes_after_a_response_close_the_connection() -> None:
    async with running(lambda *request: alive(*request) + b"more") as node:
        with pytest.raises(MalformedFrame, match="sent 4 unexpected bytes after its response"):
            await beat(node.channel())


@pytest.mark.parametrize("size", [-1, 1001])
async def test_invalid_response_size_closes_the_connection(size: int) -> None:
    async with running(lambda *_: struct.pack(">i", size)) as node:
        with pytest.raises(MalformedFrame, match=f"sent a response of {size} bytes, limit 1000"):
            await beat(node.channel(max_response=1000))


async def test_malformed_response_closes_the_connection() -> None:
    async with running(lambda key, version, correlation, _: response(key, version, correlation, b"\0")) as node:
        channel = node.channel()
        for _ in range(2):
            with pytest.raises(MalformedFrame):
                await beat(channel)
        assert len(node.connections) == 2


async def test_refused_connection_raises_node_unreachable() -> None:
    async with running(alive) as node:
        channel = node.channel()
    with pytest.raises(NodeUnreachable, match=rf"127\.0\.0\.1:{node.address[1]}: Connection refused"):
        await beat(channel)


async def test_unresolvable_host_raises_node_unreachable() -> None:
    with pytest.raises(NodeUnreachable, match=r"no-such-host\.invalid:9092: "):
        await beat(SocketChannel(("no-such-host.invalid", 9092), "7"))


async def test_disconnect_during_a_request_raises_and_the_next_one_reconnects() -> None:
    answers: list[Answer] = [lambda *_: b"", alive]
    async with running(lambda *request: answers.pop(0)(*request)) as node:
        channel = node.channel()
        with pytest.raises(NodeUnreachable, match="the connection was closed by the other side"):
            await beat(channel)
        assert await beat(channel, 4) == 4
        assert len(node.connections) == 2


async def test_connection_closed_while_idle_is_reopened_without_an_error() -> None:
    async with running(alive) as node:
        channel = node.channel()
        await beat(channel)
        await node.connections[0].aclose()
        assert await beat(channel, 4) == 4
        assert len(node.connections) == 2


async def test_unsolicited_bytes_cause_a_reconnect() -> None:
    async with running(alive) as node:
        channel = node.channel()
        await beat(channel)
        await trio.testing.wait_all_tasks_blocked()
        await node.connections[0].send_all(b"stray")
        assert await beat(channel, 4) == 4
        assert len(node.connections) == 2


async def test_request_timeout_raises_and_the_next_request_reconnects(autojump_clock: trio.testing.MockClock) -> None:
    async with running(lambda *_: struct.pack(">i", 8)) as node:
        channel = node.channel()
        start = trio.current_time()
        with pytest.raises(NodeUnreachable, match=r"no response to Heartbeat within 2\.5 s"):
            await beat(channel, timeout=2.5)
        assert trio.current_time() - start == pytest.approx(2.5)
        node.answer = alive
        assert await beat(channel, 4) == 4
        assert len(node.connections) == 2


async def test_timeout_of_a_queued_request_starts_when_it_is_sent(autojump_clock: trio.testing.MockClock) -> None:
    failures: list[float] = []

    async def ask() -> None:
        with pytest.raises(NodeUnreachable):
            await beat(channel, timeout=2)
        failures.append(trio.current_time() - start)

    async with running(lambda *_: struct.pack(">i", 8)) as node, trio.open_nursery() as nursery:
        channel = node.channel()
        start = trio.current_time()
        nursery.start_soon(ask)
        nursery.start_soon(ask)
    assert failures == pytest.approx([2, 4])


async def test_cancelled_request_leaves_no_stale_response(autojump_clock: trio.testing.MockClock) -> None:
    answers: list[Answer] = [lambda *_: struct.pack(">i", 8), alive]
    async with running(lambda *request: answers.pop(0)(*request)) as node:
        channel = node.channel()
        with trio.move_on_after(1) as scope:
            await beat(channel)
        assert scope.cancelled_caught
        assert await beat(channel, 4) == 4
        assert len(node.connections) == 2


async def test_close_fails_the_request_in_flight() -> None:
    async with running(lambda *_: struct.pack(">i", 8)) as node, trio.open_nursery() as nursery:
        channel = node.channel()

        async def close() -> None:
            await trio.testing.wait_all_tasks_blocked(0.01)
            channel.close()

        nursery.start_soon(close)
        with pytest.raises(NodeUnreachable, match="the connection was closed by this side"):
            await beat(channel)
        node.answer = alive
        assert await beat(channel, 4) == 4
        channel.close()
        assert await beat(channel, 5) == 5
        assert len(node.connections) == 3


def versions(key: int, version: int, correlation_id: int, body: bytes) -> bytes:
    if key == ApiKey.HEARTBEAT:
        return alive(key, version, correlation_id, body)
    assert ApiVersionsRequest.decode(body, version)[0].client_software_name == "pykbroker"
    answer = ApiVersionsResponse(api_keys=[ApiVersion(1, 4, 18), ApiVersion(18, 0, 4)])
    return response(key, version, correlation_id, answer.encode(version))


async def test_api_versions_are_requested_once_per_connection() -> None:
    async with running(versions) as node:
        channel = node.channel()
        for _ in range(2):
            assert await channel.api_versions(timeout=5) == {1: (4, 18), 18: (0, 4)}
        await beat(channel)
        assert [row[0] for row in node.seen] == [18, 12]
        await node.connections[0].aclose()
        assert await channel.api_versions(timeout=5) == {1: (4, 18), 18: (0, 4)}
        assert [row[0] for row in node.seen] == [18, 12, 18]


async def test_unsupported_api_versions_request_is_retried_with_v0() -> None:
    def old(key: int, version: int, correlation_id: int, body: bytes) -> bytes:
        code, rows = (35, [ApiVersion(18, 0, 3)]) if version > 3 else (0, [ApiVersion(1, 4, 16), ApiVersion(18, 0, 3)])
        return response(key, 0, correlation_id, ApiVersionsResponse(error_code=code, api_keys=rows).encode(0))

    async with running(old) as node:
        assert await node.channel().api_versions(timeout=5) == {1: (4, 16), 18: (0, 3)}


async def test_api_versions_error_raises_node_unreachable() -> None:
    def refuses(key: int, version: int, correlation_id: int, body: bytes) -> bytes:
        return response(key, version, correlation_id, ApiVersionsResponse(error_code=42).encode(version))

    async with running(refuses) as node:
        with pytest.raises(NodeUnreachable, match="ApiVersions returned INVALID_REQUEST"):
            await node.channel().api_versions(timeout=5)


async def test_connection_setup_times_out_with_backoff(autojump_clock: trio.testing.MockClock) -> None:
    """The listen backlog is full, so connection attempts hang as they do with an unreachable host."""
    config = BrokerConfig(
        {"socket.connection.setup.timeout.ms": "1000", "socket.connection.setup.timeout.max.ms": "3000"}
    )
    with socket.create_server(("127.0.0.1", 0), backlog=0) as deaf, contextlib.ExitStack() as opened:
        address = deaf.getsockname()
        for _ in range(4):
            client = opened.enter_context(socket.socket())
            client.setblocking(False)
            client.connect_ex(address)
        channel = connector(config)(address, "7")
        waited = []
        for _ in range(4):
            began = trio.current_time()
            with pytest.raises(NodeUnreachable, match=r"no connection within [123] s"):
                await beat(channel)
            waited.append(round(trio.current_time() - began))
        assert waited == [1, 2, 3, 3]


def test_connect_timeout_doubles_up_to_its_maximum() -> None:
    assert [ConnectTimeout().after(failures) for failures in (0, 1, 2, 99)] == [10, 20, 30, 30]
    assert ConnectTimeout(5, 1).after(3) == 5
