"""Unusual TLS clients: stalled handshakes, floods, half-closed connections and key updates."""

import ctypes
import os
import socket
import ssl
import struct
from collections import Counter
from functools import partial

import pytest
import trio
import trio.testing

from pykbroker.broker.network.sweep import Sweep
from pykbroker.broker.network.tls_transport import TlsTransport
from tests.broker.network.conftest import Server, framed
from tests.broker.network.test_tls_transport import client_context, connect, secured, wait_until_closed
from tests.support.certificates import authority, name, sign

RENEW = 0  # SSL_KEY_UPDATE_NOT_REQUESTED
RENEW_BOTH = 1  # SSL_KEY_UPDATE_REQUESTED
RESET = struct.pack("ii", 1, 0)  # SO_LINGER


@pytest.fixture(autouse=True, params=[True, False], ids=["in turns", "each in its own task"])
def with_and_without_turn_loop(request, monkeypatch):
    monkeypatch.setattr(Server, "has_turn_loop", request.param)


class ManualTlsClient:
    """A TLS client that sends its records only when the test calls `send_records`."""

    def __init__(self, stream, context, session=None):
        self.stream = stream
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname="localhost", session=session)
        self.received = b""

    async def until(self, step, *arguments):
        while True:
            try:
                result = step(*arguments)
            except ssl.SSLWantReadError:
                await self.send_records()
                data = await self.stream.receive_some()
                self.incoming.write(data) if data else self.incoming.write_eof()
            else:
                await self.send_records()
                return result

    async def send_records(self, more=b""):
        await self.stream.send_all(self.outgoing.read() + more)

    async def receive(self, size):
        while len(self.received) < size:
            data = await self.until(self.tls.read, 100_000)
            assert data, "the end"
            self.received += data
        start, self.received = self.received[:size], self.received[size:]
        return start

    def close_notify(self):
        with pytest.raises(ssl.SSLWantReadError):
            self.tls.unwrap()

    def renew_keys(self, kind):
        """Sends a TLS 1.3 KeyUpdate, which Python's ssl module does not expose."""
        try:
            library = ctypes.CDLL("libssl.so.3")
        except OSError:
            pytest.skip("OpenSSL is not where this test can call it")
        connection = ctypes.c_void_p.from_address(
            id(self.tls._sslobj) + object.__basicsize__ + ctypes.sizeof(ctypes.c_void_p)
        )
        assert library.SSL_key_update(connection, kind) == 1
        assert library.SSL_do_handshake(connection) == 1


async def connect_manually(one, context=None, session=None):
    plain = await one.connect()
    client = ManualTlsClient(plain.stream, context or client_context(), session)
    await client.until(client.tls.do_handshake)
    return client


def hello():
    outgoing = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        client_context().wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
    return outgoing.read()


@pytest.mark.parametrize("size", [0, 1, 200, 10_000], ids=["nothing", "a byte", "half a hello", "no end"])
async def test_stalled_handshake_times_out(size):
    """The timeout also applies to a client that sends one byte a minute."""
    async with secured() as one:
        began = trio.current_time()
        client = await one.connect()
        sweep = Sweep(one.connections, one.shared, 600.0)
        start = hello()
        await client.stream.send_all(start[:size])
        for minute in range(1, 10):
            await client.stream.send_all(start[size : size + minute][-1:])
            await trio.testing.wait_all_tasks_blocked()
            sweep.once(began + minute * 60)
            assert len(one.connections) == 1
        sweep.once(trio.current_time() + 600)
        await wait_until_closed(one)


@pytest.mark.slow
async def test_many_handshakes_do_not_block_the_event_loop(monkeypatch):
    """Each handshake step takes about a millisecond, so other tasks must run between the steps."""
    turns, now = Counter(), 0
    step = ssl.SSLObject.do_handshake

    def counted(tls):
        turns[now] += 1
        step(tls)

    async def others():
        nonlocal now
        while True:
            now += 1
            await trio.lowlevel.checkpoint()

    async with secured() as one:
        clients = [socket.create_connection(one.listener.address) for _ in range(100)]
        start = hello()
        while len(one.connections) < len(clients):
            await trio.testing.wait_all_tasks_blocked()
        monkeypatch.setattr(ssl.SSLObject, "do_handshake", counted)
        for client in clients:
            client.sendall(start)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(others)
            while turns.total() < len(clients):
                await trio.lowlevel.checkpoint()
            nursery.cancel_scope.cancel()
        for client in clients:
            client.close()
    assert max(turns.values()) <= 2


@pytest.mark.parametrize("start", [b"", hello()[:50], hello()], ids=["silent", "half a hello", "a hello"])
async def test_reset_during_the_handshake_is_not_logged(start, caplog):
    """The client is killed, so its system resets the connection."""
    async with secured() as one:
        with socket.create_connection(one.listener.address) as client:
            client.sendall(start)
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
            await trio.testing.wait_all_tasks_blocked(0.01)
        await wait_until_closed(one)
    assert caplog.records == []


async def test_drain_closes_a_connection_during_its_handshake():
    async with secured() as one:
        client = await one.connect()
        await client.stream.send_all(hello())
        await trio.testing.wait_all_tasks_blocked(0.01)
        for connection in list(one.connections):
            connection.drain()
        await wait_until_closed(one)


