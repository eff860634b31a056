"""The turn loop loses no readiness event, even at the end of a stream, and wakes a task only if it has to wait."""

import select
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import pytest
import trio
import trio.testing

from pykbroker.broker.network.turn_loop import IDLE, MORE, WAITS, TurnLoop, make_turn_loop
from pykbroker.clock import ManualClock

Pair = tuple[socket.socket, socket.socket]
pytestmark = pytest.mark.linux  # the turn loop needs epoll


class Reader:
    """A client of the loop that reads what is available. `turn` returns the outcome of each turn."""

    def __init__(self, ours: socket.socket, turn: Callable[[Reader], int] = lambda _: IDLE) -> None:
        ours.setblocking(False)
        self.ours = ours
        self.turn = turn
        self.peer_has_ended = False
        self.heard: list[bytes] = []
        self.events: list[str] = []

    def on_peer_end(self) -> None:
        self.peer_has_ended = True

    def fileno(self) -> int:
        return self.ours.fileno()

    def take_turn(self, now: float, ends: float) -> int:
        try:
            self.heard.append(self.ours.recv(100))
        except BlockingIOError:
            self.heard.append(b"nothing")
        self.events.append("turn")
        return self.turn(self)

    def send_responses(self) -> bool:
        self.events.append("answers")
        return True

    def held_the_loop(self, seconds: float) -> None: ...


@asynccontextmanager
async def running() -> AsyncIterator[TurnLoop]:
    # With a real clock, a pass would end early whenever the system preempts this process.
    loop = TurnLoop(ManualClock(), select.epoll())
    async with trio.open_nursery() as nursery:
        nursery.start_soon(loop.run)
        yield loop
        nursery.cancel_scope.cancel()
    loop.close()


async def test_request_that_needs_no_waiting_wakes_no_task(socket_pair: Pair) -> None:
    ours, theirs = socket_pair
    reader = Reader(ours, lambda it: WAITS if it.heard[-1] == b"wait" else IDLE)
    async with running() as loop:
        seat = loop.join(reader)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(loop.serve, seat, False)
            for text in (b"one", b"two", b"wait"):
                await trio.testing.wait_all_tasks_blocked()
                assert len(nursery.child_tasks) == 1
                theirs.send(text)
        assert reader.heard == [b"one", b"two", b"wait"]
        assert reader.events == ["turn", "answers", "turn", "answers", "turn"]
        loop.leave(seat)


async def test_request_that_arrives_during_a_pass_is_served_in_that_pass(
    socket_pair: Pair, monkeypatch: pytest.MonkeyPatch
) -> None:
    sleeps = []
    wait_readable = trio.lowlevel.wait_readable

    async def counted(fd: int) -> None:
        sleeps.append(fd)
        await wait_readable(fd)

    monkeypatch.setattr(trio.lowlevel, "wait_readable", counted)

    class Talker(Reader):
        """Each response is the next request of the other Talker."""

        def send_responses(self) -> bool:
            self.ours.send(b"x")
            return True

    readers = [Talker(ours, lambda it: WAITS if len(it.heard) > 9 else IDLE) for ours in socket_pair]
    async with running() as loop:
        seats = [loop.join(reader) for reader in readers]
        async with trio.open_nursery() as nursery:
            for seat in seats:
                nursery.start_soon(loop.serve, seat, False)
            await trio.testing.wait_all_tasks_blocked()
            for ours in socket_pair:
                ours.send(b"x")
        assert min(len(reader.heard) for reader in readers) > 8
        assert len(sleeps) < 5
        for seat in seats:
            loop.leave(seat)


async def test_bytes_that_arrive_before_serve_are_not_lost(socket_pair: Pair) -> None:
    ours, theirs = socket_pair
    theirs.send(b"early")
    reader = Reader(ours, lambda _: WAITS)
    async with running() as loop:
        seat = loop.join(reader)
        await loop.serve(seat, False)
        theirs.send(b"while its task is awake")
        await trio.testing.wait_all_tasks_blocked()
        assert reader.heard == [b"early"]
        await loop.serve(seat, False)
        assert reader.heard == [b"early", b"while its task is awake"]
        loop.leave(seat)


