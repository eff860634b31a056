"""Selects the segments to delete by time, size and log start offset. (UnifiedLog.deleteOldSegments)"""

from collections.abc import Iterable
from itertools import takewhile
from typing import NamedTuple, Protocol

from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.segment import LogSegment
from pykbroker.events.topics import ArrivedExpired
from pykbroker.ids import TopicPartition

_MAX_ORDINARY_DELAY_MS = 60_000  # a producer's batching and retries may exceed a tiny retention.ms


class RetainedLog(Protocol):
    """The part of UnifiedLog that retention reads."""

    topic_partition: TopicPartition
    config: LogConfig
    segments: list[LogSegment]
    active: LogSegment
    log_end_offset: int

    @property
    def size(self) -> int: ...

    def last_offset_of(self, segment: LogSegment) -> int: ...

    def dated(self, offset: int, timestamp: int) -> int: ...


class Removed(NamedTuple):
    """The offsets [first, end) that retention deleted. `limit` is the value of retention.bytes or retention.ms."""

    first: int
    end: int
    is_by_size: bool
    limit: int


def removed_range(log: RetainedLog, earlier: Removed | None, first: int, end: int) -> Removed:
    """Returns the range [first, end) that retention deleted, merged with `earlier` if they are adjacent."""
    if earlier is not None and earlier.end == first:
        first = earlier.first
    is_by_size = 0 <= log.config.retention_bytes <= log.size
    return Removed(first, end, is_by_size, log.config.retention_bytes if is_by_size else log.config.retention_ms)


def deletable_segments(log: RetainedLog, log_start_offset: int, high_watermark: int, now_ms: int) -> list[LogSegment]:
    """Returns the oldest segments that can be deleted now. Only segments below the high watermark qualify."""
    ends = [*(segment.base_offset for segment in log.segments[1:]), log.log_end_offset]
    # An empty active segment is never deleted.
    committed = [
        segment
        for segment, end in zip(log.segments, ends, strict=True)
        if end <= high_watermark and (segment is not log.active or segment.size)
    ]
    by_start = [
        segment
        for segment, end in zip(committed, ends, strict=False)
        if end <= log_start_offset and segment is not log.active
    ]
    return max(by_start, _beyond_retention(log, committed, log.config, now_ms), key=len)


def _beyond_retention(log: RetainedLog, segments: list[LogSegment], config: LogConfig, now_ms: int) -> list[LogSegment]:
    if "delete" not in config.cleanup_policy:
        return []
    by_time = _expired(log, segments, config.retention_ms, now_ms)
    return max(by_time, _surplus(segments, config.retention_bytes, log.size), key=len)


def arrived_expired(log: RetainedLog, segments: Iterable[LogSegment], first: int) -> list[ArrivedExpired]:
    """Returns an event for each segment that had expired before its last write. Counts from the offset `first`.

    It compares timestamps with the file's modification time, so appending has nothing to record."""
    retention_ms, events = log.config.retention_ms, []
    for segment in segments if retention_ms >= 0 else ():
        newest, end = segment.max_timestamp, log.last_offset_of(segment) + 1
        if newest is not None and newest >= 0 and end > first:
            try:
                age_ms = segment.last_modified_ms() - newest
            except OSError:
                continue  # a diagnosis must not stop retention, and the deletion reports a failing disk
            if age_ms > max(retention_ms, _MAX_ORDINARY_DELAY_MS):
                count = end - max(first, segment.base_offset)
                events.append(ArrivedExpired(log.topic_partition, count, end, age_ms, retention_ms))
    return events


def _expired(log: RetainedLog, segments: Iterable[LogSegment], retention_ms: int, now_ms: int) -> list[LogSegment]:
    if retention_ms < 0:
        return []
    return list(takewhile(lambda segment: now_ms - _newest_ms(log, segment) > retention_ms, segments))


def _newest_ms(log: RetainedLog, segment: LogSegment) -> int:
    largest = segment.largest_timestamp()
    return dated_segment(log, segment, largest if largest >= 0 else segment.last_modified_ms())


def dated_segment(log: RetainedLog, segment: LogSegment, timestamp: int) -> int:
    """Returns the time from which a segment's age is measured. Its first records may be those of a snapshot."""
    return max(log.dated(segment.base_offset, timestamp), log.dated(log.last_offset_of(segment), timestamp))


def _surplus(segments: Iterable[LogSegment], retention_bytes: int, size: int) -> list[LogSegment]:
    """Returns the oldest segments that can be deleted without the log's `size` falling below `retention_bytes`."""
    to_delete: list[LogSegment] = []
    if retention_bytes < 0:
        return to_delete
    for segment in segments:
        size -= segment.size
        if size < retention_bytes:
            break
        to_delete.append(segment)
    return to_delete
