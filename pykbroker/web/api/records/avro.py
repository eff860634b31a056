"""Avro as JSON text. For a worker thread; fastavro is imported with the first value that needs it.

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
from pykbroker.web.api.records.walk import Content

LARGEST = 1_000_000  # bytes of a schema, of a decompressed container, and of the JSON
_SECONDS = 1.0  # of CPU time for all values of one answer
_CALLS, _CALLS_PER_BYTE = 5000, 200
_LONGEST_DECIMAL = 500  # bytes
_CONTAINER = b"Obj\x01"
_FRAME = 5  # Confluent's: a zero, and the schema's id
_SYNC = 16


def schema_id(content: Content | None) -> int | None:
    is_framed = content is not None and len(content.data) >= _FRAME and content.data[0] == 0
    return int.from_bytes(content.data[1:_FRAME]) if content and is_framed else None


def announces_avro(content: Content | None) -> bool:
    return content is not None and (content.data.startswith(_CONTAINER) or schema_id(content) is not None)


def parse_schema(*texts: str) -> Any:
    """The last schema, which may use the types of the others. Raises ValueError."""
    import fastavro

    if sum(map(len, texts)) > LARGEST:
        raise ValueError(f"a schema may have at most {LARGEST:,} characters")
    readers = fastavro.read.LOGICAL_READERS
    readers["bytes-short-decimal"] = readers["fixed-short-decimal"] = partial(_decimal, readers["bytes-decimal"])
    named: dict[str, Any] = {}
    try:
        *others, last = map(_loaded, texts)
        for other in others:
            fastavro.parse_schema(other, named)
        # Only a parsed record carries the named types along.
        wrapper = {"type": "record", "name": "pykbroker_datum", "fields": [{"name": "datum", "type": last}]}
        return fastavro.parse_schema(wrapper, named)
    except json.JSONDecodeError as error:
        raise ValueError(f"the schema is not JSON: {error}") from None
    except Exception as error:  # fastavro raises whatever a wrong schema leads to
        raise ValueError(f"this is not an Avro schema ({type(error).__name__}: {error!s:.200})") from None


def _loaded(text: str) -> Any:
    def guard(part: dict[str, Any]) -> dict[str, Any]:
        return part | {"logicalType": "short-decimal"} if part.get("logicalType") == "decimal" else part

    schema = json.loads(text.lstrip("\ufeff").strip(), object_hook=guard)
    is_registry_answer = isinstance(schema, dict) and "type" not in schema and "schema" in schema
    return _loaded(schema["schema"]) if is_registry_answer else schema


def _decimal(read: Any, data: bytes, *schemas: Any) -> Any:
    """Converting a decimal takes quadratic time in a single call."""
    if len(data) > _LONGEST_DECIMAL:
        raise ValueError(f"a decimal has {len(data):,} bytes")
    return read(data, *schemas)


class AvroReader:
    """For the values of one answer. `registered`: by id, the arguments of parse_schema."""

    def __init__(self, registered: Mapping[int, tuple[str, ...]]) -> None:
        self._registered = registered
        self._parsed: dict[tuple[str, ...], Any] = {}
        self._deadline = time.thread_time() + _SECONDS
        self._calls = 0

    def schema(self, *texts: str) -> Any:
        if texts not in self._parsed:
            self._parsed[texts] = parse_schema(*texts)
        return self._parsed[texts]

    def explain(self, content: Content | None, given: str = "") -> Content | None:
        """Adds `avro` or `problem`, if the content looks like Avro or a schema is given."""
        if content is None or not (given or announces_avro(content)):
            return content
        if len(content.data) < content.size:
            return content._replace(problem="Only a whole value can be read as Avro, and this one is cut.")
        data, number = content.data, schema_id(content)
        ways = [partial(self._container, data)] if data.startswith(_CONTAINER) else []
        if number is not None and number in self._registered:
            ways.append(partial(self._datum, data[_FRAME:], *self._registered[number]))
        if given:
            ways.append(partial(self._datum, data, given))
        if given and number is not None:
            ways.append(partial(self._datum, data[_FRAME:], given))
        problem = f"The topic _schemas has no Avro schema with the id {number}."
        for way in ways:
            self._calls = _CALLS + _CALLS_PER_BYTE * len(data)
            try:
                return content._replace(avro=_as_json(way()))
            except Exception as error:  # fastavro raises whatever wrong bytes lead to
                reason = "they end too early" if isinstance(error, EOFError) else f"{error!s:.200}"
                problem = f"The bytes cannot be read as Avro: {reason}."
        return content._replace(problem=problem)

    def _datum(self, data: bytes, *texts: str) -> Any:
        stream = BytesIO(data)
        datum = self._read(stream, self.schema(*texts))["datum"]
        if stream.tell() < len(data):
            raise ValueError(f"the schema explains only {stream.tell():,} of {len(data):,}")
        return datum

    def _container(self, data: bytes) -> Any:
        """Block by block, because fastavro would decompress without a limit."""
        stream = BytesIO(data[len(_CONTAINER) :])
        meta = self._read(stream, {"type": "map", "values": "bytes"})
        schema, sync = self.schema(meta["avro.schema"].decode()), stream.read(_SYNC)
        items: list[Any] = []
        room = LARGEST
        while stream.tell() < len(data) - len(_CONTAINER):
            count = self._read(stream, "long")
            block = _decompressed(meta.get("avro.codec", b"null").decode(), self._read(stream, "bytes"))
            if (room := room - len(block)) < 0:
                raise ValueError(f"the container holds more than {LARGEST:,} bytes")
            if stream.read(_SYNC) != sync:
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
            sys.setprofile(count)  # of this thread alone
            yield
        finally:
            sys.setprofile(before)


def _decompressed(codec: str, block: bytes) -> bytes:
    most = LARGEST + 1
    match codec:
        case "null":
            return block
        case "deflate":
            return zlib.decompressobj(-zlib.MAX_WBITS).decompress(block, most)
        case "snappy":
            return bytes(decompress(Codec.SNAPPY, block[:-4], most))  # a checksum follows the data
        case "zstandard":
            return bytes(decompress(Codec.ZSTD, block, most))
        case "bzip2":
            from bz2 import BZ2Decompressor  # some builds of Python lack these two

            return BZ2Decompressor().decompress(block, most)
        case "xz":
            from lzma import LZMADecompressor

            return LZMADecompressor(memlimit=1 << 27).decompress(block, most)
    raise ValueError(f"the codec {codec!r} is unknown")


def _as_json(datum: Any) -> str:
    def plain(value: Any) -> str:
        return value.decode("latin-1") if isinstance(value, bytes) else str(value)  # bytes as in Avro's own JSON

    parts, room = [], LARGEST
    for part in json.JSONEncoder(ensure_ascii=False, default=plain).iterencode(datum):
        if (room := room - len(part)) < 0:
            raise ValueError(f"they make more than {LARGEST:,} characters")
        parts.append(part)
    return "".join(parts)
