"""Orders the records of a dump: each partition by offset, and the partitions merged by timestamp.

The order must never change, because a project resumes an interrupted load by the number of records that it has written.
"""

import marshal
from collections.abc import Iterable, Iterator
from typing import Any

from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.temporary.sorting import Entry, Sorted
from pykbroker.workbench.serde.temporary.spool import Spool

_MAX_INLINE_BYTES = 2048  # larger records are stored once, and only their places are sorted


class OrderedRecords:
    """The records of one topic, in constant memory. Several threads and forked processes may iterate concurrently.

    The constructor and the iterators raise ValueError."""

    def __init__(self, records: Iterable[tuple[int, NewRecord]]) -> None:
        """Takes each record after its offset."""
        self._large = Spool()
        self.partitions = 0
        self._entries = Sorted(self._by_time(Sorted(self._by_offset(records))))

    def __iter__(self) -> Iterator[NewRecord]:
        for _, _, _, partition, timestamp, line, data in self._entries:
            value, key, headers = self._unpacked(data)
            yield NewRecord(value, key, headers, partition, timestamp, line)

    def _unpacked(self, data: bytes | tuple[int, int]) -> Any:
        return marshal.loads(data if isinstance(data, bytes) else self._large.read(*data))

    def _by_offset(self, records: Iterable[tuple[int, NewRecord]]) -> Iterator[Entry]:
        for number, (offset, record) in enumerate(records):
            data: bytes | tuple[int, int]
            data = packed = marshal.dumps((record.value, record.key, list(record.headers or ())))
            if len(packed) > _MAX_INLINE_BYTES:
                data = self._large.size, self._large.size + len(packed)
                self._large.append(packed)
            yield offset, number, record.partition, record.timestamp, record.line, data

    def _by_time(self, entries: Iterable[Entry]) -> Iterator[Entry]:
        """Gives each record the latest timestamp of its partition so far.

        Sorting by that gives the same order as merging the partitions, but needs no buffer for each partition."""
        partitions: dict[int, tuple[int, int, Entry]] = {}
        for number, entry in enumerate(entries):
            offset, _, partition, timestamp, line, data = entry
            rank, latest, previous = partitions.get(partition) or (len(partitions), timestamp or 0, (-1,))
            latest = max(latest, timestamp or 0)
            partitions[partition] = rank, latest, entry
            # Different records with one offset were written by hand, or before the topic was created again.
            if (
                offset == previous[0]
                and timestamp == previous[3]
                and self._unpacked(data) == self._unpacked(previous[5])
            ):
                raise ValueError(
                    f"line {line} repeats the record of line {previous[4]}, as if two dumps overlap: "
                    "remove one of the two, or give it another offset to load both"
                )
            yield latest, rank, number, partition, timestamp, line, data
        self.partitions = max(partitions, default=-1) + 1
