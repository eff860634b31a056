"""Models a log as a list of batches, to check what it must still hold after a crash."""

from collections.abc import Iterable
from typing import NamedTuple

from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.record.reader import iterate_records
from tests.broker.log.cleaner.cleaners import batches, committed

Pair = tuple[bytes | None, bytes | None]
Entry = tuple[int, Pair]


class Written(NamedTuple):
    """A batch. `commits` is True for a commit marker, False for an abort marker, and None for data."""

    base: int
    end: int
    epoch: int
    producer_id: int
    last_sequence: int
    pairs: tuple[Pair, ...]
    commits: bool | None = None

    @property
    def records(self) -> list[Entry]:
        return [(self.base + index, pair) for index, pair in enumerate(self.pairs)]


class Broken(AssertionError):
    """A durability guarantee or an invariant is violated."""


def expect(condition: object, *what: object) -> None:
    if not condition:
        raise Broken(*what)


class LogModel:
    """Records below offset `written` must survive a kill, and those below `durable` must survive a power failure."""

    def __init__(self, tp: TopicPartition, topic_id: Uuid, *, is_compacted: bool) -> None:
        self.tp = tp
        self.topic_id = topic_id
        self.is_compacted = is_compacted
        self.assigned: Uuid
        self.line: list[Written] = []
        # Histories from before a truncation. They may reappear after a crash, because the truncation was not synced.
        self.older: list[list[Written]] = []
        self.written = 0
        self.durable = 0
        self.start = 0
        self.once_deleted = 0
        self.epoch = 0

    @property
    def end(self) -> int:
        return self.line[-1].end if self.line else self.start

    def truncate(self, offset: int) -> None:
        """Truncates the model. Must be called before the log is truncated."""
        self.older.append(list(self.line))
        self.line = [one for one in self.line if one.end <= offset]
        self.written = min(self.written, offset)
        self.durable = min(self.durable, offset)

    def flushed(self, offset: int) -> None:
        if offset > self.durable:
            self.durable = offset
            self.older.clear()

    def check(self, log: UnifiedLog, promised: int) -> None:
        """Checks that the log is a prefix of the model after a crash, and cuts the model to match. Raises Broken."""
        end = log.log_end_offset
        expect(log.log_start_offset <= self.start, self.tp, "starts at", log.log_start_offset, "above", self.start)
        expect(end >= promised, self.tp, "ends at", end, "below the promised", promised)
        line = next((line for line in (self.line, *reversed(self.older)) if self._is(line, log)), None)
        if line is None:
            raise Broken(self.tp, "holds", _plain(_found(log)), "instead of", _plain(self.line), self.older)
        self.line = [one for one in line if one.end <= end]
        self.older.clear()
        self.written = end
        self.durable = min(self.durable, end)
        # Deleted records may reappear without their epochs. As in Kafka, the epoch cache drops them immediately.
        self.once_deleted = max(self.once_deleted, self.start)
        _check_epochs(log, [one for one in self.line if one.base >= self.once_deleted])
        self.start = log.log_start_offset
        _check_producers(log, self.line, self.once_deleted)
        _check_offsets(log)

    def _is(self, line: list[Written], log: UnifiedLog) -> bool:
        start, end = log.log_start_offset, log.log_end_offset
        if end not in {start, 0, *(one.end for one in line)}:
            return False
        line = [one for one in line if one.end <= end]
        found = _from(start, _found(log))
        if not self.is_compacted:
            return found == _from(start, _records(line))
        is_part = _is_subsequence(found, _from(start, _records(line)))
        served = [(record.offset, (record.key, record.value)) for record in committed(log)]
        return is_part and table(_from(start, served)) == table(_from(start, _records(_not_aborted(line))))


def _found(log: UnifiedLog) -> list[Entry]:
    return [
        (record.offset, (record.key, record.value))
        for header, data in batches(log)
        if not header.is_control
        for record in iterate_records(data)
    ]


def _records(line: Iterable[Written]) -> list[Entry]:
    return [record for one in line for record in one.records]


def _from(start: int, found: Iterable[Entry]) -> list[Entry]:
    return [record for record in found if record[0] >= start]


def _not_aborted(line: list[Written]) -> list[Written]:
    """Removes the data of aborted transactions. Open transactions are kept."""
    kept: list[Written] = []
    for one in line:
        if one.commits is False:
            since = max((index for index, other in enumerate(kept) if other.commits is not None), default=-1)
            kept = kept[: since + 1] + [other for other in kept[since + 1 :] if other.producer_id != one.producer_id]
        kept.append(one)
    return kept


def _plain(found: Iterable[object]) -> str:
    return ", ".join(map(str, found))


def _is_subsequence(part: list[Entry], whole: list[Entry]) -> bool:
    rest = iter(whole)
    return all(record in rest for record in part)


def table(found: Iterable[Entry]) -> dict[bytes | None, tuple[int, bytes]]:
    """Returns the latest (offset, value) of each key that is not deleted."""
    result: dict[bytes | None, tuple[int, bytes]] = {}
    for offset, (key, value) in found:
        if value is None:
            result.pop(key, None)
        else:
            result[key] = (offset, value)
    return result


def _check_epochs(log: UnifiedLog, line: list[Written]) -> None:
    there = {header.last_offset for header, _ in batches(log)}
    for one in line:
        if one.end - 1 in there:
            epoch = log.leader_epochs.epoch_for_offset(one.base)
            expect(epoch == one.epoch, log.topic_partition, "offset", one.base, "is of epoch", epoch, "not", one.epoch)


def _check_producers(log: UnifiedLog, line: list[Written], once_deleted: int) -> None:
    """Checks each producer's last sequence, and the first offset of the open transaction."""
    last = {one.producer_id: one for one in line if one.commits is None and one.base >= log.log_start_offset}
    for producer_id, one in last.items():
        entry = log.producer_state.producers.get(producer_id)
        found = entry.last_sequence if entry is not None else None
        expect(found == one.last_sequence, log.topic_partition, "producer", producer_id, "at", found, one)
    open_since: dict[int, int] = {}
    for one in line:
        if one.commits is not None:
            open_since.pop(one.producer_id, None)
        elif one.producer_id == TRANSACTIONAL:
            open_since.setdefault(one.producer_id, one.base)
    entry = log.producer_state.producers.get(TRANSACTIONAL)
    first, expected = entry.first_offset if entry is not None else -1, open_since.get(TRANSACTIONAL, -1)
    if first != expected:
        expect(expected < once_deleted, log.topic_partition, "open at", first, "instead of", expected)


def _check_offsets(log: UnifiedLog) -> None:
    """Checks the offset and index invariants that every log must satisfy."""
    tp = log.topic_partition
    expect(log.log_start_offset <= log.last_stable_offset <= log.high_watermark <= log.log_end_offset, tp, "offsets")
    expect(log.segments[0].base_offset <= log.log_start_offset, tp, "starts before its first segment")
    last = -1
    for segment in log.segments:
        expect(segment.base_offset > last, tp, "segments overlap at", segment.base_offset)
        if segment is not log.active:
            segment.sanity_check()
        position = 0
        for batch in segment.batches(0):
            expect(batch.last_offset > last, tp, "offset", batch.last_offset, "behind", last)
            expect(segment.find(batch.last_offset) == batch, tp, "the index misses", batch)
            last, position = batch.last_offset, batch.position + batch.size
        expect(position == segment.size, tp, segment.base_offset, "ends within a batch at", position)
    expect(last + 1 <= log.log_end_offset, tp, "ends at", last + 1)


IDEMPOTENT = 7
TRANSACTIONAL = 9
