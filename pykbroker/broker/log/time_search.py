"""Finds offsets by timestamp in a log's segments. (UnifiedLog.searchOffsetInLocalLog, searchForTimestamp)"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pykbroker.broker.log.records.batch_headers import BatchAt
from pykbroker.broker.log.segment import LogSegment
from pykbroker.isolation.kit import get_logger
from pykbroker.record.reader import MAX_RECORD_BYTES, iterate_records

logger = get_logger(__name__)


class TimestampOffset(NamedTuple):
    timestamp: int
    offset: int
    leader_epoch: int  # -1 when unknown


def first_at_or_after(
    segments: Iterable[LogSegment], timestamp: int, start_offset: int, max_record_bytes: int = MAX_RECORD_BYTES
) -> TimestampOffset | None:
    """Returns the first record at or after `start_offset` with a timestamp of at least `timestamp` (milliseconds).

    Raises InvalidRecord if a compressed record that it reads exceeds `max_record_bytes` bytes.

    Kafka 4.3.1 differs: it searches only the first segment with such a timestamp. If DeleteRecords moved the log start
    past that segment, Kafka returns -1 until retention removes the segment. (compat_tests/disk/test_log_start.py)
    """
    for segment in segments:
        if segment.largest_timestamp() < timestamp:
            continue
        record = _first_record(segment, timestamp, start_offset, max_record_bytes)
        if record is not None:
            return record
    return None


def largest(segments: Iterable[LogSegment], max_record_bytes: int = MAX_RECORD_BYTES) -> TimestampOffset | None:
    """Returns the first record with the largest timestamp, or None if no record has a timestamp (KIP-734).

    Raises InvalidRecord if a compressed record that it reads exceeds `max_record_bytes` bytes.
    """
    best: LogSegment | None = None
    for segment in segments:
        if best is None or segment.largest_timestamp() > best.largest_timestamp():
            best = segment
    if best is None or best.largest_timestamp() < 0:
        return None
    return _first_record(best, best.largest_timestamp(), best.base_offset, max_record_bytes)


def batches_for_timestamp(segment: LogSegment, timestamp: int, start_offset: int) -> Iterator[BatchAt]:
    """Yields the batches that may contain the first record at or after both `timestamp` and `start_offset`."""
    offset = max(_offset_before(segment, timestamp), start_offset)
    for batch in segment.batches_from(offset):
        if batch.max_timestamp >= timestamp and batch.last_offset >= start_offset:
            yield batch


def _offset_before(segment: LogSegment, timestamp: int) -> int:
    """Returns the offset at which a search for `timestamp` starts.

    Time index entries that do not match the log are skipped.
    """
    for entry_timestamp, offset in segment.time_index.entries_down_from(timestamp):
        batch = segment.find(offset)
        if batch is not None and batch.is_at(entry_timestamp, offset):
            return offset
        logger.warning(
            "Time index %s has a wrong entry for timestamp %d: scanning the segment instead",
            segment.time_index.path,
            entry_timestamp,
        )
    return segment.base_offset


def _first_record(
    segment: LogSegment, timestamp: int, start_offset: int, max_record_bytes: int
) -> TimestampOffset | None:
    for batch in batches_for_timestamp(segment, timestamp, start_offset):
        for record in iterate_records(segment.read(batch.position, batch.size), largest=max_record_bytes):
            if record.timestamp >= timestamp and record.offset >= start_offset:
                epoch = batch.header.partition_leader_epoch if batch.header is not None else -1
                return TimestampOffset(record.timestamp, record.offset, epoch)
    return None
