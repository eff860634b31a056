"""Validates a produced batch with Kafka's error codes, then assigns its offsets in place.

Kafka's counterparts: UnifiedLog.analyzeAndValidateRecords, LogValidator. Every record is checked, as in Kafka, but
bytes are copied only if the topic's codec differs from the producer's. records/plain_batch.py is the fast path for the
most common batch.
"""

from collections.abc import Generator, Iterable, Iterator
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.records.walk import (
    AT_ONCE_HEADERS,
    IS_COMPILED,
    STEP_HEADERS,
    STEP_RECORDS,
    Walked,
    walk_in_steps,
)
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import NO_TIMESTAMP
from pykbroker.record.batch import (
    HEADER_SIZE,
    BatchHeader,
    Buffer,
    WritableBuffer,
    crc_is_valid,
    parse_header,
    set_max_timestamp,
    stamp,
    unpack_header,
)
from pykbroker.record.builder import RecordLike, build_batch
from pykbroker.record.compression import CODEC_NAMES, DEFAULT_LIMIT, Codec
from pykbroker.record.damage import CorruptBatch, InvalidRecord, TooLargeDecompressed, Undecompressable
from pykbroker.record.reader import check_sizes, decompress_records, iterate_payload
from pykbroker.record.varints import wrap_int64

if TYPE_CHECKING:
    from pykbroker.broker.log.records.scan import ScannedRecord

INT64_MAX = 0x7FFFFFFFFFFFFFFF
# A batch with more records than this is validated in steps, between which the event loop serves other clients.
AT_ONCE_RECORDS = 4 * STEP_RECORDS
# A batch with fewer records needs more steps than this only if it has very many headers. It then moves to a thread.
AT_ONCE_STEPS = AT_ONCE_RECORDS // STEP_RECORDS + AT_ONCE_HEADERS // STEP_HEADERS
# A batch is validated on the event loop only within the next four limits, so that it takes at most about 10 ms. They
# limit the ordinary records, the records that are unusual or need recompression, the decompressed bytes, and the bytes
# of unusual records, which may all be headers. Larger batches are validated in a thread.
QUICK_RECORDS = 30_000 if IS_COMPILED else 10_000
QUICK_REBUILT = 1000
QUICK_BYTES = 8 << 20
QUICK_UNUSUAL_BYTES = 64 << 10
LOG_APPEND_TIME = "LogAppendTime"
RecordErrors = list[tuple[int, str | None]]


class Decompressed:
    """The records of a batch. If decompression failed, `data` has the bytes before the failure."""

    def __init__(self, data: bytes, failure: KafkaError | None = None) -> None:
        self.data = data
        self.failure = failure


class RecordValidationError(KafkaError):
    """Individual records were rejected. `record_errors` has (index in the batch, message) for each (KIP-467)."""

    def __init__(self, code: int, message: str, record_errors: RecordErrors) -> None:
        super().__init__(code, message)
        self.record_errors = record_errors


class ValidationResult(NamedTuple):
    """A batch with offsets assigned. `records` is the input or a re-encoded copy. Timestamps are in ms, or -1."""

    records: WritableBuffer
    # The header as stored, except for its base offset and leader epoch. `first_offset` has the real base offset.
    header: BatchHeader
    first_offset: int
    last_offset: int
    max_timestamp: int
    log_append_time: int


class Checked(NamedTuple):
    """A validated batch that only needs its base offset and leader epoch before it is stored."""

    records: WritableBuffer
    header: BatchHeader
    max_timestamp: int
    log_append_time: int


# A validation that yields between steps of about 0.2 ms. It raises as check() does, NeedsThread included.
Steps = Generator[None, None, Checked]


class NeedsThread(Exception):
    """The batch would block the event loop, so the caller must run check() in a thread.

    If `checked` is set, the batch is already validated and only the disk is slow. If `steps` is set, the caller may
    first try those steps on the event loop, and serve other clients between them.
    """

    def __init__(self, checked: Checked | None = None, steps: Steps | None = None) -> None:
        super().__init__()
        self.checked = checked
        self.steps = steps


def validate_and_stamp(
    records: WritableBuffer,
    *,
    topic_partition: TopicPartition,
    config: LogConfig,
    next_offset: int,
    leader_epoch: int,
    now_ms: int,
    max_decompressed: int = DEFAULT_LIMIT,
) -> ValidationResult:
    """Validates a client's batch and sets its offsets, leader epoch and timestamp type. Raises as check() does."""
    checked = check(
        records, topic_partition=topic_partition, config=config, now_ms=now_ms, max_decompressed=max_decompressed
    )
    return stamp_checked(checked, next_offset, leader_epoch)


