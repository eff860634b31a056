"""Decompression bombs: small inputs that claim or really have a huge decompressed size.

`python -m tests.record.bombs` decompresses each with a tight address space limit. It prints one JSON line per bomb,
with its name, the exception raised, and the growth of the process in KiB.
"""

import ctypes
import json
import os
import resource
import sys
import zlib
from collections.abc import Callable, Iterator

import psutil
import zstandard
from cramjam import lz4, snappy

from pykbroker.errors import KafkaError
from pykbroker.record.compression import Codec, decompress, lz4_header_checksum
from tests.support import process_memory

MIB = 1 << 20
GIB = 1 << 30
LIMIT = MIB
HEADROOM = 192 * MIB  # zstd reserves a 128 MiB window if a frame requests it
XERIAL = b"\x82SNAPPY\x00" + bytes([0, 0, 0, 1, 0, 0, 0, 1])


def gzip_gigabyte() -> bytes:
    deflate = zlib.compressobj(9, zlib.DEFLATED, -zlib.MAX_WBITS)
    piece = deflate.compress(bytes(MIB)) + deflate.flush(zlib.Z_FULL_FLUSH)
    return b"\x1f\x8b\x08" + bytes(7) + piece * 1024


def gzip_members() -> bytes:
    """Returns many gzip members, each below the limit."""
    compressor = zlib.compressobj(9, zlib.DEFLATED, 31)
    member = compressor.compress(bytes(MIB // 2)) + compressor.flush()
    return member * 2048


def varint(value: int) -> bytes:
    out = bytearray()
    while value > 127:
        out.append(value & 127 | 128)
        value >>= 7
    return bytes([*out, value])


def snappy_announced() -> bytes:
    """Returns a raw block that claims 1 GiB and holds almost no data."""
    return varint(GIB) + b"\x00a"


def snappy_real() -> bytes:
    """Returns a raw block that really holds the 32 MiB that it claims."""
    return bytes(snappy.compress_raw(bytes(32 * MIB)))


def xerial_announced() -> bytes:
    piece = varint(GIB) + b"\x00a"
    return XERIAL + (len(piece).to_bytes(4, "big") + piece) * 10


def xerial_blocks() -> bytes:
    """Returns many xerial blocks, each below the limit."""
    piece = bytes(snappy.compress_raw(bytes(MIB // 2)))
    return XERIAL + (len(piece).to_bytes(4, "big") + piece) * 128


def lz4_frame(flags: int, size: bytes, checksum: bytes) -> bytes:
    descriptor = bytes([flags, 0x70]) + size  # blocks of 4 MiB
    piece = bytes(lz4.compress_block(bytes(4 * MIB), store_size=False))
    header = (0x184D2204).to_bytes(4, "little") + descriptor + bytes([lz4_header_checksum(descriptor)])
    return header + (len(piece).to_bytes(4, "little") + piece + checksum) * 256


def lz4_gigabyte() -> bytes:
    return lz4_frame(0x60, b"", b"")


def lz4_announced() -> bytes:
    return lz4_frame(0x68, (1 << 60).to_bytes(8, "little"), b"")


def lz4_with_block_checksums() -> bytes:
    compressor = lz4.Compressor(level=0, block_linked=False)
    for _ in range(64):
        compressor.compress(bytes(MIB))
    data = bytes(compressor.finish())
    assert data[4] & 0x10, "cramjam no longer writes block checksums"
    return data


def zstd_frame(descriptor: int, rest: bytes) -> bytes:
    """Returns a frame of RLE blocks, each of which expands from four bytes to 128 KiB."""
    run = ((128 << 10) << 3 | 1 << 1).to_bytes(3, "little") + b"\x00"
    return (0xFD2FB528).to_bytes(4, "little") + bytes([descriptor]) + rest + run * 8192


def zstd_gigabyte() -> bytes:
    return zstd_frame(0x00, bytes([17 << 3]))  # window 128 MiB


def zstd_announced() -> bytes:
    # single-segment frame: the window size is the content size
    return zstd_frame(0xE0, (1 << 50).to_bytes(8, "little"))


def zstd_largest_window() -> bytes:
    return zstd_frame(0x00, bytes([0xFF]))


def zstd_frames() -> bytes:
    return zstandard.ZstdCompressor().compress(bytes(MIB // 2)) * 2048


BOMBS: dict[Codec, list[Callable[[], bytes]]] = {
    Codec.GZIP: [gzip_gigabyte, gzip_members],
    Codec.SNAPPY: [snappy_announced, snappy_real, xerial_announced, xerial_blocks],
    Codec.LZ4: [lz4_gigabyte, lz4_announced, lz4_with_block_checksums],
    Codec.ZSTD: [zstd_gigabyte, zstd_announced, zstd_largest_window, zstd_frames],
}


def limit_memory() -> None:
    """Makes a large allocation fail. macOS does not enforce this limit."""
    ctypes.CDLL(None).malloc_trim(0)  # memory freed after building the bombs would hide new allocations
    limit = psutil.Process().memory_info().vms + HEADROOM
    resource.setrlimit(resource.RLIMIT_AS, (limit, limit))


def refused() -> Iterator[dict[str, object]]:
    bombs = [(codec, build.__name__, build()) for codec, builds in BOMBS.items() for build in builds]
    if sys.platform == "linux":
        limit_memory()
    for codec, name, data in bombs:
        before = process_memory.forget_peak(os.getpid())
        try:
            decompress(codec, data, LIMIT)
            error = "nothing"
        except (KafkaError, MemoryError) as raised:
            error = type(raised).__name__
        grown = process_memory.peak(os.getpid()) - before
        yield {"name": name, "bytes": len(data), "error": error, "grown_kib": grown // 1024}


if __name__ == "__main__":
    for line in refused():
        print(json.dumps(line))
