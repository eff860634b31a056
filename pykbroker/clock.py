"""Defines the clocks that are passed to the broker: monotonic seconds for deadlines, wall time for timestamps."""

import time
from collections import deque
from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING, ClassVar, Final, Protocol

if TYPE_CHECKING:
    from pykbroker.ids import Uuid

_MIN_PAUSE_SECONDS: Final = 2.0
_MAX_PAUSES: Final = 100


class Advancement(Protocol):
    """Describes how far a test has advanced the broker's clock beyond the clients' clocks."""

    @property
    def advanced_seconds(self) -> float: ...

    def dated(self, topic_id: Uuid, partition: int, offset: int, timestamp: int) -> int:
        """Returns the timestamp that a record would have if its producer's clock had been advanced too."""


class Clock(Protocol):
    @property
    def advancement(self) -> Advancement | None:
        """How far a test has advanced the clock, or None if it has not."""

    def monotonic(self) -> float:
        """Returns the seconds since an arbitrary moment. The value never decreases."""

    def wall_ms(self) -> int:
        """Returns a Kafka timestamp: milliseconds since 1970-01-01 UTC."""


class SystemClock:
    """The clock of this process. All instances share one state.

    Monotonic time stands still while the process is suspended, as it does on most systems while the machine sleeps.
    Sessions therefore do not expire while the broker cannot receive heartbeats.
    """

    # Each request reads the time several times. Using time.monotonic directly, without a method, saves a Python call.
    monotonic: ClassVar[Callable[[], float]] = staticmethod(time.monotonic)
    left_out: ClassVar[float] = 0.0
    advancement: ClassVar[Advancement | None] = None

    def wall_ms(self) -> int:
        if self.advancement is None:
            return time.time_ns() // 1_000_000
        return time.time_ns() // 1_000_000 + round(self.advancement.advanced_seconds * 1000)

    @classmethod
    def leave_out(cls, seconds: float) -> None:
        """Sets monotonic time back by `seconds`, the time for which the process was suspended."""
        cls.left_out += seconds
        cls.follow(cls.advancement)

    @classmethod
    def follow(cls, advancement: Advancement | None) -> None:
        """Makes this clock run ahead of the machine's clock, by as much as a test has advanced it (`advancement`)."""
        cls.advancement = advancement
        ahead = (0.0 if advancement is None else advancement.advanced_seconds) - cls.left_out
        cls.monotonic = staticmethod(lambda: time.monotonic() + ahead)


def clients_wall_ms(clock: Clock) -> int:
    """Returns the wall time as the clients see it, without any advance by a test."""
    advancement = clock.advancement
    return clock.wall_ms() - (0 if advancement is None else round(advancement.advanced_seconds * 1000))


def age_ms(timestamp: int, now_ms: int) -> float:
    """Returns the age of a timestamp. A future timestamp means that the clock was set back, so its age is infinite."""
    return now_ms - timestamp if now_ms >= timestamp else inf


class WallTimes:
    """Converts past monotonic times into wall times. In a pause, such as a sleep, only the wall clock advances."""

    def __init__(self, monotonic: float, wall_ms: int) -> None:
        self._seen_at, self._shift = monotonic, wall_ms / 1000 - monotonic
        self._pauses: deque[tuple[float, float]] = deque(maxlen=_MAX_PAUSES)  # the monotonic time, and the seconds

    def observe(self, monotonic: float, wall_ms: int) -> None:
        shift = wall_ms / 1000 - monotonic
        if shift - self._shift >= _MIN_PAUSE_SECONDS:
            # The middle keeps the events that caused the two readings on their own sides of the pause.
            self._pauses.append(((self._seen_at + monotonic) / 2, shift - self._shift))
        self._seen_at, self._shift = monotonic, shift

    def of(self, monotonic: float) -> float:
        """Returns the seconds since 1970."""
        return monotonic + self._shift - sum(seconds for at, seconds in self._pauses if monotonic < at)


class ManualClock:
    """A clock that moves only when a test advances it."""

    advancement = None

    def __init__(self, monotonic: float = 1000.0, wall_ms: int = 1_700_000_000_000) -> None:
        self._monotonic = monotonic
        self._wall_ms = wall_ms

    def monotonic(self) -> float:
        return self._monotonic

    def wall_ms(self) -> int:
        return self._wall_ms

    def advance(self, seconds: float) -> None:
        self._monotonic += seconds
        self._wall_ms += round(seconds * 1000)

    def set_wall(self, wall_ms: int) -> None:
        """Sets only the wall time, as an administrator or a time server does."""
        self._wall_ms = wall_ms
