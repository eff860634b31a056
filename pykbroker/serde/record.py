"""Records as they are read and written by the test kit, the HTTP API and the commands."""

import json
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from pykbroker.record.builder import BinaryName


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
        """Returns the value decoded as UTF-8. Raises UnicodeDecodeError."""
        return (self.value or b"").decode()

    @property
    def json(self) -> Any:
        """Returns the value parsed as JSON, or None for a tombstone. Raises ValueError."""
        return None if self.value is None else json.loads(self.value)


class NewRecord(NamedTuple):
    """A record to write. The writer chooses the partition and the timestamp if they are None.

    A header's name is bytes if it is not UTF-8. `line` is the record's line in its file, for error messages."""

    value: bytes | None = None
    key: bytes | None = None
    headers: Sequence[tuple[str | bytes, bytes | None]] | None = None
    partition: int | None = None
    timestamp: int | None = None
    line: int | None = None

    @classmethod
    def of(cls, record: Record) -> "NewRecord":
        return cls(record.value, record.key, exact_headers(record.headers), record.partition, record.timestamp)

    def explain(self, problem: str) -> str:
        """Puts the record's line, if it has one, before `problem`."""
        return problem if self.line is None else f"line {self.line}: {problem}"


def exact_headers(headers: Iterable[tuple[str | bytes, bytes | None]]) -> list[tuple[str | bytes, bytes | None]]:
    return [(exact_name(name), value) for name, value in headers]


def exact_name(name: str | bytes) -> str | bytes:
    """Returns the bytes of a header name that is not UTF-8, and any other name unchanged."""
    return name.raw if isinstance(name, BinaryName) else name


def name_bytes(name: str | bytes) -> bytes:
    exact = exact_name(name)
    return exact.encode() if isinstance(exact, str) else exact


def as_bytes(value: Any) -> bytes | None:
    """Encodes text as UTF-8 and other objects as JSON. Returns bytes and None unchanged. Raises TypeError."""
    if value is None or isinstance(value, bytes):
        return value
    if isinstance(value, (bytearray, memoryview)):
        return bytes(value)
    if isinstance(value, str):
        return value.encode()
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()
