"""Defines a sound stored batch: it is whole, its length and magic are possible, and its checksum is right.

`record.batch.batch_length_at` checks the length and the magic, and this module checks the rest. The checksum does not
cover the base offset, so each reader adds a rule for offsets:

    recovery, a follower     A batch ends after the previous one, as in Kafka. So it may overlap that one.
    check-dir                A batch begins after the previous one.
    the broker's own reads   A batch begins after the previous one, and a gap must be confirmed.
    the metadata log         A batch begins at the next offset, and has magic 2.

Recovery and check-dir also require offsets that fit their segment.
tests/broker/log/records/test_soundness.py compares all.
"""

import zlib
from collections.abc import Callable
from struct import Struct
from typing import Final

from pykbroker.record.batch import (
    ATTRIBUTES_OFFSET,
    CURRENT_MAGIC,
    HEADER_SIZE,
    LOG_OVERHEAD,
    MAGIC_OFFSET,
    BatchHeader,
    Buffer,
    unpack_header,
)
from pykbroker.record.crc32c import crc32c
from pykbroker.record.damage import CorruptBatch

_LEGACY_HEADER: Final = Struct(">qiIBbq")  # offset, length, checksum, magic, attributes, timestamp (magic 1)
# By magic: the first byte that the checksum covers, and the function that continues a checksum over more bytes.
CHECKSUMS: Final[tuple[tuple[int, Callable[[Buffer, int], int]], ...]] = (
    (MAGIC_OFFSET, zlib.crc32),
    (MAGIC_OFFSET, zlib.crc32),
    (ATTRIBUTES_OFFSET, crc32c),
)


def header_at(data: Buffer, position: int, size: int) -> BatchHeader:
    """Returns the header of the batch of `size` bytes at `position`, which may have any magic. Raises CorruptBatch.

    A message of magic 0 or 1 gets a v2 header without an epoch or a producer. Its base offset is its last offset,
    because finding the first offset of a compressed set requires decompression.
    """
    magic = data[position + MAGIC_OFFSET]
    if magic == CURRENT_MAGIC:
        if size < HEADER_SIZE:
            raise CorruptBatch(f"a batch of {size} bytes is smaller than its header")
        return unpack_header(data, position)
    if magic > CURRENT_MAGIC:
        raise CorruptBatch(f"a batch has the unknown magic {magic}")
    offset, length, crc, _, attributes, timestamp = _LEGACY_HEADER.unpack_from(data, position)
    timestamp = timestamp if magic else -1
    return BatchHeader(offset, length, -1, magic, crc, attributes, 0, timestamp, timestamp, -1, -1, -1, 1)


def has_right_checksum(data: Buffer, position: int, header: BatchHeader) -> bool:
    """Returns whether the whole batch at `position` has the checksum that its header stores."""
    start, checksum = CHECKSUMS[header.magic]
    end = position + LOG_OVERHEAD + header.batch_length
    return checksum(memoryview(data)[position + start : end], 0) == header.crc


def sound_header(data: Buffer, position: int) -> BatchHeader | None:
    """Returns the header at `position` if a sound v2 batch begins there. Any bytes may be at that position."""
    left = len(data) - position
    if left < HEADER_SIZE or data[position + MAGIC_OFFSET] != CURRENT_MAGIC:
        return None
    header = unpack_header(data, position)
    is_whole = HEADER_SIZE <= header.size_in_bytes <= left
    return header if is_whole and has_right_checksum(data, position, header) else None
