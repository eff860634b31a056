"""Passing time."""

from datetime import timedelta

from pykbroker.testing.aio import AsyncFace, awaitable
from pykbroker.testing.api.fault import Fault
from pykbroker.testing.link import Face
from pykbroker.testing.timing import eviction
from pykbroker.testing.timing.advancing import advance_clock


class KafkaClock:
    """KafkaBroker.clock."""

    def __init__(self, owner: Face) -> None:
        self._owner = owner

    def advance(self, /, **time: float) -> None:
        """By what datetime.timedelta takes, as minutes=10. Returns when all that has come due is done."""
        self._owner._call(advance_clock, timedelta(**time).total_seconds())


class AsyncKafkaClock(AsyncFace):
    advance = awaitable(KafkaClock.advance)


class Timing(Face):
    @property
    def clock(self) -> KafkaClock:
        """The time of the brokers."""
        return KafkaClock(self)

    def evict(self, group: str, client_id: str) -> Fault:
        """Removes the client from the group, as after max.poll.interval.ms, and keeps it out until the fault is lifted.
        Raises ValueError if the client is no member."""
        return Fault(self, self._call(eviction.evict, group, client_id))


class AsyncTiming(AsyncFace):
    evict = awaitable(Timing.evict)

    @property
    def clock(self) -> AsyncKafkaClock:
        """The time of the brokers."""
        return AsyncKafkaClock(self._waiting.clock)
