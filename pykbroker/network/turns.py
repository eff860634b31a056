"""Fair scheduling of connections: the one that used the least time recently is served next. Sans-I/O.

A turn serves one connection, and a pass is a series of turns. A turn ends when TURN seconds are over and the current
request is done, and a pass when SLICE seconds are over. A connection that needs its whole turn gets a pass of its own.
After a pass, the responses are sent and other tasks run. The client with the least usage therefore waits for at most
two passes and their last requests. Kafka uses threads and leaves scheduling to the OS.

The wait of every other connection is bounded too. After MAX_PASSES passes it is overdue, and every second pass begins
with the connection that has been overdue for longest. The bound counts passes, so it also applies on a slow machine,
where one descheduled turn can look like heavy usage.
"""

from math import log2
from operator import attrgetter
from typing import Final, Generic, TypeVar

# The time slices of a pass and of a turn, in seconds. A pass has about 50 µs of overhead, and a client waits for at
# most two passes.
SLICE: Final = 0.003
TURN: Final = 0.001
MAX_PASSES: Final = 50  # a connection is overdue after it has waited for this many passes
HALF_LIFE: Final = 0.5  # half-life, in seconds, of a connection's recorded usage
# Each connection is assumed to have used at least this many seconds, so that new connections do not overtake those that
# have waited for a long time.
_MIN_SECONDS: Final = 0.0005
_FIRST_STEP: Final = 0.0002  # initial estimate, in seconds, for one step of a connection's task
# The upper limit for log2 of a connection's usage in seconds. It is reached only if the clock is set back.
_MAX_LOG2_SECONDS: Final = 8.0
_RANK, _QUEUED_AFTER = attrgetter("rank"), attrgetter("queued_after")


class Account:
    """The event loop time that one connection has used, with exponential decay.

    `last_turn` and `last_step` are the durations of its latest turn and of the latest step of its task. `rank` is
    log2(usage) + now / HALF_LIFE. That sum stays constant as the usage decays, so the queue never needs reordering.
    `uncharged` is the time of the latest short turns, which is not part of `rank` yet. `queued_after` is the number of
    the last pass before the connection was queued.
    """

    __slots__ = ("last_step", "last_turn", "queued_after", "rank", "uncharged")

    def __init__(self, now: float) -> None:
        self.rank = log2(_MIN_SECONDS) + now / HALF_LIFE
        self.last_turn = 0.0  # seconds
        self.last_step = _FIRST_STEP
        self.uncharged = 0.0
        self.queued_after = 0

    def charge(self, seconds: float, now: float) -> None:
        half_lives = now / HALF_LIFE
        used = 2.0 ** min(self.rank - half_lives, _MAX_LOG2_SECONDS) + seconds
        self.rank = log2(max(used, _MIN_SECONDS)) + half_lives

    def record_step(self, seconds: float, now: float) -> None:
        """Records the duration of one step of the connection's own task."""
        self.last_step = seconds
        self.charge(seconds, now)


T = TypeVar("T", bound=Account)


class Turns(Generic[T]):
    """The queue of connections that wait for a turn. For each pass, call begin_pass(), then next() until None."""

    __slots__ = ("_pass_ends", "_pass_is_fresh", "_passes", "_waiting")

    def __init__(self) -> None:
        self._waiting: list[T] = []
        self._pass_ends = 0.0
        self._pass_is_fresh = True
        self._passes = 0

    def __len__(self) -> int:
        return len(self._waiting)

    @property
    def new_connections(self) -> int:
        """The number of connections that wait for their first turn."""
        return sum(1 for connection in self._waiting if not connection.last_turn)

    def ask(self, connection: T) -> None:
        """Queues a connection that is not queued yet. Call it only between passes."""
        connection.queued_after = self._passes
        self._waiting.append(connection)

    def begin_pass(self, now: float) -> None:
        waiting = self._waiting
        self._passes += 1
        if len(waiting) > 1:
            waiting.sort(key=_RANK, reverse=True)
            if self._passes % 2:
                oldest = min(waiting, key=_QUEUED_AFTER)
                if self._passes - oldest.queued_after > MAX_PASSES:
                    waiting.remove(oldest)
                    waiting.append(oldest)
        self._pass_ends = now + SLICE
        self._pass_is_fresh = True

    def next(self, now: float) -> T | None:
        """Returns the next connection to serve, or None if the pass is over.

        A connection whose last turn was long waits for the next pass, so that it does not delay this pass's responses.
        """
        waiting = self._waiting
        if not waiting:
            return None
        if self._pass_is_fresh:
            self._pass_is_fresh = False
        elif now >= self._pass_ends or waiting[-1].last_turn > TURN:
            return None
        return waiting.pop()

    def took(self, connection: T, seconds: float, now: float, goes_on: bool = False) -> None:
        """Records a finished turn.

        `goes_on` means that the connection's own task continues the work. This pass is then shortened by the time that
        the task is expected to take.
        """
        if seconds > TURN:
            self._pass_ends = now
        elif goes_on:
            self._pass_ends -= connection.last_step
        connection.last_turn = seconds
        connection.uncharged += seconds
        if connection.uncharged > _MIN_SECONDS:  # Short turns are charged together, because charge() is slow.
            connection.charge(connection.uncharged, now)
            connection.uncharged = 0.0
