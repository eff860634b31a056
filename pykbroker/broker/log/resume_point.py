"""Lets recovery skip the flushed part of a segment. Kafka scans the whole segment that has the recovery point.

Recovery resumes at a producer snapshot at or below the recovery point. That is safe because of two rules. The buffered
index entries are written before a snapshot is taken, so the flush that covers the snapshot's offset syncs them. And
the deletion of a snapshot is synced before its offset is flushed again.
"""

from itertools import takewhile
from typing import NamedTuple

from pykbroker.broker.log.index.sparse_index import CorruptIndex
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.log.records.batch_headers import BatchAt
from pykbroker.broker.log.segment import FIND_CHUNK, LogSegment
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.errors import KafkaError

MIN_SEGMENT_BYTES = 1 << 20  # scanning a smaller segment costs less than a periodic snapshot


class ResumePoint(NamedTuple):
    """The batch boundary at `offset` and the byte `position`. The last indexed batch before it is at `indexed_at`."""

    offset: int
    position: int
    indexed_at: int


def is_due(log: UnifiedLog) -> bool:
    """Returns whether a flush has ended inside the active segment since the last snapshot."""
    last = max(log.producer_state.last_snapshot_offset, log.active.base_offset)
    return log.flushed_to > last and log.active.size >= MIN_SEGMENT_BYTES


def mark(log: UnifiedLog) -> None:
    """Makes the log's end a resume point, from the next flush on. Raises OSError."""
    # Keep the previous point, because the checkpoint file does not cover the new one yet.
    log.producer_state.remove_stray_snapshots({segment.base_offset for segment in log.segments}, log.recovery_point)
    log.active.write_indexes()
    log.producer_state.take_snapshot()


def find(segment: LogSegment, offset: int, epochs: LeaderEpochFileCache) -> ResumePoint | None:
    """Returns the point at `offset` if the indexes and epochs match the log there. Changes no file. Raises OSError."""
    if segment.offset_index.may_be_preallocated():
        return None  # loading megabytes of zeros can cost more than the scan
    relative = offset - segment.base_offset
    entry, largest = segment.offset_index.floor(relative - 1, 0), segment.time_index.floor(relative - 1, 1)
    if entry is None or largest is None or entry[1] <= 0:
        return None
    batches = takewhile(lambda batch: batch.last_offset < offset, segment.valid_batches(entry[1]))
    first = next(batches, None)
    if first is None or first.last_offset != segment.base_offset + entry[0]:
        return None
    last = max(batches, key=lambda batch: batch.position, default=first)
    if last.last_offset + 1 != offset or not _has_epoch(epochs, last) or not _is_readable(segment, *largest):
        return None
    return ResumePoint(offset, last.position + last.size, entry[1])


def _has_epoch(epochs: LeaderEpochFileCache, batch: BatchAt) -> bool:
    if batch.header is None or epochs.latest_epoch() is None:
        return False
    # The cache has no epoch for a deleted record.
    return epochs.epoch_for_offset(batch.last_offset) in (None, batch.header.partition_leader_epoch)


def _is_readable(segment: LogSegment, timestamp: int, relative_offset: int) -> bool:
    """Checks what later reads rely on: the aborted transactions, the largest timestamp and the first batch."""
    offset = segment.base_offset + relative_offset
    try:
        _ = segment.transaction_index.entries
        batch = segment.find(offset)
    except (CorruptIndex, KafkaError):
        return False
    return batch is not None and batch.is_at(timestamp, offset) and next(segment.valid_batches(), None) is not None


def rewind_indexes(segment: LogSegment, point: ResumePoint) -> None:
    """Makes the segment's indexes describe exactly the batches before `point`. Raises OSError."""
    relative = point.offset - segment.base_offset
    segment.transaction_index.truncate_to(point.offset)
    segment.time_index.truncate_entries(segment.time_index.count_up_to(relative - 1, 1))
    segment.offset_index.truncate_to(point.offset)
    segment.max_timestamp, segment.offset_of_max_timestamp = segment.time_index.last_entry()
    segment.bytes_since_last_index_entry = 0
    batches = segment.batches(point.indexed_at, chunk_size=FIND_CHUNK)
    position = point.indexed_at
    while position < point.position:
        segment.index_batch(batch := next(batches))
        position += batch.size
