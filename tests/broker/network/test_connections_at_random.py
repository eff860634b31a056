"""Runs concurrent clients with seeded random behaviour, with and without TLS. Each request gets its response, in order.

Clients send arbitrary pieces, pipeline requests, read slowly, disconnect early or are closed by the broker, and their
file descriptors are reused. When all tasks are blocked, the clock jumps to the timeout, so a lost wakeup fails the test
immediately.
"""

import socket
import ssl
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from random import Random
from struct import Struct
from types import SimpleNamespace
from typing import IO, Any

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.network.connection import Connection, SharedState
from pykbroker.broker.network.file_region import SENDFILE_FROM
from pykbroker.broker.network.memory_budget import MemoryBudget
from pykbroker.broker.network.sweep import Sweep
from pykbroker.broker.network.tls_transport import TlsTransport, TlsWork
from pykbroker.broker.network.transport import PlainTransport, Transport
from pykbroker.broker.network.turn_loop import make_turn_loop
from pykbroker.broker.network.turns import SLICE
from pykbroker.broker.security.tls.context import server_context
from pykbroker.errors import MalformedFrame
from tests.broker.network.conftest import LoopClock, Waiting, framed
from tests.support.certificates import authority, server
from tests.support.seeds import seeds

TIMEOUT_SECONDS = 60.0  # in virtual time; long enough for the sweep to close connections whose client has gone
REQUEST = Struct(">iBi")  # request number, kind, response size
AT_ONCE, SLOWLY, LATER, WHEN_READ, FROM_A_FILE, CLOSES, DRAINS, NOTHING, NONSENSE = range(9)
KINDS = (*[AT_ONCE] * 12, *[SLOWLY, LATER, WHEN_READ, FROM_A_FILE, NOTHING] * 4, CLOSES, DRAINS)
SIZES = (0, 0, 0, 10, 1000, SENDFILE_FROM, 100_000)

needs_epoll = pytest.mark.linux


class Player:
    """Acts as both a client and the broker-side session of its connection."""

    name = client_host = last_request = "a player"
    may_stay = True
    has_unfinished_work = False

    def __init__(
        self,
        random: Random,
        clock: LoopClock,
        file: IO[bytes],
        all_players: dict[Connection, Any],
        tls: ssl.SSLContext | None,
    ) -> None:
        self.random = random
        self.all_players = all_players
        self.clock = clock
        self.file = file
        self.ours, self.theirs = socket.socketpair()
        for one in (self.ours, self.theirs):
            one.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, random.choice((10_000, 200_000)))
        self.socket = trio.SocketStream(trio.socket.from_stdlib_socket(self.theirs))
        self.stream: Any = self.socket
        if tls is not None:
            self.stream = trio.SSLStream(self.socket, tls, server_hostname="localhost")
        self.expects_no_response = random.random() < 0.2
        kinds = (NOTHING,) if self.expects_no_response else KINDS
        self.requests = [self.request(number, random.choice(kinds)) for number in range(random.randrange(30))]
        if not self.expects_no_response and random.random() < 0.1:
            self.requests.append(REQUEST.pack(len(self.requests), NONSENSE, 0))
        self.answers = [answer(body) for body in self.requests if body[4] < NOTHING]
        self.leaves_after = random.randrange(len(self.answers) + 1) if random.random() < 0.2 else len(self.answers)
        self.handled = self.read = 0
        self.has_read = trio.Event()
        self.is_closed = self.was_closed = self.was_drained = False

    def request(self, number: int, kind: int) -> bytes:
        size = SENDFILE_FROM if kind == FROM_A_FILE else self.random.choice(SIZES)
        return REQUEST.pack(number, kind, size) + bytes(self.random.choice(SIZES))

    # Broker side

    def authenticated(self, principal: str) -> None:
        assert principal == "User:player"

    def check_size(self, size: int) -> None: ...

    def admit(self, start: memoryview, size: int) -> None: ...

    def hung_up(self) -> None: ...

    def closed(self) -> None:
        self.is_closed = True

    def begin(self, frame: memoryview, received_at: float) -> Any:
        body = bytes(frame)
        assert body == self.requests[self.handled]
        self.handled += 1
        _, kind, size = REQUEST.unpack_from(body)
        if kind == NONSENSE:
            raise MalformedFrame("as asked")
        if kind == NOTHING:
            return None
        if kind == SLOWLY:
            self.clock.ahead += self.random.choice((SLICE / 3, SLICE * 2))
        if kind in (CLOSES, DRAINS):
            self.end_random_connection(kind)
        whole = framed(answer(body))
        if kind == FROM_A_FILE:
            return [whole[:-size], SimpleNamespace(file=self.file, position=0, length=size)], len(whole)
        if kind in (LATER, WHEN_READ):
            before = sum(1 for other in self.requests[: self.handled - 1] if other[4] < NOTHING)
            wait = partial(self.answer_later, whole, before if kind == WHEN_READ else 0)
            return Waiting(self.random.random() < 0.5, wait)
        return whole if self.random.random() < 0.5 else ([whole[:4], whole[4:]], len(whole))

    def end_random_connection(self, kind: int) -> None:
        connection, player = self.random.choice(list(self.all_players.items()))
        if kind == CLOSES:
            player.was_closed = True
            connection.close("as asked")
        else:
            player.was_drained = True
            connection.drain()

    async def answer_later(self, whole: bytearray, when_read: int) -> bytearray:
        while self.read < when_read:
            await self.has_read.wait()
        await self.yield_randomly()
        return whole

    # Client side

    async def play(self) -> None:
        stream = b"".join(map(framed, self.requests))
        if self.expects_no_response:
            await self.send(stream[:-1])
            await trio.lowlevel.wait_writable(self.theirs)
            with suppress(ConnectionError, trio.BrokenResourceError):
                # The last byte and the end of the stream reach the broker together.
                if self.stream is self.socket:
                    self.theirs.send(stream[-1:])
                else:
                    await self.stream.send_all(stream[-1:])
        else:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self.send, stream)
                await self.receive()
                nursery.cancel_scope.cancel()
        self.socket.socket.close()

    def check(self) -> None:
        """Checks the outcome after the broker has closed the connection."""
        assert self.is_closed
        if self.was_closed or (self.was_drained and self.stream is not self.socket):
            return  # Trio's TLS client stops reading after a failed send
        answers = len(self.answers)
        if self.was_drained:
            answers = sum(1 for body in self.requests[: self.handled] if body[4] < NOTHING)
        elif self.expects_no_response:
            assert self.handled == len(self.requests)
        assert self.read >= min(answers, self.leaves_after)

    async def send(self, stream: bytes) -> None:
        largest = self.random.choice((50, 1000, 65_536, 1 << 20)) if len(stream) < 10_000 else 100_000
        with suppress(trio.BrokenResourceError):
            while stream:
                size = self.random.randint(1, largest)
                await self.stream.send_all(stream[:size])
                stream = stream[size:]
                await self.yield_randomly()

    async def receive(self) -> None:
        received = bytearray()
        while self.read < self.leaves_after:
            piece = b""
            with suppress(trio.BrokenResourceError):
                piece = await self.stream.receive_some(self.random.choice((1000, 1 << 20)))
            if not piece:
                return
            received += piece
            while len(received) >= 4 and len(received) >= (end := 4 + int.from_bytes(received[:4], "big")):
                assert received[4:end] == self.answers[self.read]
                del received[:end]
                self.read += 1
                self.has_read.set()
                self.has_read = trio.Event()
            await self.yield_randomly()

    async def yield_randomly(self) -> None:
        for _ in range(self.random.randrange(4)):
            await trio.lowlevel.checkpoint()


