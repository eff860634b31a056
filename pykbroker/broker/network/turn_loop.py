"""Serves all connections from one task, because waking a task per connection costs as much as a tiny request.

In each pass, the loop gives each connection with input a turn to handle its requests (see turns.py). It then sends the
responses and lets other tasks run. A connection's own task wakes only when it has to wait for something. The loop has
its own edge-triggered epoll for reads, because Trio re-arms a socket for every wait. Writes wait through Trio. Without
epoll (outside Linux), each connection is served by its own task.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, Protocol

import outcome
import trio

from pykbroker.broker.network.turns import TURN, Account, Turns
from pykbroker.clock import Clock
from pykbroker.system import ARRIVALS, ENDS, open_epoll

if TYPE_CHECKING:
    from pykbroker.system.epoll import Epoll

_MAX_EVENTS: Final = 1024  # maximum epoll events per pass
# Seconds to keep polling for requests before yielding to Trio. Yielding costs as much as one or two requests.
_POLL_AGAIN_SECONDS: Final = 0.0003

# Results of a turn. IDLE: all input is handled. MORE: the time slice ran out. WAITS: the task must take over.
IDLE: Final = 0
MORE: Final = 1
WAITS: Final = 2


class Client(Protocol):
    """A connection, as the turn loop uses it. Exceptions from its methods are re-raised in the connection's task."""

    def on_peer_end(self) -> None:
        """Is called when the peer has closed its side. epoll reports this only once, so read until EOF."""

    def fileno(self) -> int: ...
    def take_turn(self, now: float, ends: float) -> int:
        """Reads and handles requests without blocking, and buffers the responses."""

    def send_responses(self) -> bool:
        """Sends the buffered responses. Returns False if that would block."""

    def held_the_loop(self, seconds: float) -> None:
        """Is called after a turn that overran its time slice."""


class ConnectionSlot(Account):
    """The turn loop's state for one connection."""

    __slots__ = ("client", "is_queued", "task", "was_called")

    def __init__(self, client: Client, now: float) -> None:
        super().__init__(now)
        self.client = client
        self.task: trio.lowlevel.Task | None = None  # the connection's sleeping task, or None while it is awake
        self.is_queued = False
        self.was_called = False  # input arrived while the connection's task was awake

    def wake(self, result: outcome.Outcome[None]) -> None:
        task, self.task = self.task, None
        if task is not None:  # The task is None if the connection was closed while the loop served another connection.
            trio.lowlevel.reschedule(task, result)

    def abort(self, _: object) -> trio.lowlevel.Abort:
        """Lets Trio cancel the sleeping task."""
        self.task = None
        return trio.lowlevel.Abort.SUCCEEDED


def make_turn_loop(clock: Clock) -> TurnLoop | None:
    """Returns a new TurnLoop, or None if the system has no epoll."""
    epoll = open_epoll()
    return None if epoll is None else TurnLoop(clock, epoll)