def stamp_checked(checked: Checked, next_offset: int, leader_epoch: int) -> ValidationResult:
    """Writes the base offset and leader epoch into a validated batch."""
    records, header, max_timestamp, log_append_time = checked
    stamp(records, 0, next_offset, leader_epoch)
    last_offset = next_offset + header.last_offset_delta
    return ValidationResult(records, header, next_offset, last_offset, max_timestamp, log_append_time)


def check(
    records: WritableBuffer,
    *,
    topic_partition: TopicPartition,
    config: LogConfig,
    now_ms: int,
    must_not_block: bool = False,
    max_decompressed: int = DEFAULT_LIMIT,
    content: Decompressed | None = None,
) -> Checked:
    """Runs all validation that does not depend on the batch's offset. Thread-safe. Ignores bytes after the batch.

    Raises RecordValidationError or KafkaError: CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, INVALID_RECORD, UNKNOWN_SERVER_ERROR
    (decompression failed). If `must_not_block`, raises NeedsThread for an expensive batch, before changing anything.
    Pass `content` if the fast path has already decompressed the batch.
    """
    steps = _check_in_steps(records, topic_partition, config, now_ms, must_not_block, max_decompressed, content)
    count = unpack_header(records).record_count if len(records) >= HEADER_SIZE else 0
    if must_not_block and AT_ONCE_RECORDS < count <= QUICK_RECORDS:
        raise NeedsThread(steps=steps)
    taken = 0
    while taken < AT_ONCE_STEPS or not must_not_block:
        taken += 1
        try:
            next(steps)
        except StopIteration as stop:
            checked: Checked = stop.value
            return checked
    steps.close()  # frees the decompressed records
    raise NeedsThread


def _check_in_steps(
    records: WritableBuffer,
    topic_partition: TopicPartition,
    config: LogConfig,
    now_ms: int,
    must_not_block: bool,
    max_decompressed: int,
    content: Decompressed | None,
) -> Steps:
    header = check_batch(records, topic_partition, config)
    if len(records) != header.size_in_bytes:
        records = memoryview(records)[: header.size_in_bytes]
    target = target_codec(config, header.codec)
    check_header(header, topic_partition)
    stays = target == header.codec
    if must_not_block and header.record_count > (QUICK_RECORDS if stays else QUICK_REBUILT):
        raise NeedsThread
    payload = memoryview(records)[HEADER_SIZE : header.size_in_bytes]
    limit = min(max_decompressed, QUICK_BYTES) if must_not_block else max_decompressed
    try:
        content = content or decompressed(header, payload, config.max_decompressed_message_bytes, limit)
    except TooLargeDecompressed:
        if limit < max_decompressed:
            raise NeedsThread from None
        raise
    validated = yield from validate_records(
        header, content.data, content.failure, stays, topic_partition, config, now_ms, must_not_block=must_not_block
    )
    is_append_time = config.message_timestamp_type == LOG_APPEND_TIME
    log_append_time = now_ms if is_append_time else NO_TIMESTAMP
    if not stays:
        return rebuild(header, content.data, target, config, log_append_time, topic_partition)
    if header.codec != Codec.NONE and not validated.is_consecutive:
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, "Offsets of compressed records are not consecutive")
    max_timestamp = log_append_time if is_append_time else validated.max_timestamp
    if max_timestamp != header.max_timestamp or is_append_time != header.is_log_append_time:
        set_max_timestamp(records, 0, is_append_time, max_timestamp)
        header = parse_header(records)
    return Checked(records, header, max_timestamp, log_append_time)


def decompressed(header: BatchHeader, payload: memoryview, largest: int, limit: int) -> Decompressed:
    """Returns the decompressed bytes and the decompression error, if any. Raises TooLargeDecompressed, InvalidRecord.

    The error is returned instead of raised, so that the caller can first report an invalid record in the bytes that
    were decompressed. Kafka reports errors in that order, because it parses while it decompresses.
    """
    try:
        return Decompressed(bytes(decompress_records(header, payload, largest, limit)))
    except Undecompressable as error:
        drop_traceback(error)
        return Decompressed(error.partial, error)


class RecordSummary(NamedTuple):
    max_timestamp: int  # never below -1
    is_consecutive: bool  # offset deltas are 0, 1, 2 …


