"""A loopback listener with a scripted session, for testing the network layer without a broker."""

import os
import socket
import struct
from collections.abc import Awaitable, Callable, Iterator
from contextlib import asynccontextmanager
from types import SimpleNamespace
from typing import Any

import pytest
import trio

from pykbroker.broker.network.connection import Connection, SharedState
from pykbroker.broker.network.connection_limits import ConnectionLimits
from pykbroker.broker.network.listener import Address, Listener, bind
from pykbroker.broker.network.memory_budget import MemoryBudget
from pykbroker.broker.network.transport import PlainTransport
from pykbroker.broker.network.turn_loop import make_turn_loop
from pykbroker.errors import AuthenticationFailed, CodeReplaced, MalformedFrame


class LoopClock:
    """Trio's clock plus `ahead`, the simulated processing time of the requests in seconds."""

    ahead = 0.0

    advancement = None

    def monotonic(self) -> float:
        return trio.current_time() + self.ahead

    def wall_ms(self) -> int:
        return 1_700_000_000_000


class Waiting:
    def __init__(self, keeps_frame: bool, wait: Callable[[], Awaitable[Any]], throttle_time: float = 0.0) -> None:
        self.keeps_frame = keeps_frame
        self.throttle_time = throttle_time
        self._wait = wait

    async def finish(self) -> Any:
        return await self._wait()


class Early(Waiting):
    """A delayed request that can respond before its task resumes. The response shows whether the loop or the task sent
    it.
    """

    def __init__(self, server: Server, data: bytes) -> None:
        super().__init__(False, self._wait_for_release)
        self._server, self._data, self._has_responded = server, data, False

    def on_wake(self, listener: Callable[[Callable[[], bytearray | None]], None]) -> None:
        self._server.on_release.append(lambda: listener(self._try_finish))

    def _try_finish(self) -> bytearray | None:
        if self._data == b"early bug":
            raise ZeroDivisionError
        self._has_responded = self._data == b"early"
        return framed(b"from the loop") if self._has_responded else None

    async def _wait_for_release(self) -> bytearray | None:
        await self._server.release.wait()
        return None if self._has_responded else framed(b"from the task")


class ScriptedSession:
    """Echoes each frame, unless the frame starts with one of these commands.

    wait: responds after `release`.
    keep: like wait, but keeps its frame.
    early: like wait, see Early.
    release: ends all waits.
    mute: throttles the connection for a second after the response.
    none: sends no response.
    bad: raises MalformedFrame.
    work: waits like `wait`, with unfinished work.
    bug: raises an unexpected exception.
    upgrade: raises CodeReplaced.
    largeN: responds with N bytes.
    file: responds with the server's file.
    refuseN: fails authentication after N seconds.
    login: authenticates the client.
    """

    def __init__(self, listener: str, address: Address, server: Server) -> None:
        self.name = f"connection from {address.client_host} on {listener}"
        self.client_host = address.client_host
        self.last_request = "a test"
        self.may_stay = not server.has_login
        self.has_unfinished_work = False
        self.server = server
        server.addresses.append(address)

    def authenticated(self, principal: str) -> None:
        self.server.principals.append(principal)

    def check_size(self, size: int) -> None: ...

    def admit(self, start: memoryview, size: int) -> None:
        if bytes(start[:4]) == b"evil":
            raise MalformedFrame("refused by its first bytes")

    def hung_up(self) -> None: ...

    def closed(self) -> None:
        self.server.closed.append(self)

    def begin(self, frame: memoryview, received_at: float) -> Any:
        data = bytes(frame)
        self.server.seen.append(data[:32])
        self.server.clock.ahead += self.server.seconds_per_request
        self.has_unfinished_work = data.startswith(b"work")
        if data.startswith((b"wait", b"work")):
            return Waiting(False, lambda: self._later(data))
        if data.startswith(b"early"):
            return Early(self.server, data)
        if data.startswith(b"release"):
            self.server.release_all()
        if data.startswith(b"keep"):
            return Waiting(True, lambda: self._kept(frame))
        if data.startswith(b"login"):
            self.may_stay = True
        if data.startswith(b"mute"):
            return Waiting(False, lambda: self._now(data), throttle_time=1.0)
        if data.startswith(b"none"):
            return None
        if data.startswith(b"file"):
            size = os.fstat(self.server.file.fileno()).st_size
            return [
                bytearray(struct.pack(">i", size)),
                SimpleNamespace(file=self.server.file, position=0, length=size),
            ], size + 4
        if data.startswith(b"refuse"):
            raise AuthenticationFailed(f"as asked by {data!r}", framed(data), delay=float(data[6:]))
        if data.startswith(b"bad"):
            raise MalformedFrame("as asked", 3)
        if data.startswith(b"upgrade"):
            raise CodeReplaced("This broker must be restarted")
        if data.startswith(b"bug"):
            raise ZeroDivisionError
        if data.startswith(b"large"):
            size = int(data[5:])
            return [bytearray(framed(b"x" * size)[:4]), b"x" * size], size + 4
        return framed(data)

    async def _now(self, data: bytes) -> bytearray:
        return framed(data)

    async def _later(self, data: bytes) -> bytearray:
        await self.server.release.wait()
        return framed(data)

    async def _kept(self, frame: memoryview) -> bytearray:
        await self.server.release.wait()
        return framed(bytes(frame))


