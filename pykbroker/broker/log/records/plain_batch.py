"""Fast-path validation for the most common batch: CreateTime, a codec that the topic keeps, no other attributes.

The result must equal that of `validator.validate_and_stamp`. The fast path declines any other batch, so only
the full validator rejects or rewrites batches. tests/broker/log/records/test_plain_batch.py compares both validators.
"""

from struct import Struct
from typing import Final

from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.records.walk import walk_records
from pykbroker.broker.log.validator import AT_ONCE_RECORDS, QUICK_BYTES, Decompressed, NeedsThread
from pykbroker.errors import drop_traceback
from pykbroker.protocol.sentinels import NO_TIMESTAMP
from pykbroker.record.batch import ATTRIBUTES_OFFSET, CURRENT_MAGIC, HEADER_SIZE, LOG_OVERHEAD, WritableBuffer
from pykbroker.record.compression import CODEC_NAMES, Buffer, Codec, decompress, decompress_lz4
from pykbroker.record.crc32c import crc32c
from pykbroker.record.damage import TooLargeDecompressed, Undecompressable

CREATE_TIME: Final = "CreateTime"
# For each codec, the values of compression.type with which a topic stores the batch as it is.
_KEPT_BY: Final = {codec.value: ("producer", name if codec else "uncompressed") for name, codec in CODEC_NAMES.items()}
_LZ4: Final = Codec.LZ4.value
# The fields of the header, without the leader epoch and the producer epoch.
_UNPACK: Final = Struct(">qi4xbIhiqqq2xii").unpack_from
_STAMP: Final = Struct(">qii").pack_into
# Length, last offset delta, largest timestamp, producer id.
_UNPACK_OWN: Final = Struct(">8xi11xi8xqq").unpack_from


def stamp_plain(
    records: WritableBuffer, config: LogConfig, next_offset: int, leader_epoch: int, now_ms: int
) -> tuple[int, int, int] | Decompressed | None:
    """Validates a plain batch, and writes its base offset and leader epoch in place.

    Returns (last offset, max timestamp, producer id). If the full validator must check the batch, returns its
    decompressed records if it has them already, or else None. Raises NeedsThread if they exceed QUICK_BYTES.
    """
    size = len(records)
    if not HEADER_SIZE <= size <= config.max_message_bytes:
        return None
    base, length, magic, crc, attributes, last_delta, first_ms, max_ms, producer_id, sequence, count = _UNPACK(records)
    if (
        config.compression_type not in _KEPT_BY.get(attributes, ())
        or config.message_timestamp_type != CREATE_TIME
        or magic != CURRENT_MAGIC
        or base
        or length != size - LOG_OVERHEAD
        or not 0 < count <= AT_ONCE_RECORDS
        or last_delta != count - 1
        or (producer_id >= 0 and sequence < 0)
        or max_ms < NO_TIMESTAMP
        or crc32c(records[ATTRIBUTES_OFFSET:]) != crc
    ):
        return None
    data: Buffer = records
    start, output = HEADER_SIZE, None
    if attributes:
        if config.max_decompressed_message_bytes < QUICK_BYTES:  # Only the full validator checks each record's size.
            return None
        try:
            if attributes == _LZ4:  # It is so fast that a copy of its output would add a tenth to the batch's cost.
                output = decompress_lz4(records[HEADER_SIZE:], QUICK_BYTES)
                data, start = output.view(), 0
            else:
                data, start = decompress(attributes, records[HEADER_SIZE:], QUICK_BYTES), 0
        except TooLargeDecompressed:
            raise NeedsThread from None
        except Undecompressable as error:
            drop_traceback(error)
            return Decompressed(error.partial, error)
    walked = walk_records(data, count, start)
    if walked is None:
        return Decompressed(bytes(data)) if attributes else None
    max_delta, min_delta, is_keyless = walked
    if (
        first_ms + max_delta != max_ms
        or max_ms - now_ms > config.message_timestamp_after_max_ms
        or now_ms - first_ms - min_delta > config.message_timestamp_before_max_ms
        or (is_keyless and "compact" in config.cleanup_policy)
    ):
        return Decompressed(bytes(data)) if attributes else None
    if output is not None:
        del data  # The next output could not enlarge memory that still has a view.
        output.release()
    _STAMP(records, 0, next_offset, length, leader_epoch)
    return next_offset + last_delta, max_ms, producer_id


def stamp_own(records: WritableBuffer, next_offset: int, leader_epoch: int) -> tuple[int, int] | None:
    """Writes base offset and leader epoch into a coordinator's batch, and returns (last offset, max timestamp).

    Returns None unless `records` is a single batch without a producer id.
    """
    length, last_delta, max_ms, producer_id = _UNPACK_OWN(records)
    if producer_id >= 0 or length + LOG_OVERHEAD != len(records):
        return None
    _STAMP(records, 0, next_offset, length, leader_epoch)
    return next_offset + last_delta, max_ms