class TurnLoop:
    """Serves connections in turns. Each one calls join(), then serve(), and leave() before it closes its socket."""

    __slots__ = ("_clock", "_epoll", "_is_asleep", "_offered", "_slots", "_turns")

    def __init__(self, clock: Clock, epoll: Epoll) -> None:
        self._clock = clock
        self._epoll = epoll
        self._slots: dict[int, ConnectionSlot] = {}
        self._turns: Turns[ConnectionSlot] = Turns()
        self._is_asleep = False
        self._offered: list[Callable[[], None]] | None = None  # None between passes

    @property
    def new_connections(self) -> int:
        """The number of clients that have sent data but have not been served yet."""
        return self._turns.new_connections

    def join(self, client: Client) -> ConnectionSlot:
        """Registers a connection with the loop. Raises OSError."""
        fd = client.fileno()
        self._epoll.register(fd, ARRIVALS)
        slot = self._slots[fd] = ConnectionSlot(client, self._clock.monotonic())
        return slot

    def leave(self, slot: ConnectionSlot) -> None:
        fd = slot.client.fileno()
        self._epoll.unregister(fd)
        del self._slots[fd]

    async def serve(self, slot: ConnectionSlot, has_more: bool) -> None:
        """Sleeps while the loop serves the connection, until the connection has to wait for something.

        Re-raises an exception from a turn. `has_more` means that input is already pending.
        """
        slot.task = trio.lowlevel.current_task()
        if has_more or slot.was_called:
            self._queue(slot, has_more)
        await trio.lowlevel.wait_task_rescheduled(slot.abort)

    def offer(self, work: Callable[[], None]) -> None:
        """Calls `work` at the end of the current pass, if there is one and time remains. `work` must not raise.

        It is for work that a woken task would otherwise do a little later.
        """
        if self._offered is not None:
            self._offered.append(work)

    async def run(self) -> None:
        """Serves connections until cancelled."""
        own = self._epoll.fileno()
        while True:
            if self._turns:
                await trio.lowlevel.checkpoint()
            else:
                self._is_asleep = True
                try:
                    await trio.lowlevel.wait_readable(own)
                except trio.ClosedResourceError:
                    pass  # _queue() raises this error on purpose, to wake the loop
                self._is_asleep = False
            ends = self._clock.monotonic() + _POLL_AGAIN_SECONDS
            # Poll again only if several connections were served. With a single one, a new request is rarely ready yet.
            while self._give_turns() > 1 and self._clock.monotonic() < ends:
                pass

    def _queue(self, slot: ConnectionSlot, is_cut_off: bool) -> None:
        slot.was_called = False
        if slot.is_queued:
            return
        slot.is_queued = True
        self._turns.ask(slot, is_cut_off)
        if self._is_asleep:
            # Wake run() with notify_closing(), although nothing is closed. Trio has no other way to end a wait for a
            # descriptor that is not readable.
            self._is_asleep = False
            trio.lowlevel.notify_closing(self._epoll.fileno())

    def _poll_connections(self) -> None:
        """Polls for input and EOF, and queues those connections for a turn."""
        slots, turns = self._slots, self._turns
        for fd, events in self._epoll.poll(0, _MAX_EVENTS):
            slot = slots[fd]
            if events & ENDS:
                slot.client.on_peer_end()
            if slot.task is None:
                slot.was_called = True
            elif not slot.is_queued:
                slot.is_queued = True
                turns.ask(slot)

    def _give_turns(self) -> int:
        """Runs one pass. Returns the number of connections served, or 0 if a connection's task was woken."""
        self._poll_connections()
        turns, monotonic = self._turns, self._clock.monotonic
        served: list[tuple[ConnectionSlot, int]] = []
        offered = self._offered = []
        has_woken = False
        now = monotonic()
        turns.begin_pass(now)
        while (slot := turns.next(now)) is not None:
            slot.is_queued = False
            if slot.task is None:
                continue  # the connection was closed while it waited for its turn
            began = now
            try:
                state = slot.client.take_turn(now, now + slot.allowance)
            except Exception as error:
                slot.wake(outcome.Error(error))
                has_woken = True
                continue
            now = monotonic()
            seconds = now - began
            turns.took(slot, seconds, now, state == WAITS)
            if seconds > TURN:
                slot.client.held_the_loop(seconds)
            if state == WAITS:
                slot.wake(outcome.Value(None))
                has_woken = True
            else:
                served.append((slot, state))
        for slot, state in served:
            try:
                has_sent = slot.client.send_responses()
            except Exception as error:
                slot.wake(outcome.Error(error))
                has_woken = True
                continue
            if has_sent and state == MORE:
                self._queue(slot, True)
            elif not has_sent:
                slot.wake(outcome.Value(None))
                has_woken = True
        self._offered = None
        if offered:
            self._do_offered(offered)
        return 0 if has_woken else len(served)

    def _do_offered(self, offered: list[Callable[[], None]]) -> None:
        ends = self._clock.monotonic() + TURN
        for work in offered:
            work()
            if self._clock.monotonic() > ends:
                return

    def close(self) -> None:
        """Closes the epoll. Call it after run() and all connections have ended."""
        self._epoll.close()
