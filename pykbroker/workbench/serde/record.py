"""Records as they are read and written by the test kit, the HTTP API and the commands."""

import json
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.record.builder import BinaryName

if TYPE_CHECKING:
    from pykbroker.workbench.serde.data_types import TopicTypes
    from pykbroker.workbench.serde.schema_cache import SchemaCache, SchemaTexts


class Record(NamedTuple):
    """A stored record. `timestamp` is in milliseconds since 1970."""

    topic: str
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]
    timestamp: int

    @property
    def text(self) -> str:
        """Returns the value decoded as UTF-8, or an empty string for a tombstone. Raises UnicodeDecodeError."""
        return (self.value or b"").decode()

    @property
    def json(self) -> Any:
        """Returns the value parsed as JSON, or None for a tombstone. Raises ValueError."""
        return None if self.value is None else json.loads(self.value)

    @property
    def decoded(self) -> Any:
        """Returns the value decoded with the schema that its prefix or a header names, or None for a tombstone.

        If the project declares the topic's `value_type`, that type is used instead.
        Logical types become Python's, such as Decimal and datetime. A value without a schema is returned as parsed
        JSON, or else as text, or else as bytes. Raises ValueError if the schema is unknown or the bytes do not fit it.
        """
        return _decode(self, is_key=False)

    @property
    def decoded_key(self) -> Any:
        """Returns the key, decoded in the same way as `decoded`. Raises ValueError."""
        return _decode(self, is_key=True)


class RecordWithSchemas(Record):
    """A record that carries the schemas that it names, and its topic's types. It compares and prints as any Record."""

    texts: SchemaTexts
    cache: SchemaCache
    types: TopicTypes | None

    @classmethod
    def of(
        cls, record: Record, texts: SchemaTexts, cache: SchemaCache | None = None, types: TopicTypes | None = None
    ) -> RecordWithSchemas:
        result = cls(*record)
        result.texts, result.cache, result.types = texts, cache or texts.cache(), types
        return result

    def _replace(self, /, **changes: Any) -> RecordWithSchemas:
        return self.of(Record(*self)._replace(**changes), self.texts, self.cache, self.types)

    def __repr__(self) -> str:
        return repr(Record(*self))

    def __reduce__(self) -> tuple[Any, ...]:
        return self.of, (Record(*self), self.texts, None, self.types)


def schemas_of(record: Record) -> SchemaCache:
    """Returns the schemas that the record carries."""
    from pykbroker.workbench.serde.schema_cache import SchemaTexts

    return getattr(record, "cache", None) or SchemaTexts().cache()


def types_of(record: Record) -> TopicTypes:
    """Returns the declared types that the record carries."""
    from pykbroker.workbench.serde.data_types import NO_TYPES

    return getattr(record, "types", None) or NO_TYPES


def _decode(record: Record, *, is_key: bool) -> Any:
    from pykbroker.workbench.serde.decoding import decode

    data, declared = record.key if is_key else record.value, types_of(record).of(is_key=is_key)
    result = decode(data, record.headers, schemas_of(record).schema, is_key=is_key, as_json=False, declared=declared)
    if remark := result.problem or result.doubt:
        text = f"Offset {record.offset} of {record.topic}-{record.partition}: {remark}"
        if result.problem:
            raise ValueError(text)
        from logging import getLogger

        getLogger("pykbroker.testing").warning("%s", text)
    return result.value


class SentBytes(bytes):
    """Bytes from a JSON argument. `sent` is that JSON, in which the string "7" still differs from the number 7."""

    sent: Any

    @property
    def is_base64(self) -> bool:
        """Returns whether the caller has sent bytes, instead of a value that a declared type encodes."""
        return type(self.sent) is dict and list(self.sent) == ["base64"]


class NewRecord(NamedTuple):
    """A record to write. The writer chooses the partition and the timestamp if they are None.

    A header's name is bytes if it is not UTF-8. `line` is the record's line in its file, for error messages."""

    value: SentBytes | bytes | None = None
    key: SentBytes | bytes | None = None
    headers: Sequence[tuple[str | bytes, bytes | None]] | None = None
    partition: int | None = None
    timestamp: int | None = None
    line: int | None = None

    @classmethod
    def of(cls, record: Record) -> NewRecord:
        return cls(record.value, record.key, exact_headers(record.headers), record.partition, record.timestamp)

    def explain(self, problem: str) -> str:
        """Puts the record's line, if it has one, before `problem`."""
        return problem if self.line is None else f"line {self.line}: {problem}"


# Takes all six fields, and is twice as fast as the constructor.
new_record: Callable[[Iterable[Any]], NewRecord] = partial(tuple.__new__, NewRecord)


def exact_headers(headers: Iterable[tuple[str | bytes, bytes | None]]) -> list[tuple[str | bytes, bytes | None]]:
    return [(exact_name(name), value) for name, value in headers]


def exact_name(name: str | bytes) -> str | bytes:
    """Returns the bytes of a header name that is not UTF-8, and any other name unchanged."""
    return name.raw if isinstance(name, BinaryName) else name


def name_bytes(name: str | bytes) -> bytes:
    if isinstance(name, BinaryName):
        return name.raw
    return name.encode() if isinstance(name, str) else name


def as_bytes(value: Any) -> bytes | None:
    """Encodes text as UTF-8 and other objects as JSON. Returns bytes and None unchanged. Raises TypeError."""
    if value is None or isinstance(value, bytes):
        return value
    if isinstance(value, (bytearray, memoryview)):
        return bytes(value)
    if isinstance(value, str):
        return value.encode()
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()
