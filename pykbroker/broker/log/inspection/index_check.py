"""Checks a segment's offset index and time index against its batches, one batch at a time."""

from pykbroker.broker.log.inspection.batches import FoundBatch
from pykbroker.broker.log.inspection.index_files import IndexContent, OffsetEntry, TimeEntry
from pykbroker.broker.log.inspection.report import Flaw
from pykbroker.errors import KafkaError
from pykbroker.record.reader import iterate_records


class OffsetIndexCheck:
    """Checks that each offset index entry has a batch's last offset and start position.

    Older Kafka versions wrote one entry for several batches: the first batch's position and the last batch's offset.
    Several such entries in an index are accepted. A single one is reported, because it suggests corruption.
    """

    def __init__(self, content: IndexContent[OffsetEntry]) -> None:
        self.flaws = list(content.flaws)
        # If the index file itself is invalid, report only that and skip the per-entry checks.
        self._entries = [] if content.flaws else content.entries
        self._next = 0
        # An entry whose position matched a batch, but whose offset has not been reached yet.
        self._pending: OffsetEntry | None = None
        self._late: list[OffsetEntry] = []

    def take(self, batch: FoundBatch) -> None:
        while self._next < len(self._entries) and self._entries[self._next].batch_position < batch.position:
            self._flaw(self._entries[self._next], "no batch begins there")
            self._next += 1
        if self._next < len(self._entries) and self._entries[self._next].batch_position == batch.position:
            self._settle()
            self._pending = self._entries[self._next]
            self._next += 1
        entry = self._pending
        if entry is not None and batch.last_offset >= entry.offset:
            if batch.last_offset != entry.offset:
                self._flaw(entry, f"the batch at or after that position ends at offset {batch.last_offset}")
            elif batch.position != entry.batch_position:
                self._late.append(entry)
            self._pending = None

    def finish(self, size: int) -> list[Flaw]:
        """Returns all flaws found. `size` is the segment's size in bytes."""
        self._settle()
        for entry in self._entries[self._next :]:
            where = "no batch begins there" if entry.batch_position < size else f"the segment has {size} bytes"
            self._flaw(entry, where)
        if len(self._late) == 1:
            self._flaw(self._late[0], "the batch there ends before that offset")
        return self.flaws

    def _settle(self) -> None:
        if self._pending is not None:
            self._flaw(self._pending, "no batch that begins there ends with that offset")
            self._pending = None

    def _flaw(self, entry: OffsetEntry, message: str) -> None:
        self.flaws.append(Flaw(entry.position, f"offset {entry.offset} at position {entry.batch_position}: {message}"))


class TimeIndexCheck:
    """Checks each time index entry against the batches.

    An entry must have the largest timestamp so far, and the offset of the batch or record with that timestamp.
    """

    def __init__(self, content: IndexContent[TimeEntry]) -> None:
        self.flaws = list(content.flaws)
        self.largest_timestamp = -1
        self._entries = [] if content.flaws else content.entries
        self._is_whole = not content.flaws
        self._next = 0

    def take(self, batch: FoundBatch) -> None:
        while self._next < len(self._entries) and self._entries[self._next].offset <= batch.last_offset:
            self._check(self._entries[self._next], batch)
            self._next += 1
        self.largest_timestamp = max(self.largest_timestamp, batch.max_timestamp)

    def _check(self, entry: TimeEntry, batch: FoundBatch) -> None:
        if entry.timestamp != batch.max_timestamp or entry.timestamp < self.largest_timestamp:
            largest = max(self.largest_timestamp, batch.max_timestamp)
            self._flaw(entry, f"the largest timestamp up to there is {largest}")
        elif entry.offset != batch.last_offset and not _has_record(batch, entry):
            self._flaw(entry, "no record with that timestamp is there")

    def finish(self, *, is_sealed: bool) -> list[Flaw]:
        """Returns all flaws found. If `is_sealed`, the last entry must have the segment's largest timestamp."""
        for entry in self._entries[self._next :]:
            self._flaw(entry, "no batch holds that offset")
        last = self._entries[-1].timestamp if self._entries else -1
        if is_sealed and self._is_whole and last < self.largest_timestamp:
            end = self._entries[-1].position if self._entries else 0
            message = f"the last entry has timestamp {last}, the segment's largest is {self.largest_timestamp}"
            self.flaws.append(Flaw(end, message))
        return self.flaws

    def _flaw(self, entry: TimeEntry, message: str) -> None:
        self.flaws.append(Flaw(entry.position, f"timestamp {entry.timestamp} at offset {entry.offset}: {message}"))


def _has_record(batch: FoundBatch, entry: TimeEntry) -> bool:
    """Returns whether a record in the batch matches the entry. Older Kafka versions indexed records, not batches."""
    try:
        records = iterate_records(batch.data())
        return any(record.offset == entry.offset and record.timestamp == entry.timestamp for record in records)
    except KafkaError:
        return False
