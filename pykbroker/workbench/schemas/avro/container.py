"""Reads Avro's object container files, which include their schema."""

import zlib
from typing import Any, Final

from pykbroker.record.compression import Codec, decompress
from pykbroker.record.damage import TooLargeDecompressed, Undecompressable
from pykbroker.workbench.schemas.avro.decoder import Decoder
from pykbroker.workbench.schemas.avro.json_decoder import JsonDecoder
from pykbroker.workbench.schemas.avro.model import Collection, Node, shorten
from pykbroker.workbench.schemas.avro.paths import within
from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.schemas.avro.typed_decoder import TypedDecoder
from pykbroker.workbench.schemas.base import DataError, SchemaError

MAGIC: Final = b"Obj\x01"
MAX_CONTAINER_BYTES: Final = 1_000_000  # the size of all blocks together, after decompression

_METADATA = Collection("map", item=Node("bytes"))
_SYNC_BYTES = 16
_MAX_XZ_MEMORY = 1 << 27
_TOO_LARGE = f"the container holds more than {MAX_CONTAINER_BYTES:,} bytes"
_DAMAGED = "a block of the container is damaged"


def read_container(data: bytes, *, as_json: bool = False, is_typed: bool = False) -> list[Any]:
    """Returns the values of a container file. `is_typed` selects those of Schema.decode_typed(). Raises DataError."""
    file = Decoder(data)
    if file.take(len(MAGIC)) != MAGIC:
        raise DataError("the bytes are not an Avro container")
    metadata = file.read(_METADATA)
    root, codec = _root(metadata), metadata.get("avro.codec", b"null").decode(errors="replace")
    sync = file.take(_SYNC_BYTES)
    content = bytearray()
    blocks: list[tuple[int, int]] = []  # for each block: its number of values, and its end in `content`
    while file.position < len(data):
        count = file.long()
        block = file.take(file.long())
        if count < 0 or file.take(_SYNC_BYTES) != sync:
            raise DataError(_DAMAGED)
        content += _decompress(codec, block, MAX_CONTAINER_BYTES - len(content))
        blocks.append((count, len(content)))
    decoder = (TypedDecoder if is_typed else JsonDecoder if as_json else Decoder)(bytes(content))
    values: list[Any] = []
    for count, end in blocks:
        decoder.count(count)
        try:
            for _ in range(count):
                values.append(decoder.read(root))
        except DataError as error:
            raise within(len(values), error) from None
        if decoder.position != end:
            raise DataError(_DAMAGED)
    return values


def _root(metadata: dict[str, bytes]) -> Node:
    if "avro.schema" not in metadata:
        raise DataError("the container has no schema")
    try:
        return AvroSchema.parse(metadata["avro.schema"].decode(errors="replace"), {}, is_new=False).root
    except SchemaError as error:
        raise DataError(f"the schema of the container is invalid: {error}") from None


def _decompress(codec: str, block: bytes, limit: int) -> bytes:
    try:
        content = _content(codec, block, limit)
    except TooLargeDecompressed:
        raise DataError(_TOO_LARGE) from None
    except (Undecompressable, zlib.error, OSError) as error:
        raise DataError(f"{_DAMAGED}: {error}") from None
    except ImportError as error:
        raise DataError(f"this build of Python lacks the codec {codec}: {error}") from None
    if len(content) > limit:
        raise DataError(_TOO_LARGE)
    return content


def _content(codec: str, block: bytes, limit: int) -> bytes:
    match codec:
        case "null":
            return block
        case "deflate":
            return zlib.decompressobj(-zlib.MAX_WBITS).decompress(block, limit + 1)
        case "snappy":
            content = bytes(decompress(Codec.SNAPPY, block[:-4], limit))
            if zlib.crc32(content).to_bytes(4) != block[-4:]:
                raise DataError(f"{_DAMAGED}: its checksum is wrong")
            return content
        case "zstandard":
            return bytes(decompress(Codec.ZSTD, block, limit))
        case "bzip2":
            from bz2 import BZ2Decompressor

            return BZ2Decompressor().decompress(block, limit + 1)
        case "xz":
            from lzma import LZMADecompressor, LZMAError

            try:
                return LZMADecompressor(memlimit=_MAX_XZ_MEMORY).decompress(block, limit + 1)
            except LZMAError as error:
                raise DataError(f"{_DAMAGED}: {error}") from None
    raise DataError(f"the codec {shorten(codec)!r} is unknown")
