"""Decodes Avro to JSON text. Call it in a worker thread. fastavro is imported when a value first needs it.

Bytes that do not fit their schema can announce billions of items or nest without end. fastavro's compiled reader
cannot be stopped then, so this uses its reader in Python and counts that reader's calls.
"""

import json
import sys
import time
import zlib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from importlib import import_module
from io import BytesIO
from typing import Any

from pykbroker.record.compression import Codec, decompress
from pykbroker.serde.framing import FRAME_BYTES, schema_id

MAX_AVRO_BYTES = 1_000_000  # the limit for a schema, a decompressed container, and the JSON output
_MAX_CPU_SECONDS = 1.0  # for all values of one AvroReader
_CALLS, _CALLS_PER_BYTE = 5000, 200
_MAX_DECIMAL_BYTES = 500
_CONTAINER = b"Obj\x01"
_SYNC_BYTES = 16


def may_be_avro(data: bytes) -> bool:
    """Returns whether `data` starts like an Avro container or with a schema id."""
    return data.startswith(_CONTAINER) or schema_id(data) is not None


def parse_schema(*texts: str) -> Any:
    """Parses the last schema, which may use the types of the others. Raises ValueError."""
    import fastavro

    if sum(map(len, texts)) > MAX_AVRO_BYTES:
        raise ValueError(f"a schema may have at most {MAX_AVRO_BYTES:,} characters")
    readers = fastavro.read.LOGICAL_READERS
    readers["bytes-short-decimal"] = readers["fixed-short-decimal"] = partial(_decimal, readers["bytes-decimal"])
    named: dict[str, Any] = {}
    try:
        *others, last = map(_loaded, texts)
        for other in others:
            fastavro.parse_schema(other, named)
        # Wrap the schema in a record, because fastavro keeps named types only in a parsed record.
        wrapper = {"type": "record", "name": "pykbroker_datum", "fields": [{"name": "datum", "type": last}]}
        return fastavro.parse_schema(wrapper, named)
    except json.JSONDecodeError as error:
        raise ValueError(f"the schema is not JSON: {error}") from None
    except Exception as error:  # fastavro raises arbitrary exceptions for an invalid schema
        raise ValueError(f"this is not an Avro schema ({type(error).__name__}: {error!s:.200})") from None


def _loaded(text: str) -> Any:
    def guard(part: dict[str, Any]) -> dict[str, Any]:
        return part | {"logicalType": "short-decimal"} if part.get("logicalType") == "decimal" else part

    schema = json.loads(text.lstrip("\ufeff").strip(), object_hook=guard)
    is_registry_response = isinstance(schema, dict) and "type" not in schema and "schema" in schema
    return _loaded(schema["schema"]) if is_registry_response else schema


def _decimal(read: Any, data: bytes, *schemas: Any) -> Any:
    """Rejects a long decimal, because converting it takes quadratic time in a single call."""
    if len(data) > _MAX_DECIMAL_BYTES:
        raise ValueError(f"a decimal has {len(data):,} bytes")
    return read(data, *schemas)


class AvroReader:
    """Decodes the values of one response. `registered` has the arguments of parse_schema() by schema id."""

    def __init__(self, registered: Mapping[int, tuple[str, ...]]) -> None:
        self._registered = registered
        self._parsed: dict[tuple[str, ...], Any] = {}
        self._deadline = time.thread_time() + _MAX_CPU_SECONDS
        self._calls = 0

    def schema(self, *texts: str) -> Any:
        if texts not in self._parsed:
            self._parsed[texts] = parse_schema(*texts)
        return self._parsed[texts]

    def decode(self, data: bytes, given: str = "") -> str:
        """Returns `data` as JSON text. Tries the schema that `data` contains or names, then the `given` one.

        Raises ValueError with a sentence for the user.
        """
        number = schema_id(data)
        attempts = [partial(self._container, data)] if data.startswith(_CONTAINER) else []
        if number is not None and number in self._registered:
            attempts.append(partial(self._datum, data[FRAME_BYTES:], *self._registered[number]))
        if given:
            attempts.append(partial(self._datum, data, given))
        if given and number is not None:
            attempts.append(partial(self._datum, data[FRAME_BYTES:], given))
        problem = f"The topic _schemas has no Avro schema with the id {number}."
        for attempt in attempts:
            self._calls = _CALLS + _CALLS_PER_BYTE * len(data)
            try:
                return _as_json(attempt())
            except Exception as error:  # fastavro raises arbitrary exceptions for invalid data
                reason = "they end too early" if isinstance(error, EOFError) else f"{error!s:.200}"
                problem = f"The bytes cannot be read as Avro: {reason}."
        raise ValueError(problem)

    def _datum(self, data: bytes, *texts: str) -> Any:
        stream = BytesIO(data)
        datum = self._read(stream, self.schema(*texts))["datum"]
        if stream.tell() < len(data):
            raise ValueError(f"the schema explains only {stream.tell():,} of {len(data):,}")
        return datum

    def _container(self, data: bytes) -> Any:
        """Reads a container block by block, because fastavro would decompress without a limit."""
        stream = BytesIO(data[len(_CONTAINER) :])
        meta = self._read(stream, {"type": "map", "values": "bytes"})
        schema, sync = self.schema(meta["avro.schema"].decode()), stream.read(_SYNC_BYTES)
        items: list[Any] = []
        room = MAX_AVRO_BYTES
        while stream.tell() < len(data) - len(_CONTAINER):
            count = self._read(stream, "long")
            block = _decompressed(meta.get("avro.codec", b"null").decode(), self._read(stream, "bytes"))
            if (room := room - len(block)) < 0:
                raise ValueError(f"the container holds more than {MAX_AVRO_BYTES:,} bytes")
            if stream.read(_SYNC_BYTES) != sync:
                raise ValueError("a block of the container is damaged")
            self._calls += _CALLS_PER_BYTE * len(block)
            inner = BytesIO(block)
            items += (self._read(inner, schema)["datum"] for _ in range(count))
        return items[0] if len(items) == 1 else items

    def _read(self, stream: BytesIO, schema: Any) -> Any:
        reader = import_module("fastavro._read_py")
        with self._counting():
            return reader.schemaless_reader(stream, schema)

    @contextmanager
    def _counting(self) -> Iterator[None]:
        def count(*_: object) -> None:
            self._calls -= 1
            if self._calls < 0 or (self._calls % 500 == 0 and time.thread_time() > self._deadline):
                raise ValueError("reading them takes too long")

        before = sys.getprofile()
        try:
            sys.setprofile(count)  # affects only this thread
            yield
        finally:
            sys.setprofile(before)


def _decompressed(codec: str, block: bytes) -> bytes:
    limit = MAX_AVRO_BYTES + 1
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
            from bz2 import BZ2Decompressor  # some builds of Python lack these two

            return BZ2Decompressor().decompress(block, limit)
        case "xz":
            from lzma import LZMADecompressor

            return LZMADecompressor(memlimit=1 << 27).decompress(block, limit)
    raise ValueError(f"the codec {codec!r} is unknown")


def _as_json(datum: Any) -> str:
    def plain(value: Any) -> str:
        return value.decode("latin-1") if isinstance(value, bytes) else str(value)  # as Avro's JSON encoding does

    parts, room = [], MAX_AVRO_BYTES
    for part in json.JSONEncoder(ensure_ascii=False, default=plain).iterencode(datum):
        if (room := room - len(part)) < 0:
            raise ValueError(f"they make more than {MAX_AVRO_BYTES:,} characters")
        parts.append(part)
    return "".join(parts)
