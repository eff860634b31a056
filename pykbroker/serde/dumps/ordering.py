"""Orders the records of a dump: each partition by offset, and the partitions merged by timestamp.

The order must never change, because a project resumes an interrupted load by the number of records that it has written.
"""

import marshal
from collections import Counter
from collections.abc import Iterable, Iterator

from pykbroker.serde.dumps.envelopes import Envelope
from pykbroker.serde.dumps.spool import Entry, Sorted, Spool
from pykbroker.serde.record import NewRecord

_MAX_INLINE_BYTES = 2048  # larger records are stored once, and only their places are sorted
_REPEATED = "an offset occurs again in its partition, and is loaded again"


class OrderedRecords:
    """The records of one topic, in constant memory. Several threads and forked processes may iterate concurrently.

    The constructor and the iterators raise ValueError."""

    def __init__(self, envelopes: Iterable[Envelope]) -> None:
        self._large = Spool()
        self._counts: Counter[str] = Counter()
        self._first: dict[str, tuple[tuple[int, ...], int]] = {}  # for each doubt, its place in the report and its line
        self.partitions = 0
        self._entries = Sorted(self._by_time(Sorted(self._by_offset(envelopes))))

    def __iter__(self) -> Iterator[NewRecord]:
        for _, _, _, partition, timestamp, line, data in self._entries:
            value, key, headers = marshal.loads(data if isinstance(data, bytes) else self._large.read(*data))
            yield NewRecord(value, key, headers, partition, timestamp, line)

    def doubts(self) -> list[tuple[str, int, int]]:
        """Returns each reason why records may differ from the originals, their number, and the line of one."""
        names = sorted(self._first, key=self._first.__getitem__)
        return [(doubt, self._counts[doubt], self._first[doubt][1]) for doubt in names]

    def _by_offset(self, envelopes: Iterable[Envelope]) -> Iterator[Entry]:
        for number, (offset, record, doubts) in enumerate(envelopes):
            data: bytes | tuple[int, int]
            data = packed = marshal.dumps((record.value, record.key, list(record.headers or ())))
            if len(packed) > _MAX_INLINE_BYTES:
                data = self._large.size, self._large.size + len(packed)
                self._large.append(packed)
            yield offset, number, record.partition, record.timestamp, record.line, doubts, data

    def _by_time(self, entries: Iterable[Entry]) -> Iterator[Entry]:
        """Gives each record the latest timestamp of its partition so far.

        Sorting by that gives the same order as merging the partitions, but needs no buffer for each partition."""
        partitions: dict[int, tuple[int, int, int]] = {}
        for number, (offset, _, partition, timestamp, line, doubts, data) in enumerate(entries):
            rank, latest, previous = partitions.get(partition) or (len(partitions), timestamp or 0, -1)
            latest = max(latest, timestamp or 0)
            partitions[partition] = rank, latest, offset
            for index, doubt in enumerate(doubts):
                self._note(doubt, (rank, 0, number, index), line)
            if offset == previous:
                self._note(_REPEATED, (rank, 1, number), line)
            yield latest, rank, number, partition, timestamp, line, data
        self.partitions = max(partitions, default=-1) + 1

    def _note(self, doubt: str, place: tuple[int, ...], line: int) -> None:
        self._counts[doubt] += 1
        if doubt not in self._first or place < self._first[doubt][0]:
            self._first[doubt] = place, line
