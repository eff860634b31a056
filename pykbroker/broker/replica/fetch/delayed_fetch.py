"""Delays a fetch until enough bytes are available or a partition changes. (DelayedFetch)

A waiting fetch counts the appended bytes instead of reading the log again. The exception is a consumer's fetch on a
replicated partition, which reads again whenever the high watermark moves.
"""

from collections.abc import Callable, Iterable
from typing import Protocol

from pykbroker.broker.replica.partition import Partition

_ANY_SIZE = 0x7FFFFFFF


class IdlePartitions(Protocol):
    """The partitions that a fetch skips (replica/fetch/idle)."""

    def watch(self, delayed: DelayedFetch) -> None: ...
    def unwatch(self, delayed: DelayedFetch) -> None: ...


class Awaited:
    """A partition that a fetch waits for, from `offset` on. `room` is how many more bytes it may contribute."""

    __slots__ = ("has_hidden", "last_stable_offset", "offset", "partition", "room")

    def __init__(self, partition: Partition, offset: int, room: int) -> None:
        log = partition.log
        self.partition = partition
        self.offset = offset
        self.room = room
        self.last_stable_offset = log.last_stable_offset
        # Whether there are bytes that a read_committed reader does not see yet.
        self.has_hidden = log.last_stable_offset != log.high_watermark


class DelayedFetch:
    """Watches all partitions of a fetch and calls `wake` once. Call disarm() when the fetch stops waiting.

    It may wake too early but never too late, so the caller must read again.
    """

    __slots__ = ("_awaited", "_idle", "_is_read_committed", "_missing", "_reads_to_end", "_wake", "has_bytes")

    def __init__(
        self,
        awaited: Iterable[Awaited],
        missing: int,
        is_read_committed: bool,
        wake: Callable[[], object],
        *,
        reads_to_end: bool = False,
    ) -> None:
        """`missing` is the number of bytes still needed.

        If `reads_to_end`, bytes above the high watermark count too.
        """
        self._awaited = {awaited_partition.partition: awaited_partition for awaited_partition in awaited}
        self._missing = missing
        self._is_read_committed = is_read_committed
        self._wake = wake
        self._reads_to_end = reads_to_end
        self.has_bytes = False  # whether readable bytes were appended during the wait
        self._idle: IdlePartitions | None = None

    def arm(self, idle: IdlePartitions | None = None) -> None:
        """Starts to watch the awaited partitions, and those that `idle` skips."""
        for partition in self._awaited:
            self._listen(partition)
        if idle is not None:
            self._idle = idle
            idle.watch(self)

    def _listen(self, partition: Partition) -> None:
        if self._reads_to_end and partition.in_sync is not None:
            partition.end_waiters.add(self)
        else:
            partition.waiters.add(self)

    def add(self, partition: Partition, offset: int) -> None:
        """Starts to watch an idle partition that is about to change."""
        if partition not in self._awaited:
            self._awaited[partition] = Awaited(partition, offset, _ANY_SIZE)
            self._listen(partition)

    def covers(self, awaited: Iterable[Awaited]) -> bool:
        return all(item.partition in self._awaited for item in awaited)

    def disarm(self) -> None:
        if self._idle is not None:
            self._idle.unwatch(self)
            self._idle = None
        for partition in self._awaited:
            partition.waiters.discard(self)
            partition.end_waiters.discard(self)

    def on_append(self, partition: Partition, size: int) -> None:
        awaited_partition = self._awaited[partition]
        log = partition.log
        if self._is_read_committed:
            if log.last_stable_offset == awaited_partition.last_stable_offset:
                awaited_partition.has_hidden = True
                return
            awaited_partition.last_stable_offset = log.last_stable_offset
        if (
            self._is_read_committed and awaited_partition.has_hidden
        ) or awaited_partition.offset < log.active.base_offset:
            # Either a transaction ended, which reveals more bytes than were appended, or the log rolled. A fetch never
            # reads across segments, so after a roll there is no point in waiting.
            self.on_change()
            return
        counted = min(size, awaited_partition.room)
        awaited_partition.room -= counted
        self._missing -= counted
        self.has_bytes = True
        if self._missing <= 0:
            self.on_change()

    def on_high_watermark(self, partition: Partition) -> None:
        awaited_partition = self._awaited[partition]
        if not self._is_read_committed or partition.log.last_stable_offset != awaited_partition.last_stable_offset:
            self.on_change()

    def on_change(self) -> None:
        self.disarm()
        self._wake()