def validate_records(
    header: BatchHeader,
    data: bytes,
    failure: KafkaError | None,
    stays: bool,
    topic_partition: TopicPartition,
    config: LogConfig,
    now_ms: int,
    *,
    must_not_block: bool = False,
) -> Generator[None, None, RecordSummary]:
    """Validates each record with the fast parser, falling back to Kafka's exact checks for anything unusual.

    Raises RecordValidationError, InvalidRecord, UNKNOWN_SERVER_ERROR, NeedsThread.
    """
    count = header.record_count
    if header.codec:
        check_sizes(data, count, config.max_decompressed_message_bytes)
    walked = None if failure else (yield from walk_in_steps(data, count))
    if walked and is_plain(header, walked, config, now_ms):
        return RecordSummary(header.base_timestamp + walked[0], is_consecutive=True)
    if must_not_block and (count > QUICK_REBUILT or (walked is None and len(data) > QUICK_UNUSUAL_BYTES)):
        raise NeedsThread
    # Imported lazily for faster startup: few producers need the slow parser.
    from pykbroker.broker.log.records.scan import scan_buffer, scan_skipping, scan_stream

    if header.codec == Codec.NONE:
        seen = scan_buffer(data, count)
    else:
        seen = (scan_skipping if stays else scan_stream)(data, count, failure)
    return check_keys_and_timestamps(header, seen, topic_partition, config, now_ms)


def is_plain(header: BatchHeader, walked: Walked, config: LogConfig, now_ms: int) -> bool:
    """Returns whether all keys and timestamps are certainly valid, so per-record checks can be skipped."""
    max_delta, min_delta, is_keyless = walked
    if header.is_log_append_time or (is_keyless and "compact" in config.cleanup_policy):
        return False
    smallest = header.base_timestamp + min_delta
    largest = header.base_timestamp + max_delta
    if smallest < 0 or largest > INT64_MAX:
        return False
    return config.message_timestamp_type == LOG_APPEND_TIME or (
        smallest >= now_ms - config.message_timestamp_before_max_ms
        and largest <= now_ms + config.message_timestamp_after_max_ms
    )


def check_batch(records: Buffer, topic_partition: TopicPartition, config: LogConfig) -> BatchHeader:
    """Checks base offset, size, checksum and codec, and returns the header (analyzeAndValidateRecords)."""
    header = parse_header(records)
    if header.base_offset != 0:
        raise InvalidRecord(
            f"The baseOffset of the record batch in the append to {topic_partition} should be 0, "
            f"but it is {header.base_offset}"
        )
    check_size(header.size_in_bytes, topic_partition, config)
    if not crc_is_valid(records, 0, header):
        raise CorruptBatch(f"Record is corrupt (stored crc = {header.crc}) in topic partition {topic_partition}.")
    if header.codec > Codec.ZSTD:
        raise Undecompressable(f"Unknown compression type id: {header.codec}")
    return header


def check_size(size: int, topic_partition: TopicPartition, config: LogConfig) -> None:
    if size > config.max_message_bytes:
        raise KafkaError(
            ErrorCode.MESSAGE_TOO_LARGE,
            f"The record batch size in the append to {topic_partition} is {size} bytes which exceeds the maximum "
            f"configured value of {config.max_message_bytes}.",
        )


def check_header(header: BatchHeader, topic_partition: TopicPartition) -> None:
    """Raises InvalidRecord for header fields that a client may not send (LogValidator.validateBatch)."""
    where = f"in topic partition {topic_partition}"
    span = header.last_offset_delta + 1
    if span <= 0:
        raise InvalidRecord(f"Batch has an invalid offset range: [0, {header.last_offset_delta}] {where}")
    if header.record_count <= 0:
        raise InvalidRecord(f"Invalid reported count for record batch: {header.record_count} {where}")
    if span != header.record_count:
        raise InvalidRecord(
            f"Inconsistent batch offset range [0, {header.last_offset_delta}] and count of records "
            f"{header.record_count} {where}"
        )
    if header.is_control:
        raise InvalidRecord(f"Clients are not allowed to write control records {where}")
    if header.has_producer_id and header.base_sequence < 0:
        raise InvalidRecord(
            f"Invalid sequence number {header.base_sequence} in record batch with producerId {header.producer_id} "
            f"{where}"
        )


def target_codec(config: LogConfig, source: int) -> int:
    """Returns the codec to store with: the topic's compression.type, or `source` if that is "producer"."""
    name = config.compression_type
    if name == "producer":
        return source
    return Codec.NONE if name == "uncompressed" else CODEC_NAMES[name]


