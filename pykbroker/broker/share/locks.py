"""Acquisition locks, whose expiry releases records that were not acknowledged in time. (AcquisitionLockTimerTask)

Times are in clock.monotonic seconds.
"""

from heapq import heapify, heappop, heappush
from itertools import count
from math import inf

_SLACK = 64


class AcquisitionLock:
    """A lock on the offsets from `first_offset` to `last_offset`."""

    __slots__ = ("_locks", "deadline", "first_offset", "has_expired", "is_cancelled", "last_offset")

    def __init__(self, locks: AcquisitionLocks, first_offset: int, last_offset: int, deadline: float) -> None:
        self._locks = locks
        self.first_offset = first_offset
        self.last_offset = last_offset
        self.deadline = deadline
        self.has_expired = False
        self.is_cancelled = False

    def cancel(self) -> None:
        if not (self.is_cancelled or self.has_expired):
            self.is_cancelled = True
            self._locks.on_cancel()


class AcquisitionLocks:
    """The locks of one share partition, in a heap. A cancelled lock is dropped when it reaches the top."""

    __slots__ = ("_cancelled", "_heap", "_sequence")

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, AcquisitionLock]] = []
        self._sequence = count()
        self._cancelled = 0

    def __len__(self) -> int:
        return sum(not entry[2].is_cancelled for entry in self._heap)

    def add(self, first_offset: int, last_offset: int, deadline: float) -> AcquisitionLock:
        lock = AcquisitionLock(self, first_offset, last_offset, deadline)
        heappush(self._heap, (deadline, next(self._sequence), lock))
        return lock

    def add_part(self, whole: AcquisitionLock, offset: int) -> AcquisitionLock:
        """Returns a lock for one offset of the lock `whole`.

        If `whole` has expired, the new lock counts as expired too, and its expiry is not handled again. Kafka handles
        it again, but releases no records.
        """
        if not whole.has_expired:
            return self.add(offset, offset, whole.deadline)
        part = AcquisitionLock(self, offset, offset, whole.deadline)
        part.has_expired = True
        return part

    def next_deadline(self) -> float:
        """Returns the earliest lock deadline, or infinity if there are no locks."""
        heap = self._heap
        while heap and heap[0][2].is_cancelled:
            heappop(heap)
            self._cancelled -= 1
        return heap[0][0] if heap else inf

    def pop_expired(self, now: float) -> AcquisitionLock | None:
        """Removes and returns a lock that has expired by `now`, if any."""
        if self.next_deadline() > now:
            return None
        lock = heappop(self._heap)[2]
        lock.has_expired = True
        return lock

    def clear(self) -> None:
        self._heap.clear()
        self._cancelled = 0

    def on_cancel(self) -> None:
        self._cancelled += 1
        if self._cancelled > len(self._heap) // 2 + _SLACK:
            self._heap = [entry for entry in self._heap if not entry[2].is_cancelled]
            self._cancelled = 0
            heapify(self._heap)
