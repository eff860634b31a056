"""Decompresses the usual gzip stream with libdeflate, which is over twice as fast as zlib.

zlib is the reference, because Kafka and most consumers use it. libdeflate is more lenient, so it gets only one member
without optional header fields, whose first block has Huffman codes that zlib accepts.

One difference remains, because finding it takes a second decompression. libdeflate accepts reserved symbols and
oversized code tables after the first block, and the unassigned code of a table with at most one symbol. The checksum
must still match, so this takes a faulty or malicious compressor. tests/record/test_fast_gzip.py has such streams.
"""

import re
import zlib
from functools import cache
from types import ModuleType
from typing import Final

# libdeflate allocates the size that the trailer claims. zlib takes larger streams, and allocates only as it proceeds.
MAX_OUTPUT_BYTES: Final = 4 << 20
_OLDEST_VERSION: Final = (0, 9)  # as in pyproject.toml
_PLAIN_START: Final = b"\x1f\x8b\x08\0"  # the magic, the method and no flags
_HEADER_BYTES: Final = 10
_BLOCK_TYPE_BITS, _DYNAMIC_CODES = 0b110, 0b100
_MAX_TABLE_BYTES: Final = 300  # a block's header has at most 74 bits, and 7 more for each of 320 symbols


@cache
def _library() -> ModuleType | None:
    try:
        import deflate
    except ImportError:  # Only the extra `gzip` installs it.
        return None
    # Without the extra, a project may have an older release, or a deflate.py of its own.
    version = tuple(map(int, re.findall(r"\d+", str(getattr(deflate, "__version__", "")))))
    return deflate if version >= _OLDEST_VERSION and hasattr(deflate, "gzip_decompress") else None


def gunzip(data: bytes, limit: int) -> bytes | None:
    """Returns at most `limit` decompressed bytes, or None if zlib must decompress or reject the stream."""
    size_field = data[-4:]
    size = int.from_bytes(size_field, "little")
    if (
        len(data) <= _HEADER_BYTES
        or not data.startswith(_PLAIN_START)
        # The fixed codes include the reserved symbols. Compressors use them only for a few bytes.
        or data[_HEADER_BYTES] & _BLOCK_TYPE_BITS != _DYNAMIC_CODES
        or not 0 < size <= min(limit, MAX_OUTPUT_BYTES)
        or (library := _library()) is None
        # libdeflate ignores all bytes after the first member. A member of this size that ends early has the field too.
        or data.find(size_field, _HEADER_BYTES, -1) >= 0
    ):
        return None
    try:
        zlib.decompressobj(-zlib.MAX_WBITS).decompress(data[_HEADER_BYTES : _HEADER_BYTES + _MAX_TABLE_BYTES], 1)
        output = library.gzip_decompress(data)
    except (zlib.error, library.DeflateError, ValueError):  # The caller reports the error, with the partial output.
        return None
    return bytes(output) if len(output) == size else None
