"""Records as tests see them, typed as the clients type them."""

import json
from typing import Any, NamedTuple


class Record(NamedTuple):
    """`timestamp` in milliseconds since 1970."""

    topic: str
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]
    timestamp: int

    @property
    def text(self) -> str:
        """The value as UTF-8. Raises UnicodeDecodeError."""
        return (self.value or b"").decode()

    @property
    def json(self) -> Any:
        """What the value says as JSON; None for a tombstone. Raises ValueError."""
        return None if self.value is None else json.loads(self.value)


class NewRecord(NamedTuple):
    """A record to write; the kit chooses a partition and a timestamp that are None.

    `line` is the record's line in its file. It is only used in error messages."""

    value: bytes | None = None
    key: bytes | None = None
    headers: list[tuple[str, bytes | None]] | None = None
    partition: int | None = None
    timestamp: int | None = None
    line: int | None = None

    @classmethod
    def of(cls, record: Record) -> "NewRecord":
        return cls(record.value, record.key, record.headers, record.partition, record.timestamp)


def as_bytes(value: Any) -> bytes | None:
    """Bytes as they are, text as UTF-8, None a tombstone, all else as JSON. Raises TypeError."""
    if value is None or isinstance(value, bytes):
        return value
    if isinstance(value, (bytearray, memoryview)):
        return bytes(value)
    if isinstance(value, str):
        return value.encode()
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()
