"""Learns from a topic's newest records where its keys are, and which partitioner has put them there. Sans-I/O.

It reads a limited number of records, so it misses a key that only older records have.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from pykbroker.workbench.loading.keys import KeyCheck, prevailing
from pykbroker.workbench.serde.partitioners import Partitioner
from pykbroker.workbench.serde.record import Record


class _Budget(NamedTuple):
    offsets: int
    size: int


_FIRST_OFFSETS: Final = 8  # of each partition; these records show how large the others are
_GROWTH: Final = 32
_SAMPLE: Final = _Budget(5000, 4 << 20)
_SEARCH: Final = _Budget(500_000, 256 << 20)


class TargetKeys:
    """The keys of the topic that a load writes to. Read each of windows(), and give its records to add().

    Set `problem` if the topic cannot be read. With `is_thorough`, the windows reach much further back while the keys
    show no single partitioner, because then only a key's own records show its partition.
    """

    def __init__(
        self, partitions: int, inner_key: Callable[[bytes], bytes] | None = None, *, is_thorough: bool = False
    ) -> None:
        self._partitions, self._inner_key, self._is_thorough = partitions, inner_key, is_thorough
        self._check = KeyCheck(partitions)
        self._size = 0
        self.places: dict[bytes, int] = {}
        self.split: dict[bytes, set[int]] = {}  # the keys that are in several partitions
        self.is_complete = True
        self.problem = ""

    def windows(self, ranges: Mapping[int, tuple[int, int]]) -> Iterator[tuple[dict[int, int], dict[int, int]]]:
        """Yields start and end offsets by partition, the newest first. `ranges` has those of the whole topic."""
        ends = {number: end for number, (start, end) in ranges.items() if start < end}
        depth, offsets = _FIRST_OFFSETS, 0
        while ends and depth > 0:
            self.is_complete = False
            starts = {number: max(ranges[number][0], end - depth) for number, end in ends.items()}
            yield starts, ends
            offsets += sum(ends.values()) - sum(starts.values())
            ends = {number: start for number, start in starts.items() if ranges[number][0] < start}
            budget = _SEARCH if self._is_thorough and not self.shown else _SAMPLE
            room = min(budget.offsets, budget.size * offsets // max(1, self._size)) - offsets
            depth = min(depth * _GROWTH, room // max(1, len(ends)))
        self.is_complete = not ends

    def add(self, records: Iterable[Record]) -> None:
        for record in records:
            key, partition = record.key, record.partition
            self._size += len(key or b"") + len(record.value or b"")
            if key is None:
                continue
            if self._inner_key:
                key = self._inner_key(key)
            if (first := self.places.setdefault(key, partition)) != partition:
                self.split.setdefault(key, {first}).add(partition)
            if key:  # librdkafka does not hash an empty key
                self._check.add(key, partition)

    @property
    def shown(self) -> Partitioner | None:
        """Returns the partitioner that the keys prove."""
        return self._check.shown

    @property
    def matching(self) -> tuple[Partitioner, ...]:
        """Returns the partitioners that no key contradicts."""
        return self._check.matching

    def likeliest(self) -> tuple[Partitioner, ...]:
        """Returns `matching`, or else the partitioner that few keys contradict, or none."""
        return self.matching or prevailing(list(self.places.items()), self._partitions)

    def partition_of(self, key: bytes, proposed: int) -> int:
        """Returns `proposed`, unless the topic has the key only in other partitions."""
        return proposed if proposed in self.split.get(key, ()) else self.places.get(key, proposed)
