"""Provides clocks that follow the machine's time, and that a test can advance."""

from bisect import bisect_right
from typing import TYPE_CHECKING, Final, NamedTuple

import trio

from pykbroker.broker.node.machine_time import Machine
from pykbroker.clock import Advancement, SystemClock
from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.broker.node.loop_clock import LoopClock

MACHINE: Final = Machine()


class _Append(NamedTuple):
    end_offset: int
    advanced_ms: int
    wall_ms: int


class AdvanceableClock(trio.abc.Clock):
    """The clock of a test kit's brokers and of their event loop.

    Clients stamp their records with the machine's time, which does not advance. To compute a record's age, the clock
    therefore remembers how far it had been advanced at each append.
    """

    def __init__(self) -> None:
        MACHINE.synchronize()
        self.advanced_seconds = 0.0
        self._appends: dict[tuple[Uuid, int], list[_Append]] = {}

    def monotonic(self) -> float:
        return MACHINE.monotonic() + self.advanced_seconds

    def wall_ms(self) -> int:
        return MACHINE.time_ns() // 1_000_000 + round(self.advanced_seconds * 1000)

    def advance(self, seconds: float) -> None:
        self.advanced_seconds += seconds

    @property
    def advancement(self) -> Advancement | None:
        return self if self.advanced_seconds else None

    # Computing the age of records

    def note_append(self, topic_id: Uuid, partition: int, end_offset: int) -> None:
        appends = self._appends.setdefault((topic_id, partition), [])
        # Before the clock is first advanced, keep only the latest append. Afterwards, forget only the appends whose
        # offsets a log truncation has removed.
        while appends and (not self.advanced_seconds or appends[-1].end_offset >= end_offset):
            appends.pop()
        appends.append(_Append(end_offset, round(self.advanced_seconds * 1000), self.wall_ms()))

    def dated(self, topic_id: Uuid, partition: int, offset: int, timestamp: int) -> int:
        appends = self._appends.get((topic_id, partition), [])
        at = bisect_right(appends, offset, key=lambda append: append.end_offset)
        if at == len(appends):
            return timestamp
        # Cap the result at the time of the append, because a timestamp that the broker assigned is already advanced.
        return max(timestamp, min(timestamp + appends[at].advanced_ms, appends[at].wall_ms))

    # The methods that trio.abc.Clock requires

    def start_clock(self) -> None:
        return

    def current_time(self) -> float:
        return self.monotonic()

    def deadline_to_sleep_time(self, deadline: float) -> float:
        return deadline - self.monotonic()


class ProcessClock(AdvanceableClock):
    """Advances SystemClock and the event loop's clock. Used for a broker that was not started by the test kit."""

    def __init__(self, loop: LoopClock) -> None:
        super().__init__()
        self._loop = loop

    def monotonic(self) -> float:
        return SystemClock.monotonic()

    def advance(self, seconds: float) -> None:
        super().advance(seconds)
        self._loop.expect_jump(seconds)
        SystemClock.follow(self)
