"""Reads a key or value that is an Avro container file, which holds its own schema."""

import zlib
from functools import lru_cache
from typing import Any

from pykbroker.errors import KafkaError
from pykbroker.protocol.primitives import write_varint
from pykbroker.record.compression import Codec, decompress
from pykbroker.schemas.base import AVRO, DataError, Schema
from pykbroker.schemas.formats import schema_class
from pykbroker.serde.framing import AVRO_CONTAINER

MAX_CONTAINER_BYTES = 1_000_000  # after decompression
_SYNC_BYTES = 16


class _Input:
    def __init__(self, data: bytes) -> None:
        self._data = data
        self._position = len(AVRO_CONTAINER)

    @property
    def is_done(self) -> bool:
        return self._position == len(self._data)

    def take(self, size: int) -> bytes:
        if not 0 <= size <= len(self._data) - self._position:
            raise DataError("the container ends too early")
        self._position += size
        return self._data[self._position - size : self._position]

    def long(self) -> int:
        number = 0
        for shift in range(0, 70, 7):
            [byte] = self.take(1)
            number |= (byte & 0x7F) << shift
            if byte < 0x80:
                return (number >> 1) ^ -(number & 1)
        raise DataError("the container has a number of more than 64 bits")

    def sized(self) -> bytes:
        return self.take(self.long())


def read_container(data: bytes, *, as_json: bool) -> Any:
    """Returns the container's only item, or else the list of its items. Raises DataError or SchemaError."""
    source = _Input(data)
    metadata = _metadata(source)
    if b"avro.schema" not in metadata:
        raise DataError("the container has no schema")
    codec, sync = metadata.get(b"avro.codec", b"null").decode(errors="replace"), source.take(_SYNC_BYTES)
    blocks, total = bytearray(), 0
    while not source.is_done:
        count = source.long()
        blocks += _decompressed(codec, source.sized())
        total += count
        if len(blocks) > MAX_CONTAINER_BYTES:
            raise DataError(f"the container holds more than {MAX_CONTAINER_BYTES:,} bytes")
        if source.take(_SYNC_BYTES) != sync or count < 0 or total >= 2**31:
            raise DataError("a block of the container is damaged")
    # The items are decoded as one array, so that the limits of a value apply to all of them together.
    array = bytearray()
    write_varint(array, total)
    array += blocks + b"\0" if total else blocks
    items = _array_of(metadata[b"avro.schema"].decode(errors="replace")).decode(bytes(array), as_json=as_json)
    return items[0] if len(items) == 1 else items


def _metadata(source: _Input) -> dict[bytes, bytes]:
    metadata = {}
    while count := source.long():
        if count < 0:
            source.long()  # the size of the block
        for _ in range(abs(count)):
            name = source.sized()
            metadata[name] = source.sized()
    return metadata


@lru_cache(maxsize=8)
def _array_of(text: str) -> Schema:
    avro = schema_class(AVRO)
    return avro.parse(f'{{"type":"array","items":{avro.parse(text, {}, is_new=False).text}}}', {}, is_new=False)


def _decompressed(codec: str, block: bytes) -> bytes:
    limit = MAX_CONTAINER_BYTES + 1
    try:
        match codec:
            case "null":
                return block
            case "deflate":
                return zlib.decompressobj(-zlib.MAX_WBITS).decompress(block, limit)
            case "snappy":
                return bytes(decompress(Codec.SNAPPY, block[:-4], limit))  # a checksum follows the data
            case "zstandard":
                return bytes(decompress(Codec.ZSTD, block, limit))
            case "bzip2":
                from bz2 import BZ2Decompressor  # some builds of Python lack bz2 and lzma

                return BZ2Decompressor().decompress(block, limit)
            case "xz":
                return _from_xz(block, limit)
    except (zlib.error, KafkaError, OSError, ImportError) as error:
        raise DataError(f"a block of the container cannot be decompressed: {error}") from error
    raise DataError(f"the codec {codec[:40]!r} is unknown")


def _from_xz(block: bytes, limit: int) -> bytes:
    from lzma import LZMADecompressor, LZMAError

    try:
        return LZMADecompressor(memlimit=1 << 27).decompress(block, limit)
    except LZMAError as error:
        raise OSError(error) from error
