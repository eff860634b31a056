"""Chooses the next log to clean, and the range of offsets. (LogCleanerManager, LogToClean)"""

from collections.abc import Iterable
from typing import NamedTuple

from pykbroker.broker.log.retention import dated_segment
from pykbroker.broker.log.segment import LogSegment
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.isolation.kit import get_logger

logger = get_logger(__name__)


class Range(NamedTuple):
    """The offsets to clean: from `first_dirty` up to, but not including, `first_uncleanable`."""

    first_dirty: int
    first_uncleanable: int


class LogToClean(NamedTuple):
    """A log that may be cleaned.

    `is_urgent` means that max.compaction.lag.ms has passed. `first_uncleanable` is the base offset of a segment.
    """

    log: UnifiedLog
    first_dirty: int
    first_uncleanable: int
    is_urgent: bool
    clean_bytes: int
    cleanable_bytes: int

    @property
    def ratio(self) -> float:
        """Returns the dirty ratio: cleanable bytes divided by clean plus cleanable bytes."""
        total = self.clean_bytes + self.cleanable_bytes
        return self.cleanable_bytes / total if total else 0.0

    @property
    def is_due(self) -> bool:
        urgent = self.is_urgent and self.cleanable_bytes > 0
        return urgent or self.ratio > self.log.config.min_cleanable_dirty_ratio


def dirtiest_log(logs: Iterable[UnifiedLog], now_ms: int) -> LogToClean | None:
    """Returns the dirtiest compacted log that is due for cleaning, if any.

    An I/O error in a log takes its directory offline.
    """
    dirtiest: LogToClean | None = None
    for log in logs:
        state = log.cleaning
        if "compact" not in log.config.cleanup_policy or state.is_in_progress or state.is_uncleanable:
            continue
        try:
            candidate = to_clean(log, now_ms)
        except OSError as error:
            log.on_io_error(error)
            continue
        if candidate.is_due and (dirtiest is None or candidate.ratio > dirtiest.ratio):
            dirtiest = candidate
    return dirtiest


def to_clean(log: UnifiedLog, now_ms: int) -> LogToClean:
    """Returns the log's cleanable range and sizes. Raises OSError."""
    offsets = cleanable_range(log, now_ms)
    rest = segments_between(log, offsets.first_uncleanable, log.active.base_offset)
    first_uncleanable = (rest[0] if rest else log.active).base_offset
    cleanable = segments_between(log, min(offsets.first_dirty, first_uncleanable), first_uncleanable)
    clean = [segment for segment in log.segments if segment.base_offset < offsets.first_dirty]
    return LogToClean(
        log,
        offsets.first_dirty,
        first_uncleanable,
        compaction_delay(log, offsets.first_dirty, now_ms) > 0,
        sum(segment.size for segment in clean),
        sum(segment.size for segment in cleanable),
    )


def cleanable_range(log: UnifiedLog, now_ms: int) -> Range:
    """Returns the offsets to clean. Resets the first dirty offset if it is out of range. Raises OSError."""
    first_dirty = _first_dirty_offset(log)
    bounds = [log.last_stable_offset, log.active.base_offset]
    lag = log.config.min_compaction_lag_ms
    if lag > 0:
        bounds += [
            segment.base_offset
            for segment in segments_between(log, first_dirty, log.active.base_offset)
            if dated_segment(log, segment, segment.largest_timestamp()) > now_ms - lag
        ]
    return Range(first_dirty, max(first_dirty, min(bounds)))


def _first_dirty_offset(log: UnifiedLog) -> int:
    known, start = log.cleaning.first_dirty_offset, log.log_start_offset
    if known is None:
        return start
    if start <= known <= log.log_end_offset:
        return known
    # Do not warn for `compact,delete`, where retention routinely moves the log start past the checkpoint.
    if known > log.log_end_offset or "delete" not in log.config.cleanup_policy:
        logger.warning(
            "The cleaner's checkpoint %d of %s is not within its offsets %d to %d: cleaning it from its start",
            known,
            log.topic_partition,
            start,
            log.log_end_offset,
        )
    log.cleaning.first_dirty_offset = start
    return start


def compaction_delay(log: UnifiedLog, first_dirty: int, now_ms: int) -> int:
    """Returns the milliseconds by which the oldest dirty record exceeds max.compaction.lag.ms, or 0. Raises OSError."""
    until = now_ms - log.config.max_compaction_lag_ms
    if until <= 0:
        return 0
    dirty = segments_between(log, first_dirty, log.active.base_offset)
    first_timestamps = (log.dated(segment.base_offset, _first_timestamp(segment)) for segment in dirty)
    oldest = min((timestamp for timestamp in first_timestamps if timestamp > 0), default=until)
    return max(until - oldest, 0)


def _first_timestamp(segment: LogSegment) -> int:
    is_known = segment.first_timestamp is not None
    timestamp = segment.first_batch_timestamp()
    if not is_known:
        # Close the segment's files, so that the checked logs do not each keep a file descriptor open.
        segment.release()
    return timestamp


def segments_between(log: UnifiedLog, start: int, end: int) -> list[LogSegment]:
    """Returns the segments from the one that contains `start` to the last one that begins before `end`."""
    if start >= end:
        return []
    return [segment for segment in log.segments[log.segment_for(start) :] if segment.base_offset < end]
