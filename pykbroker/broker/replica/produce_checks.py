"""Validates a Produce request before it is appended. (ProduceRequest.validateRecords, RequestUtils)"""

from struct import Struct
from typing import Final

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.fast_produce import BATCHES_FROM, ProduceQuery, Records, TopicKey, Topics
from pykbroker.record.batch import (
    CODEC_MASK,
    CURRENT_MAGIC,
    HEADER_SIZE,
    LAST_ATTRIBUTES_BYTE,
    LOG_OVERHEAD,
    MAGIC_OFFSET,
    TRANSACTIONAL_BIT,
    BatchHeader,
    batch_length_at,
    iterate_frames,
    parse_header,
)
from pykbroker.record.compression import Codec
from pykbroker.record.damage import InvalidRecord
from pykbroker.record.legacy import is_message_set

# The first version of Produce that may carry zstd (KIP-110).
ZSTD_FROM_VERSION: Final = 7
_BATCH_LENGTH: Final = Struct(">i")
_BATCH_LENGTH_OFFSET: Final = 8
_UNPACK_START: Final = Struct(">8xi4xb4xh").unpack_from  # length, magic, attributes


def check_first_batches(request: ProduceQuery, version: int) -> bool:
    """Checks the first batch of every partition in the request (RequestUtils.hasTransactionalRecords).

    Returns True if every partition has exactly one non-transactional batch, so that `check_one_batch` can be skipped.
    The whole request fails if a first batch is corrupt, or is transactional although the request has no transactional
    id. Raises KafkaError: CORRUPT_MESSAGE, UNKNOWN_SERVER_ERROR, TRANSACTIONAL_ID_AUTHORIZATION_FAILED.
    """
    are_plain = version >= ZSTD_FROM_VERSION
    for _, entries in request.topics:
        for _, records in entries:
            if records and is_plain_batch(records):
                continue
            are_plain = False
            if records and is_transactional(records) and request.transactional_id is None:
                raise KafkaError(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    return are_plain


def is_plain_batch(records: memoryview) -> bool:
    """Returns whether `records` is exactly one batch of magic 2 that is not transactional."""
    size = len(records)
    if size < HEADER_SIZE:
        return False
    start: tuple[int, int, int] = _UNPACK_START(records)
    length, magic, attributes = start
    return length == size - LOG_OVERHEAD and magic == CURRENT_MAGIC and not attributes & TRANSACTIONAL_BIT


def is_transactional(records: memoryview) -> bool:
    """Returns whether the first batch is complete and transactional. Raises KafkaError for a bad size or magic."""
    if is_one_batch(records):
        return bool(records[LAST_ATTRIBUTES_BYTE] & TRANSACTIONAL_BIT)
    size = batch_length_at(records, 0)
    if size is None or not HEADER_SIZE <= size <= len(records) or records[MAGIC_OFFSET] != CURRENT_MAGIC:
        return False
    return bool(records[LAST_ATTRIBUTES_BYTE] & TRANSACTIONAL_BIT)


def is_one_batch(records: memoryview) -> bool:
    """Returns whether `records` is exactly one batch of magic 2, which is the usual case."""
    size = len(records)
    return (
        size >= HEADER_SIZE
        and _BATCH_LENGTH.unpack_from(records, _BATCH_LENGTH_OFFSET)[0] == size - LOG_OVERHEAD
        and records[MAGIC_OFFSET] == CURRENT_MAGIC
    )


def without_duplicates(topics: Topics) -> Topics:
    """Keeps only the last entry for each partition, as Kafka does."""
    if len(topics) == 1 and len(topics[0][1]) == 1:
        return topics
    merged: dict[TopicKey, dict[int, Records]] = {}
    for topic, entries in topics:
        if entries:
            merged.setdefault(topic, {}).update(entries)
    return [(topic, list(entries.items())) for topic, entries in merged.items()]


def is_empty(records: memoryview) -> bool:
    """Returns whether `records` has no whole batch or message. Raises KafkaError for a bad size or magic."""
    return next(iterate_frames(records), None) is None


def check_one_batch(records: Records, version: int) -> None:
    """Checks that `records` is exactly one batch of magic 2. Before v3, it may also be a message set or empty.

    Raises KafkaError CORRUPT_MESSAGE, INVALID_RECORD, UNSUPPORTED_COMPRESSION_TYPE.
    """
    if records is not None and version >= ZSTD_FROM_VERSION and is_one_batch(records):
        return
    if version < BATCHES_FROM and records is not None and (is_empty(records) or is_message_set(records)):
        return
    requests = f"Produce requests with version {version}"
    frames = iterate_frames(records or b"")
    first = next(frames, None)
    if records is None or first is None:
        raise InvalidRecord(f"{requests} must have at least one record batch per partition")
    size = len(records)
    if records[MAGIC_OFFSET] != CURRENT_MAGIC:
        raise InvalidRecord(f"{requests} are only allowed to contain magic 2 record batches")
    codec = records[LAST_ATTRIBUTES_BYTE] & CODEC_MASK if size >= HEADER_SIZE else Codec.NONE
    if BATCHES_FROM <= version < ZSTD_FROM_VERSION and codec == Codec.ZSTD:
        message = f"{requests} are not allowed to use ZStandard compression"
        raise KafkaError(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, message)
    if first[1] != size and next(frames, None) is not None:
        raise InvalidRecord(f"{requests} are only allowed to contain exactly one record batch per partition")


def transactional_header(records: Records) -> BatchHeader | None:
    """Returns the first batch's header if the batch is transactional, else None."""
    if records is None or not is_transactional(records):
        return None
    header = parse_header(records)
    return header if header.has_producer_id else None
