"""Builds message sets of magic 0 and 1, for old consumers and when compaction rewrites one. (LegacyRecord)"""

import zlib
from collections.abc import Iterable, Iterator
from itertools import chain
from struct import Struct

from pykbroker.record.batch import CODEC_MASK, LOG_APPEND_TIME_BIT
from pykbroker.record.compression import DEFAULT_LIMIT, Codec, compress, lz4_header_checksum
from pykbroker.record.damage import TooLargeDecompressed
from pykbroker.record.reader import BatchRecord
from pykbroker.record.varints import wrap_int64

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


def plain_set(magic: int, attributes: int, records: Iterable[BatchRecord], limit: int, shift: int = 0) -> bytearray:
    """Encodes uncompressed messages with the timestamp type of `attributes`, and subtracts `shift` from their offsets.

    Raises TooLargeDecompressed above `limit` bytes.
    """
    attributes &= LOG_APPEND_TIME_BIT if magic else 0
    out = bytearray()
    for record in records:
        out += message(magic, attributes, wrap_int64(record.offset - shift), record.timestamp, record.key, record.value)
        if len(out) > limit:
            raise TooLargeDecompressed(limit)
    return out


def compressed_set(
    magic: int, attributes: int, records: Iterable[BatchRecord], append_time: int | None, limit: int = DEFAULT_LIMIT
) -> bytearray:
    """Wraps `records` (at least one) in one compressed message with the codec and timestamp type of `attributes`.

    In magic 1, inner offsets are relative to the first record, and the outer offset is the last record's (KIP-32).
    Raises as plain_set() does.
    """
    rest = iter(records)
    first = last = next(rest)
    newest = first.timestamp

    def tracked() -> Iterator[BatchRecord]:
        nonlocal last, newest
        for last in chain((first,), rest):
            newest = max(newest, last.timestamp)
            yield last

    codec = attributes & CODEC_MASK
    value = compress(codec, plain_set(magic, attributes, tracked(), limit, first.offset if magic else 0))
    if codec == Codec.LZ4 and magic == 0:
        value = _with_old_checksum(value)
    attributes = codec | (attributes & LOG_APPEND_TIME_BIT if magic else 0)
    return message(
        magic, attributes, wrap_int64(last.offset), newest if append_time is None else append_time, None, value
    )


def _with_old_checksum(frame: bytes) -> bytes:
    """Gives an LZ4 frame the incorrect header checksum that magic 0 messages require (KAFKA-3160).

    That checksum also covers the LZ4 frame's magic number.
    """
    return frame[:6] + bytes([lz4_header_checksum(frame[:6])]) + frame[7:]
