"""Appends batches fetched from the leader, with offsets, epochs and bytes unchanged. (UnifiedLog.appendAsFollower)

Checks sizes, checksums and offset order. If any batch is corrupt, none is written, and the next fetch requests them all
again.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pykbroker.broker.log.records.soundness import has_right_checksum, header_at
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import NO_LEADER_EPOCH
from pykbroker.record.batch import CURRENT_MAGIC, BatchHeader, Buffer, iterate_frames
from pykbroker.record.control import ControlType, control_type_of, end_transaction_coordinator_epoch
from pykbroker.record.damage import CorruptBatch
from pykbroker.record.reader import iterate_records

logger = get_logger(__name__)
ANY_EPOCH = 0x7FFFFFFF


class UnexpectedAppendOffset(KafkaError):
    """The batches begin before the log's end (UnexpectedAppendOffsetException)."""

    def __init__(self, message: str, first_offset: int, last_offset: int) -> None:
        super().__init__(ErrorCode.UNKNOWN_SERVER_ERROR, message)
        self.first_offset = first_offset
        self.last_offset = last_offset


class FollowerAppendInfo(NamedTuple):
    """The result of a follower append. Offsets and epoch are -1 if nothing was appended or the batch has no epoch."""

    first_offset: int
    last_offset: int
    last_leader_epoch: int
    num_bytes: int


NOTHING = FollowerAppendInfo(-1, -1, NO_LEADER_EPOCH, 0)


def append_as_follower(
    log: UnifiedLog, records: Buffer, now_ms: int, leader_epoch: int = ANY_EPOCH
) -> FollowerAppendInfo:
    """Appends complete batches, stopping at the first one whose epoch is above `leader_epoch`.

    Such a batch comes from a broker that was no longer the leader, and may be truncated later (KAFKA-18723). Raises
    CorruptBatch, InvalidRecord, UnexpectedAppendOffset, KafkaError (KAFKA_STORAGE_ERROR if the disk fails).
    """
    headers = _checked(log, records, leader_epoch)
    if not headers:
        return NOTHING
    first, last = headers[0], headers[-1]
    if first.base_offset < log.log_end_offset:
        raise UnexpectedAppendOffset(
            f"Unexpected offset in append to {log.topic_partition}. First offset {first.base_offset} is less than the "
            f"next offset {log.log_end_offset}. Last offset in append: {last.last_offset}. "
            f"Log start offset = {log.log_start_offset}",
            first.base_offset,
            last.last_offset,
        )
    try:
        _note_epochs(log, headers)
    except OSError as error:
        raise log.storage_error(error) from error
    size = sum(header.size_in_bytes for header in headers)
    for position, chunk in _chunks(headers, size, log.config.segment_bytes):
        end = position + sum(header.size_in_bytes for header in chunk)
        data = memoryview(records)[position:end]
        log.write(
            data, chunk[-1].last_offset, max(header.max_timestamp for header in chunk), NO_LEADER_EPOCH, now_ms, chunk
        )
        log.written(data, chunk)
    return FollowerAppendInfo(first.base_offset, last.last_offset, last.partition_leader_epoch, size)


def _checked(log: UnifiedLog, records: Buffer, leader_epoch: int) -> list[BatchHeader]:
    headers: list[BatchHeader] = []
    last_offset = -1
    for position, size in iterate_frames(records):
        header = header_at(records, position, size)
        if header.partition_leader_epoch > leader_epoch:
            logger.info(
                "Skipping batches of %s from offset %d on: their leader epoch %d is higher than %d",
                log.topic_partition,
                header.base_offset,
                header.partition_leader_epoch,
                leader_epoch,
            )
            break
        if header.last_offset <= last_offset:
            raise KafkaError(
                ErrorCode.UNKNOWN_SERVER_ERROR,
                f"Out of order offsets found in append to {log.topic_partition}: {header.last_offset} after "
                f"{last_offset}",
            )
        if not has_right_checksum(records, position, header):
            raise CorruptBatch(
                f"Record is corrupt (stored crc = {header.crc}) in topic partition {log.topic_partition}."
            )
        if header.is_control and header.has_producer_id:
            _check_marker(records, position)
        last_offset = header.last_offset
        headers.append(header)
    return headers


def _check_marker(records: Buffer, position: int) -> None:
    """Validates a transaction marker before it is written. Raises KafkaError.

    This ensures that the producer state can apply the marker after the write.
    """
    record = next(iter(iterate_records(records, position)), None)
    if record is not None and control_type_of(record.key) in (ControlType.COMMIT, ControlType.ABORT):
        end_transaction_coordinator_epoch(record.value)


def _note_epochs(log: UnifiedLog, headers: Sequence[BatchHeader]) -> None:
    """Updates the leader epoch cache. A legacy batch has no epoch, so it clears the cache. Raises OSError."""
    epochs = log.leader_epochs
    for header in headers:
        if header.magic >= CURRENT_MAGIC:
            epochs.assign(header.partition_leader_epoch, header.base_offset)
        elif epochs.latest_epoch() is not None:
            logger.warning(
                "Clearing the leader epochs of %s: found a message of format v%d", log.directory, header.magic
            )
            epochs.clear()


def _chunks(
    headers: Sequence[BatchHeader], size: int, segment_bytes: int
) -> Iterator[tuple[int, Sequence[BatchHeader]]]:
    """Yields (position, batches) for each write.

    All batches go into one write, unless together they exceed segment.bytes. They are then written one by one, whereas
    Kafka's follower marks the partition as failed.
    """
    if size <= segment_bytes:
        yield 0, headers
        return
    position = 0
    for header in headers:
        yield position, (header,)
        position += header.size_in_bytes
