"""Orders the records of keys that a file has in several partitions, before they go to one partition.

A file lists each partition in order, but says nothing about the order between partitions, so the timestamps decide.
"""

from collections.abc import Iterable, Iterator
from itertools import groupby
from operator import itemgetter

from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.temporary.sorting import Entry, Sorted
from pykbroker.workbench.serde.temporary.spool import Spool


class KeyOrder:
    """The records, of which only those of the keys in `split` have changed places. Raises ValueError.

    The constructor reads all records, and keeps only those keys in memory. `records` is iterated repeatedly.
    """

    def __init__(self, records: Iterable[NewRecord]) -> None:
        self._source = records
        self.split: set[bytes] = set()
        keyed = (record for record in records if record.key is not None)
        keys = Sorted((hash(key), -1 if number is None else number, key) for _, key, _, number, _, _ in keyed)
        for _, same_hash in groupby(keys, itemgetter(0)):
            places: dict[bytes, int] = {}
            for _, partition, key in same_hash:
                if places.setdefault(key, partition) != partition:
                    self.split.add(key)

    def __iter__(self) -> Iterator[NewRecord]:
        if not self.split:
            return iter(self._source)
        spool = Spool()
        merged = (NewRecord._make(spool.load(*place)) for *_, place in Sorted(self._entries(spool)))
        return (next(merged) if record.key in self.split else record for record in self._source)

    def _entries(self, spool: Spool) -> Iterator[Entry]:
        """Gives each record the latest timestamp of its key in its partition so far, which keeps their order."""
        latest: dict[tuple[bytes | None, int | None], int] = {}
        for record in self._source:
            if record.key in self.split:
                run = record.key, record.partition
                latest[run] = max(latest.get(run, 0), record.timestamp or 0)
                yield latest[run], spool.store(tuple(record))
