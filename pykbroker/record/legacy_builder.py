"""Builds compressed message sets of magic 0 and 1. Used only when compaction rewrites one. (LegacyRecord)"""

import zlib
from collections.abc import Sequence
from struct import Struct

from pykbroker.record.batch import CODEC_MASK, LOG_APPEND_TIME_BIT
from pykbroker.record.compression import Codec, compress, lz4_header_checksum
from pykbroker.record.reader import Record

_OVERHEAD = Struct(">qi")
_CRC = Struct(">I")
_INT32 = Struct(">i")
_INT64 = Struct(">q")


def message(
    magic: int, attributes: int, offset: int, timestamp: int, key: bytes | None, value: bytes | None
) -> bytearray:
    """Encodes one legacy message in its on-disk format."""
    body = bytearray((magic, attributes))
    if magic:
        body += _INT64.pack(timestamp)
    for part in (key, value):
        body += _INT32.pack(-1 if part is None else len(part))
        body += part or b""
    out = bytearray(_OVERHEAD.pack(offset, len(body) + _CRC.size))
    out += _CRC.pack(zlib.crc32(body))
    out += body
    return out


def compressed_set(magic: int, attributes: int, records: Sequence[Record], append_time: int | None) -> bytearray:
    """Wraps `records` (at least one) in one compressed message with the codec and timestamp type of `attributes`.

    In magic 1, inner offsets are relative to the first record, and the outer offset is the last record's (KIP-32).
    """
    codec = attributes & CODEC_MASK
    inner_attributes = attributes & LOG_APPEND_TIME_BIT if magic else 0
    shift = records[0].offset if magic else 0
    inner = bytearray()
    for record in records:
        inner += message(magic, inner_attributes, record.offset - shift, record.timestamp, record.key, record.value)
    value = compress(codec, inner)
    if codec == Codec.LZ4 and magic == 0:
        value = _with_old_checksum(value)
    newest = append_time if append_time is not None else max(record.timestamp for record in records)
    return message(magic, codec | inner_attributes, records[-1].offset, newest, None, value)


def _with_old_checksum(frame: bytes) -> bytes:
    """Gives an LZ4 frame the incorrect header checksum that magic 0 messages require (KAFKA-3160).

    That checksum also covers the LZ4 frame's magic number.
    """
    return frame[:6] + bytes([lz4_header_checksum(frame[:6])]) + frame[7:]
