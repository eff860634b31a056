"""Offsets by timestamp, and by Kafka's special timestamps. (Partition.fetchOffsetForTimestamp, UnifiedLog)"""

from pykbroker.broker.log.time_search import TimestampOffset
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.replica.partition import Partition
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import (
    EARLIEST,
    EARLIEST_LOCAL,
    EARLIEST_PENDING_UPLOAD,
    LATEST,
    LATEST_TIERED,
    MAX_TIMESTAMP,
    READ_COMMITTED,
)

# The first ListOffsets version that supports each special timestamp.
MIN_VERSION = {
    LATEST: 1,
    EARLIEST: 1,
    MAX_TIMESTAMP: 7,
    EARLIEST_LOCAL: 8,
    LATEST_TIERED: 9,
    EARLIEST_PENDING_UPLOAD: 11,
}

NOT_FOUND = TimestampOffset(-1, -1, -1)
CONSUMER = -1
DEBUGGING_REPLICA = -2


def is_supported(timestamp: int, version: int) -> bool:
    """Returns whether this ListOffsets version supports the timestamp. A negative timestamp has a special meaning."""
    return timestamp >= 0 or version >= MIN_VERSION.get(timestamp, version + 1)


def offset_for(
    partition: Partition, timestamp: int, *, isolation_level: int, replica_id: int, current_leader_epoch: int
) -> TimestampOffset:
    """Returns the offset for `timestamp`, or NOT_FOUND where Kafka returns offset -1. Raises KafkaError."""
    partition.check_leader(current_leader_epoch, only_leader=replica_id != DEBUGGING_REPLICA)
    log = partition.log
    end = _last_fetchable(log, isolation_level, replica_id)
    if timestamp == LATEST:
        _check_high_watermark(partition, replica_id)
        return TimestampOffset(-1, end, partition.leader_epoch)
    if timestamp in (EARLIEST, EARLIEST_LOCAL):
        epoch = log.leader_epochs.epoch_for_offset(log.log_start_offset)
        return TimestampOffset(-1, log.log_start_offset, -1 if epoch is None else epoch)
    result = _find(log, timestamp)
    if result is not None and result.offset < end:
        return result
    _check_high_watermark(partition, replica_id)
    return NOT_FOUND


def latest_offset(partition: Partition) -> int:
    """Returns the end offset that read_uncommitted consumers see. Raises KafkaError."""
    return offset_for(partition, LATEST, isolation_level=0, replica_id=CONSUMER, current_leader_epoch=-1).offset


def segment_offsets(partition: Partition, timestamp: int, *, limit: int, replica_id: int, now_ms: int) -> list[int]:
    """Returns up to `limit` start offsets of the segments last written by `timestamp`, newest first. Raises KafkaError.

    ListOffsets v0 searches in this way. The end of the log counts as a segment that is written now.
    """
    partition.check_leader(-1, only_leader=replica_id != DEBUGGING_REPLICA)
    log = partition.log
    segments = log.segments
    starts = [max(segment.base_offset, log.log_start_offset) for segment in segments]
    if timestamp == EARLIEST:
        del starts[1:]
    elif timestamp == LATEST or timestamp >= now_ms:
        if segments[-1].size:
            starts.append(log.log_end_offset)
    else:
        try:
            while starts and segments[len(starts) - 1].last_modified_ms() > timestamp:
                starts.pop()
        except OSError as error:
            raise log.storage_error(error) from error
    offsets = starts[::-1][: max(limit, 0)]
    end = _last_fetchable(log, 0, replica_id)
    if offsets and offsets[0] > end:
        return [end, *(offset for offset in offsets if offset <= end)]
    return offsets


def _find(log: UnifiedLog, timestamp: int) -> TimestampOffset | None:
    if timestamp in (LATEST_TIERED, EARLIEST_PENDING_UPLOAD):
        return None  # These timestamps refer to tiered storage, which this broker does not have.
    from pykbroker.broker.log.records.stored import check_at

    try:
        found = log.offset_of_max_timestamp() if timestamp == MAX_TIMESTAMP else log.offset_for_timestamp(timestamp)
        # A damaged timestamp may have selected this batch, or have made the search pass the one before it.
        offset = log.log_end_offset if found is None else found.offset
        check_at(log, offset)
        check_at(log, offset - 1)
        return found
    except OSError as error:
        raise log.storage_error(error) from error


def _last_fetchable(log: UnifiedLog, isolation_level: int, replica_id: int) -> int:
    if replica_id != CONSUMER:
        return log.log_end_offset
    return log.last_stable_offset if isolation_level == READ_COMMITTED else log.high_watermark


def _check_high_watermark(partition: Partition, replica_id: int) -> None:
    """Raises OFFSET_NOT_AVAILABLE for a consumer while a new leader's high watermark may be stale (KIP-207)."""
    log = partition.log
    if replica_id == CONSUMER and partition.epoch_start_offset > log.high_watermark:
        raise KafkaError(
            ErrorCode.OFFSET_NOT_AVAILABLE,
            f"The high watermark {log.high_watermark} of {partition.topic_partition} is lagging behind the start "
            f"offset {partition.epoch_start_offset} of leader epoch {partition.leader_epoch}",
        )
