"""Records the order of appends in a LocalCluster, and wakes the waiting operations when something changes."""

from bisect import bisect_right
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from types import CoroutineType
from typing import TYPE_CHECKING, Any, cast

import trio

from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.publisher import Steps
    from pykbroker.broker.node.advanceable_clock import AdvanceableClock
    from pykbroker.broker.replica.partition import Partition
    from pykbroker.broker.replica.replica_manager import ReplicaManager


class Changes:
    """Makes waiting operations check their conditions again. Changes that happen together cause one check."""

    def __init__(self) -> None:
        self._changed = trio.Event()
        self._has_waiters = False

    def happened(self) -> None:
        if self._has_waiters:
            self._has_waiters = False
            self._changed.set()
            self._changed = trio.Event()

    async def until[T](self, find: Callable[[], T | Coroutine[Any, Any, T | None] | None]) -> T:
        """Returns the first result of `find` that is not None. `find` may be a coroutine function."""
        while True:
            self._has_waiters = True
            changed = self._changed
            result = find()
            if isinstance(result, CoroutineType):
                result = await result
            if result is not None:
                return cast("T", result)
            await changed.wait()


class Arrivals:
    """Gives each append a sequence number, across all partitions of all brokers."""

    def __init__(self) -> None:
        self._count = 0
        # By topic id and partition: the end offset after each append, and the sequence number of each append.
        self._ends: dict[tuple[Uuid, int], tuple[list[int], list[int]]] = {}

    def add(self, partition: Partition) -> None:
        end = partition.log.log_end_offset
        ends, numbers = self._of(partition)
        if not ends or ends[-1] < end:
            self._count += 1
            ends.append(end)
            numbers.append(self._count)

    def reserve(self, count: int) -> int:
        """Returns the first of `count` numbers, for appends that count as made now, but are made later."""
        self._count += count
        return self._count - count + 1

    def add_reserved(self, partition: Partition, end: int, number: int) -> None:
        ends, numbers = self._of(partition)
        ends.append(end)
        numbers.append(number)

    def split(self, topic_id: Uuid, partition: int, offset: int, numbers: Sequence[int]) -> None:
        """Gives each record of the append at `offset` its own number, which must be a reserved one."""
        ends, own = self._ends.get((topic_id, partition), ([], []))
        at, end = bisect_right(ends, offset), offset + len(numbers)
        if ends[at : at + 1] == [end]:  # the appends of a separate node are not recorded
            ends[at : at + 1], own[at : at + 1] = range(offset + 1, end + 1), numbers

    def _of(self, partition: Partition) -> tuple[list[int], list[int]]:
        return self._ends.setdefault((partition.topic_id, partition.topic_partition.partition), ([], []))

    def number(self, topic_id: Uuid, partition: int, offset: int) -> int:
        """Returns the number of the append that wrote the record."""
        return next(self.numbers(topic_id, partition, [offset]))

    def numbers(self, topic_id: Uuid, partition: int, offsets: Iterable[int]) -> Iterator[int]:
        """Works like number() for ascending offsets."""
        ends, numbers = self._ends.get((topic_id, partition), ([], []))
        end = number = -1
        for offset in offsets:
            if offset >= end:
                at = bisect_right(ends, offset)
                end, number = (ends[at], numbers[at]) if at < len(ends) else (-1, self._count + 1)
            yield number


class Watcher:
    """A replica.partition.Waiter on every partition of one broker. It follows the metadata to find new partitions."""

    def __init__(
        self, replicas: ReplicaManager, arrivals: Arrivals, changes: Changes, clock: AdvanceableClock
    ) -> None:
        self._replicas = replicas
        self._arrivals = arrivals
        self._changes = changes
        self._clock = clock
        replicas.on_wake.append(self._watch)

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Steps:
        for partition in self._replicas.awake():
            self._watch(partition)
        self._changes.happened()
        return iter(())

    def _watch(self, partition: Partition) -> None:
        partition.waiters.add(self)
        partition.end_waiters.add(self)
        if not self._clock.advanced_seconds and partition.is_leader:
            self._note_end(partition)  # The log may hold records that were written before the kit started.

    def on_append(self, partition: Partition, size: int) -> None:
        self._arrivals.add(partition)
        self._note_end(partition)
        self._changes.happened()

    def _note_end(self, partition: Partition) -> None:
        self._clock.note_append(partition.topic_id, partition.topic_partition.partition, partition.log.log_end_offset)

    def on_high_watermark(self, partition: Partition) -> None:
        self._changes.happened()

    def on_change(self) -> None:
        self._changes.happened()
