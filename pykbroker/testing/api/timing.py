"""The methods of KafkaBroker that make timeouts expire."""

from datetime import timedelta

from pykbroker.testing.aio import AsyncFace, awaitable
from pykbroker.testing.link import Face
from pykbroker.workbench.admin.timing.advancing import advance_clock


class KafkaClock(Face):
    """The brokers' clock, available as KafkaBroker.clock."""

    def __init__(self, owner: Face) -> None:
        self._owner = owner

    def advance(self, /, **time: float) -> None:
        """Advances the brokers' clock, and returns when all work that has become due is done.

        Takes the arguments of datetime.timedelta, such as minutes=10. LogAppendTime and produce() use the advanced
        clock. The records of clients look old afterwards, so message.timestamp.before.max.ms may reject them.
        """
        self._link = self._link_of(self._owner)
        self._call(advance_clock, timedelta(**time).total_seconds())


class AsyncKafkaClock(AsyncFace):
    advance = awaitable(KafkaClock.advance)


class TimeMethods(Face):
    @property
    def clock(self) -> KafkaClock:
        """The brokers' clock, which a test can advance."""
        return KafkaClock(self)


class AsyncTimeMethods(AsyncFace):
    @property
    def clock(self) -> AsyncKafkaClock:
        """The brokers' clock, which a test can advance."""
        return AsyncKafkaClock(self._waiting.clock)
