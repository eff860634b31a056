"""Fair scheduling of connections: the one that used the least time recently is served next. Sans-I/O.

A turn serves one connection, and a pass is a series of turns. A turn ends when TURN seconds are over and the current
request is done, and a pass when SLICE seconds are over. A connection that needs its whole turn gets a pass of its own.
After a pass, the responses are sent and other tasks run. The client with the least usage therefore waits for at most
two passes and their last requests. Kafka uses threads and leaves scheduling to the OS.

The wait of every other connection is bounded too, because up to every second pass begins with an overdue connection.
A connection is overdue in two cases:
- It has waited for MAX_PASSES passes. This bound counts passes, so it also applies on a slow machine, where one
  descheduled turn can look like heavy usage.
- Much lighter connections have gone first for as long as its own last turn took. Otherwise a stream of new or idle
  clients would leave almost no time to a connection that many threads share. Its turn then lasts as long as they
  have gone first, up to MAX_TURN, because one round of an overloaded event loop takes much longer than TURN.
"""

from math import inf, log2
from operator import attrgetter
from typing import Final

# The time slices of a pass and of a turn, in seconds. A pass has about 50 µs of overhead, and a client waits for at
# most two passes.
SLICE: Final = 0.003
TURN: Final = 0.001
MAX_TURN: Final = 0.01
MAX_PASSES: Final = 50  # a connection is overdue after it has waited for this many passes
HALF_LIFE: Final = 0.5  # half-life, in seconds, of a connection's recorded usage
# Each connection is assumed to have used at least this many seconds, so that new connections do not overtake those that
# have waited for a long time.
_MIN_SECONDS: Final = 0.0005
_FIRST_STEP: Final = 0.0002  # initial estimate, in seconds, for one step of a connection's task
# The upper limit for log2 of a connection's usage in seconds. It is reached only if the clock is set back.
_MAX_LOG2_SECONDS: Final = 8.0
_MUCH_LIGHTER: Final = 2.0  # a difference of ranks, which means a quarter of the usage
_RANK, _QUEUED_AFTER = attrgetter("rank"), attrgetter("queued_after")


class Account:
    """The event loop time that one connection has used, with exponential decay.

    `last_turn` and `last_step` are the durations of its latest turn and of the latest step of its task. `rank` is
    log2(usage) + now / HALF_LIFE. That sum stays constant as the usage decays, so the queue never needs reordering.
    `uncharged` is the time of the latest short turns, which is not part of `rank` yet. `queued_after` is the number of
    the last pass before the connection was queued. `is_cut_off` means that its last turn ended with requests left.
    `allowance` is the length of its next turn.
    """

    __slots__ = ("allowance", "is_cut_off", "last_step", "last_turn", "queued_after", "rank", "uncharged")

    def __init__(self, now: float) -> None:
        self.rank = log2(_MIN_SECONDS) + now / HALF_LIFE
        self.last_turn = 0.0  # seconds
        self.last_step = _FIRST_STEP
        self.uncharged = 0.0
        self.queued_after = 0
        self.is_cut_off = False
        self.allowance = TURN

    def charge(self, seconds: float, now: float) -> None:
        half_lives = now / HALF_LIFE
        used = 2.0 ** min(self.rank - half_lives, _MAX_LOG2_SECONDS) + seconds
        self.rank = log2(max(used, _MIN_SECONDS)) + half_lives

    def record_step(self, seconds: float, now: float) -> None:
        """Records the duration of one step of the connection's own task."""
        self.last_step = seconds
        self.charge(seconds, now)


class Turns[T: Account]:
    """The queue of connections that wait for a turn. For each pass, call begin_pass(), then next() until None."""

    __slots__ = ("_began_with_overdue", "_overtaking_since", "_pass_ends", "_pass_is_fresh", "_passes", "_waiting")

    def __init__(self) -> None:
        self._waiting: list[T] = []
        self._pass_ends = 0.0
        self._pass_is_fresh = True
        self._passes = 0
        self._began_with_overdue = False
        self._overtaking_since = inf  # since when each pass has begun with a much lighter connection

    def __len__(self) -> int:
        return len(self._waiting)

    @property
    def new_connections(self) -> int:
        """The number of connections that wait for their first turn."""
        return sum(1 for connection in self._waiting if not connection.last_turn)

    def ask(self, connection: T, is_cut_off: bool = False) -> None:
        """Queues a connection that is not queued yet. Call it only between passes."""
        connection.queued_after = self._passes
        connection.is_cut_off = is_cut_off
        self._waiting.append(connection)

    def begin_pass(self, now: float) -> None:
        self._passes += 1
        if len(self._waiting) > 1:
            self._put_in_order(now)
        else:
            self._overtaking_since = inf
        self._pass_ends = now + SLICE
        self._pass_is_fresh = True

    def _put_in_order(self, now: float) -> None:
        """Sorts the queue, so that the last connection is served first."""
        waiting = self._waiting
        waiting.sort(key=_RANK, reverse=True)
        overdue = None if self._began_with_overdue else self._overdue(now)
        self._began_with_overdue = overdue is not None
        if overdue is not None:
            waiting.remove(overdue)
            waiting.append(overdue)
            overdue.allowance = min(max(now - self._overtaking_since, TURN), MAX_TURN)
            self._overtaking_since = inf
        elif waiting[-1].last_turn <= TURN and waiting[-1].rank + _MUCH_LIGHTER < waiting[0].rank:
            self._overtaking_since = min(self._overtaking_since, now)
        else:
            self._overtaking_since = inf

    def _overdue(self, now: float) -> T | None:
        oldest = min(self._waiting, key=_QUEUED_AFTER)
        waited = self._passes - oldest.queued_after
        if waited > MAX_PASSES:
            return oldest
        if waited == 1 or now < self._overtaking_since:
            return None
        # A pipeline goes before an older single request, because it needs many turns.
        overtaken = min((queued for queued in self._waiting if queued.is_cut_off), key=_QUEUED_AFTER, default=oldest)
        return overtaken if now - self._overtaking_since >= overtaken.last_turn else None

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
        connection.allowance = TURN
        connection.uncharged += seconds
        if connection.uncharged > _MIN_SECONDS:  # Short turns are charged together, because charge() is slow.
            connection.charge(connection.uncharged, now)
            connection.uncharged = 0.0
