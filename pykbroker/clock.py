"""Time, passed in: monotonic seconds for deadlines, wall milliseconds for timestamps."""

import time
from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING, ClassVar, Protocol

if TYPE_CHECKING:
    from pykbroker.ids import Uuid


class Advancement(Protocol):
    """How a clock that a test has wound on differs from the clocks of the clients."""

    advanced_seconds: float

    def dated(self, topic_id: "Uuid", partition: int, offset: int, timestamp: int) -> int:
        """The timestamp of a record as the wound clock would have given it."""


class Clock(Protocol):
    @property
    def advancement(self) -> Advancement | None:
        """None until a test winds the clock on."""

    def monotonic(self) -> float:
        """Seconds since an arbitrary moment; never goes back."""

    def wall_ms(self) -> int:
        """Milliseconds since 1970-01-01 UTC, what Kafka calls a timestamp."""


class SystemClock:
    """The time of this process, one for all instances.

    While the process is stopped its monotonic time stands still, as it does on most systems while the machine sleeps:
    nobody loses a session for a time in which nobody could be heard.
    """

    # Without a frame of our own: it is asked several times per request.
    monotonic: ClassVar[Callable[[], float]] = staticmethod(time.monotonic)
    left_out: ClassVar[float] = 0.0
    advancement: ClassVar[Advancement | None] = None

    def wall_ms(self) -> int:
        if self.advancement is None:
            return time.time_ns() // 1_000_000
        return time.time_ns() // 1_000_000 + round(self.advancement.advanced_seconds * 1000)

    @classmethod
    def leave_out(cls, seconds: float) -> None:
        """Monotonic time goes back by so much: by what has passed since the process was stopped."""
        cls.left_out += seconds
        cls.follow(cls.advancement)

    @classmethod
    def follow(cls, advancement: Advancement | None) -> None:
        """Runs as far ahead of the machine as `advancement` says now."""
        cls.advancement = advancement
        ahead = (0.0 if advancement is None else advancement.advanced_seconds) - cls.left_out
        cls.monotonic = staticmethod(lambda: time.monotonic() + ahead)


def clients_wall_ms(clock: Clock) -> int:
    """The time by the clocks of the clients, which no test can wind."""
    advancement = clock.advancement
    return clock.wall_ms() - (0 if advancement is None else round(advancement.advanced_seconds * 1000))


def age_ms(timestamp: int, now_ms: int) -> float:
    """What has passed since a timestamp; infinity for one of the future: the clock was set back, and nobody knows."""
    return now_ms - timestamp if now_ms >= timestamp else inf


class ManualClock:
    """A clock that a test moves by hand."""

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
        """As a person does, or a time server."""
        self._wall_ms = wall_ms