async def test_requests_sent_with_close_notify_get_their_responses():
    """The client closes only its own direction, and expects its responses and a close_notify."""
    async with secured() as one:
        client = await connect_manually(one)
        client.tls.write(framed(b"first"))
        client.tls.write(framed(b"last"))
        client.close_notify()
        await client.send_records()
        assert await client.receive(17) == framed(b"first") + framed(b"last")
        with pytest.raises(ssl.SSLZeroReturnError):
            await client.until(client.tls.read, 1)


async def test_request_before_a_corrupt_tls_record_is_handled():
    async with secured() as one:
        client = await connect_manually(one)
        client.tls.write(framed(b"first"))
        await client.send_records(b"\x17\x03\x03\x00\x20" + bytes(32))
        with pytest.raises(ssl.SSLError, match=r"(?i)bad.record.mac"):
            await client.until(client.tls.read, 1)
        await wait_until_closed(one)
        assert one.seen == [b"first"]


async def test_reset_within_a_frame_closes_the_connection():
    async with secured() as one:
        client = await connect_manually(one)
        client.tls.write(framed(b"x" * 100_000)[:50_000])
        await client.send_records()
        client.stream.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
        await trio.aclose_forcefully(client.stream)
        await wait_until_closed(one)


@pytest.mark.parametrize("border", [16 * 1024, 32 * 1024, 64 * 1024, 256 * 1024, 1024 * 1024])
async def test_frame_that_ends_at_a_record_or_buffer_boundary_is_read(border):
    """No further bytes arrive that would wake the reader for the rest of the frame."""
    async with secured() as one:
        client = await connect(one, client_context())
        for size in range(border - 6, border + 2):
            body = os.urandom(size)
            async with trio.open_nursery() as nursery:
                nursery.start_soon(partial(client.send, body))
                assert await client.receive() == body


@pytest.mark.slow
async def test_thousands_of_small_tls_records_in_one_write_are_handled():
    async with secured() as one:
        client = await connect_manually(one)
        for number in range(3000):
            client.tls.write(framed(b"%04d" % number))
        await client.send_records()
        answers = await client.receive(3000 * 8)
    assert answers == b"".join(framed(b"%04d" % number) for number in range(3000))


@pytest.mark.slow
@pytest.mark.parametrize("kind", [RENEW, RENEW_BOTH])
async def test_key_updates_are_accepted(kind):
    async with secured() as one:
        client = await connect_manually(one)
        for _ in range(100):
            client.renew_keys(kind)
            client.tls.write(framed(b"hello"))
            await client.send_records()
            assert await client.receive(9) == framed(b"hello")


@pytest.mark.slow
async def test_flood_of_key_updates_closes_the_connection():
    """A 27-byte KeyUpdate costs 0.1 ms of CPU time, and OpenSSL does not limit their number."""
    async with secured() as one:
        client = await connect_manually(one)
        for _ in range(1000):
            client.renew_keys(RENEW)
        client.tls.write(framed(b"hello"))
        await client.send_records()
        await wait_until_closed(one)
        assert one.seen == []


@pytest.mark.slow
async def test_resumed_session_keeps_its_principal(tmp_path):
    """With TLS 1.3, a resuming client sends no certificate. A broker with a new TLS context rejects old tickets."""
    alice = sign(name("alice"), authority())
    async with secured(ssl_client_auth="required") as one:
        context = client_context(alice, folder=tmp_path)
        session = None
        for _ in range(2):
            client = await connect_manually(one, context, session)
            client.tls.write(framed(b"hello"))
            assert await client.receive(9) == framed(b"hello")
            assert client.tls.session_reused is (session is not None)
            session = client.tls.session
        assert one.principals == ["User:CN=alice"] * 2
        async with secured(ssl_client_auth="required") as other:
            client = await connect_manually(other, context, session)
            assert not client.tls.session_reused


@pytest.mark.slow
async def test_slow_reader_blocks_only_itself(tmp_path):
    segment = (tmp_path / "segment").open("w+b", buffering=0)
    content = os.urandom(8_000_000)
    segment.write(content)
    async with secured() as one:
        one.file = segment
        slow, slower, other = [await connect(one, client_context()) for _ in range(3)]
        await slow.send(b"file", b"after")
        await slower.send(b"large8000000", b"after")
        await trio.testing.wait_all_tasks_blocked(0.01)
        await other.send(b"hello")
        assert await other.receive() == b"hello"
        assert await slow.receive() == content
        assert await slower.receive() == b"x" * 8_000_000
        assert [await slow.receive(), await slower.receive()] == [b"after"] * 2
    segment.close()


async def test_sending_to_a_fast_reader_yields_to_other_tasks(tmp_path):
    """The socket never blocks, so the transport must yield by itself."""

    class Bottomless(TlsTransport):
        def send(self, data, flags=0, /):
            return len(data)

    segment = (tmp_path / "segment").open("w+b", buffering=0)
    segment.truncate(20_000_000)
    ours, theirs = socket.socketpair()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    transport = Bottomless(ours, context)
    passes = 0

    async def others():
        nonlocal passes
        while True:
            passes += 1
            await trio.lowlevel.checkpoint()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(others)
        await transport.send_region(type("Region", (), {"file": segment, "position": 0, "length": 20_000_000}))
        nursery.cancel_scope.cancel()
    assert passes > 15
    transport.close()
    theirs.close()
    segment.close()