class Server:
    has_turn_loop = False
    has_login = False

    def __init__(self, host: str = "127.0.0.1", **limits: Any) -> None:
        budget = MemoryBudget(limits.pop("budget", 1 << 30))
        open_transport = limits.pop("open_transport", PlainTransport)
        throttle_time = limits.pop("throttle_time", lambda _host, _now: 0.0)
        self.slow: list[tuple[str, float]] = []
        self.clock = LoopClock()
        self.seconds_per_request = 0.0
        self.shared = SharedState(
            self.clock, budget, limits.pop("max_frame", 1 << 28), lambda *who: self.slow.append(who)
        )
        self.limits = ConnectionLimits(**limits)
        self.connections: set[Connection] = set()
        self.release = trio.Event()
        self.on_release: list[Callable[[], None]] = []
        self.seen: list[bytes] = []
        self.addresses: list[Address] = []
        self.closed: list[ScriptedSession] = []
        self.principals: list[str] = []
        self.file: Any = None
        self.clients: list[Client] = []
        self.listener = Listener(
            "TEST",
            bind(host, 0),
            self.shared,
            self.limits,
            self.connections,
            lambda name, address: ScriptedSession(name, address, self),
            open_transport,
            throttle_time,
        )

    def release_all(self) -> None:
        self.release.set()
        for listener in self.on_release:
            listener()

    async def connect(self) -> Client:
        client = Client(await trio.open_tcp_stream(*self.listener.address))
        self.clients.append(client)
        return client


class Client:
    def __init__(self, stream: trio.SocketStream) -> None:
        self.stream = stream
        self.buffer = b""

    async def send(self, *bodies: bytes) -> None:
        await self.stream.send_all(b"".join(map(framed, bodies)))

    async def receive(self) -> bytes:
        """Returns the next frame, or b"" if the connection is closed."""
        while len(self.buffer) < 4 or len(self.buffer) < 4 + struct.unpack_from(">i", self.buffer)[0]:
            try:
                piece = await self.stream.receive_some()
            except trio.BrokenResourceError:
                return b""
            if not piece:
                return b""
            self.buffer += piece
        (size,) = struct.unpack_from(">i", self.buffer)
        frame, self.buffer = self.buffer[4 : 4 + size], self.buffer[4 + size :]
        return frame

    async def closed(self) -> None:
        assert await self.receive() == b""
        await self.stream.aclose()


def framed(body: bytes) -> bytearray:
    return bytearray(struct.pack(">i", len(body)) + body)


@asynccontextmanager
async def serving(**limits: Any) -> Any:
    server = Server(**limits)
    turn_loop = server.shared.turn_loop = make_turn_loop(server.shared.clock) if server.has_turn_loop else None
    async with trio.open_nursery() as nursery:
        if turn_loop is not None:
            nursery.start_soon(turn_loop.run)
        nursery.start_soon(server.listener.run, nursery)
        try:
            yield server
        finally:
            server.listener.close()
            for client in server.clients:
                await trio.aclose_forcefully(client.stream)
            nursery.cancel_scope.cancel()
    if turn_loop is not None:
        turn_loop.close()
    assert not server.connections
    assert server.shared.budget.used == 0
    assert server.limits.count == 0


@pytest.fixture
def socket_pair() -> Iterator[tuple[socket.socket, socket.socket]]:
    ours, theirs = socket.socketpair()
    with ours, theirs:
        yield ours, theirs