def answer(body: bytes) -> bytes:
    number, _, size = REQUEST.unpack_from(body)
    return b"%d:" % number + bytes(size)


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> Iterator[IO[bytes]]:
    path = tmp_path_factory.mktemp("answers") / "zeros"
    path.write_bytes(bytes(SENDFILE_FROM))
    with path.open("rb") as opened:
        yield opened


def contexts() -> tuple[ssl.SSLContext, ssl.SSLContext]:
    """Returns the TLS contexts of the broker and of the clients."""
    texts = {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.key": server().key_pem,
        "ssl.keystore.certificate.chain": server().pem,
    }
    theirs = ssl.create_default_context(cadata=authority().pem)
    return server_context(ListenerConfig(BrokerConfig(texts), "TEST")), theirs


@pytest.mark.slow
@pytest.mark.parametrize("speaks_tls", [False, True], ids=["plain", "tls"])
@pytest.mark.parametrize("has_turn_loop", [pytest.param(True, marks=needs_epoll), False])
@pytest.mark.parametrize("seed", seeds(20))
async def test_every_request_gets_its_response_in_order(
    seed: int,
    has_turn_loop: bool,
    speaks_tls: bool,
    file: IO[bytes],
    autojump_clock: trio.testing.MockClock,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """In Kafka's producer, a buffer was reused while it was still in use (CVE-2026-35554)."""
    monkeypatch.setattr("trio._core._run._r", Random(seed))  # makes Trio's task scheduling deterministic
    random, clock = Random(seed), LoopClock()
    shared = SharedState(clock, MemoryBudget(random.choice((300_000, 1 << 30))), max_frame=1 << 20)
    loop = shared.turn_loop = make_turn_loop(clock) if has_turn_loop else None
    playing: dict[Connection, Player] = {}
    ours, theirs = contexts() if speaks_tls else (None, None)
    work = TlsWork()

    def transport(player: Player) -> Transport:
        if ours is None:
            return PlainTransport(player.ours)
        return TlsTransport(player.ours, ours, lambda _: "User:player", work=work)

    async def serve(player: Player) -> None:
        connection = Connection(transport(player), player, shared)
        playing[connection] = player
        await connection.run()
        del playing[connection]

    async def play_some() -> None:
        for _ in range(3):
            player = Player(random, clock, file, playing, theirs)
            async with trio.open_nursery() as both:
                both.start_soon(serve, player)
                both.start_soon(player.play)
            player.check()

    with trio.fail_after(TIMEOUT_SECONDS):
        async with trio.open_nursery() as broker:
            broker.start_soon(Sweep(playing, shared, None).run)
            if loop is not None:
                broker.start_soon(loop.run)
            async with trio.open_nursery() as players:
                for _ in range(random.randrange(1, 8)):
                    players.start_soon(play_some)
            broker.cancel_scope.cancel()
    if loop is not None:
        loop.close()
    assert shared.budget.used == shared.unread.size == 0