def check_keys_and_timestamps(
    header: BatchHeader,
    seen: Iterable[ScannedRecord],
    topic_partition: TopicPartition,
    config: LogConfig,
    now_ms: int,
) -> RecordSummary:
    """Validates each record's key and timestamp (LogValidator.validateRecord). Raises RecordValidationError."""
    is_compacted = "compact" in config.cleanup_policy
    no_key = f"Compacted topic cannot accept message without key in topic partition {topic_partition}"
    errors: RecordErrors = []
    code = ErrorCode.INVALID_RECORD
    max_timestamp = NO_TIMESTAMP
    is_consecutive = True
    for index, record in enumerate(seen):
        if is_compacted and not record.has_key:
            errors.append((index, no_key))
            continue
        timestamp = header.max_timestamp
        if not header.is_log_append_time:
            timestamp = wrap_int64(header.base_timestamp + record.timestamp_delta)
        message = timestamp_error(header, timestamp, record.offset_delta, config, now_ms)
        if message is not None:
            code = ErrorCode.INVALID_TIMESTAMP
            errors.append((index, message))
        max_timestamp = max(max_timestamp, timestamp)
        is_consecutive = is_consecutive and record.offset_delta == index
    if errors:
        raise_record_errors(code, errors)
    return RecordSummary(max_timestamp, is_consecutive)


def timestamp_error(header: BatchHeader, timestamp: int, offset: int, config: LogConfig, now_ms: int) -> str | None:
    if config.message_timestamp_type != LOG_APPEND_TIME and timestamp != NO_TIMESTAMP:
        before, after = config.message_timestamp_before_max_ms, config.message_timestamp_after_max_ms
        age = wrap_int64(now_ms - timestamp)
        if age > before or wrap_int64(-age) > after:
            return (
                f"Timestamp {timestamp} of message with offset {offset} is out of range. "
                f"The timestamp should be within [{wrap_int64(now_ms - before)}, {wrap_int64(now_ms + after)}]"
            )
        return None
    if header.is_log_append_time:
        return "Invalid timestamp type in message. Producer should not set timestamp type to LogAppendTime."
    return None


def raise_record_errors(code: ErrorCode, errors: RecordErrors) -> None:
    if code == ErrorCode.INVALID_TIMESTAMP:
        raise RecordValidationError(code, "One or more records have been rejected due to invalid timestamp", errors)
    shown = ", ".join(f"RecordError(batchIndex={index}, message='{message}')" for index, message in errors[:3])
    text = (
        f"One or more records have been rejected due to {len(errors)} record errors in total, and only showing the "
        f"first three errors at most: [{shown}]"
    )
    raise RecordValidationError(code, text, errors)


def rebuild(
    header: BatchHeader,
    data: bytes,
    target: int,
    config: LogConfig,
    log_append_time: int,
    topic_partition: TopicPartition,
) -> Checked:
    """Re-encodes the batch in the topic's codec, with consecutive offsets (buildRecordsAndAssignOffsets)."""
    if header.is_transactional and header.producer_id == -1:
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, "Transactional records without a producer id")
    if header.producer_id != -1 and (header.producer_epoch == -1 or header.base_sequence < 0):
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, "Invalid negative producer epoch or sequence number")
    records = build_batch(
        kept_records(header, data),
        codec=target,
        level=compression_level(config, target),
        producer_id=header.producer_id,
        producer_epoch=header.producer_epoch,
        base_sequence=header.base_sequence,
        is_transactional=header.is_transactional,
        log_append_time=log_append_time if log_append_time != NO_TIMESTAMP else None,
    )
    stored = parse_header(records)
    check_size(stored.size_in_bytes, topic_partition, config)
    return Checked(records, stored, stored.max_timestamp, log_append_time)


def kept_records(header: BatchHeader, data: bytes) -> Iterator[RecordLike]:
    """Yields the records lazily, because a list of tiny records could take fifty times their size in memory."""
    for record in iterate_payload(header, data):
        if record.timestamp < NO_TIMESTAMP:
            raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, f"Invalid negative timestamp {record.timestamp}")
        yield record.key, record.value, record.headers, record.timestamp


def compression_level(config: LogConfig, codec: int) -> int | None:
    if codec == Codec.GZIP:
        return config.compression_gzip_level
    if codec == Codec.LZ4:
        return config.compression_lz4_level
    return config.compression_zstd_level if codec == Codec.ZSTD else None