async def test_client_with_more_work_gets_a_turn_without_new_data(socket_pair: Pair) -> None:
    reader = Reader(socket_pair[0], lambda it: MORE if len(it.heard) < 3 else WAITS)
    async with running() as loop:
        seat = loop.join(reader)
        await trio.testing.wait_all_tasks_blocked()
        await loop.serve(seat, True)
        assert reader.heard == [b"nothing"] * 3
        socket_pair[1].send(b"x")
        await loop.serve(seat, False)
        assert reader.heard[-1] == b"x"
        loop.leave(seat)


async def test_end_of_stream_is_reported_together_with_the_last_bytes(socket_pair: Pair) -> None:
    """Both arrive in a single event. A reader that treats a short read as an empty socket would miss the end."""
    ours, theirs = socket_pair
    theirs.send(b"last words")
    theirs.close()
    reader = Reader(ours, lambda _: WAITS)
    async with running() as loop:
        seat = loop.join(reader)
        await trio.testing.wait_all_tasks_blocked()
        await loop.serve(seat, False)
        assert reader.peer_has_ended
        assert reader.heard == [b"last words"]
        loop.leave(seat)


async def test_exception_in_a_turn_is_raised_in_the_clients_task(socket_pair: Pair) -> None:
    ours, theirs = socket_pair

    def fail(_: Reader) -> int:
        raise ZeroDivisionError

    async with running() as loop:
        seat = loop.join(Reader(ours, fail))
        theirs.send(b"x")
        with pytest.raises(ZeroDivisionError):
            await loop.serve(seat, False)
        loop.leave(seat)


async def test_cancelled_client_gets_no_more_turns(socket_pair: Pair) -> None:
    ours, theirs = socket_pair
    reader = Reader(ours)
    async with running() as loop:
        seat = loop.join(reader)
        with trio.move_on_after(0):
            await loop.serve(seat, True)
        loop.leave(seat)
        theirs.send(b"x")
        await trio.testing.wait_all_tasks_blocked()
        assert reader.heard == []
        again = loop.join(Reader(ours, lambda _: WAITS))  # reuses the file descriptor
        await loop.serve(again, False)
        loop.leave(again)


async def test_a_turn_may_close_its_own_client(socket_pair: Pair) -> None:
    ours, theirs = socket_pair
    scope = trio.CancelScope()

    def close(_: Reader) -> int:
        scope.cancel()
        return WAITS

    async with running() as loop:
        seat = loop.join(Reader(ours, close))
        theirs.send(b"x")
        with scope:
            await loop.serve(seat, False)
        assert scope.cancelled_caught
        loop.leave(seat)


async def test_responses_of_a_pass_are_sent_after_all_its_turns() -> None:
    pairs = [socket.socketpair() for _ in range(10)]
    order: list[str] = []
    try:
        async with running() as loop, trio.open_nursery() as nursery:
            readers = [Reader(ours) for ours, _ in pairs]
            seats = [loop.join(reader) for reader in readers]
            for reader, seat in zip(readers, seats, strict=True):
                reader.events = order
                nursery.start_soon(loop.serve, seat, False)
            await trio.testing.wait_all_tasks_blocked()
            for _, theirs in pairs:
                theirs.send(b"x")
            await trio.testing.wait_all_tasks_blocked()
            nursery.cancel_scope.cancel()
        assert order == ["turn"] * 10 + ["answers"] * 10
    finally:
        for pair in pairs:
            for one in pair:
                one.close()


def test_no_turn_loop_without_epoll(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pykbroker.broker.network.turn_loop.open_epoll", lambda: None)
    assert make_turn_loop(ManualClock()) is None
