"""Confluent's framing, which names the schema of a key or value.

A zero byte is followed by a schema id of four bytes, and a one by a GUID of sixteen. These bytes precede the data, or
are in a header. Protobuf's message indexes follow them in both places.
"""

from collections.abc import Sequence
from typing import NamedTuple

FRAME_BYTES = 5
_GUID_FRAME_BYTES = 17
MAX_LIKELY_ID = 2**24  # a larger id is probably the start of other binary data
KEY_HEADER, VALUE_HEADER = "__key_schema_id", "__value_schema_id"
AVRO_CONTAINER = b"Obj\x01"
# Matches at the start of data that has a schema only if a header names one.
NO_SCHEMA_PATTERN = rb"[^\x00\x01O]|O(?!%b)" % AVRO_CONTAINER[1:]

SchemaKey = int | str  # an id, or a GUID in its usual spelling
Headers = Sequence[tuple[str | bytes, bytes | None]]


class Frame(NamedTuple):
    """`payload` is the input of Schema.decode(), so for Protobuf it starts with the message indexes."""

    key: SchemaKey
    payload: bytes
    is_in_header: bool = False


def schema_id(data: bytes) -> int | None:
    """Returns the schema id, or None if `data` is not framed. Other binary data can look framed by chance."""
    return int.from_bytes(data[1:FRAME_BYTES]) if len(data) >= FRAME_BYTES and data[0] == 0 else None


def frame_of(data: bytes | None, headers: Headers = (), *, is_key: bool = False) -> Frame | None:
    """Returns the frame of a key or value, or None. As in Java's client, the last header overrides the prefix."""
    if data is None:
        return None
    name = KEY_HEADER if is_key else VALUE_HEADER
    for header, content in reversed(headers):
        if header in (name, name.encode()) and content and (frame := _split(content)):
            return Frame(frame.key, frame.payload + data, is_in_header=True)
    return _split(data)


def schema_keys(key: bytes | None, value: bytes | None, headers: Headers) -> set[SchemaKey]:
    """Returns the ids and GUIDs that the decoder needs for a record."""
    frames = frame_of(key, headers, is_key=True), frame_of(value, headers)
    return {frame.key for frame in frames if frame}


def has_schema(key: bytes | None, value: bytes | None, headers: Headers) -> bool:
    """Returns whether the key or the value seems to name a schema, or to contain one."""
    return part_has_schema(key, headers, is_key=True) or part_has_schema(value, headers)


def part_has_schema(data: bytes | None, headers: Headers, *, is_key: bool = False) -> bool:
    """Works like has_schema(), for only the key or only the value."""
    if data is None or (not headers and data.startswith(b"{")):
        return False
    return (
        schema_id(data) is not None
        or data.startswith(AVRO_CONTAINER)
        or frame_of(data, headers, is_key=is_key) is not None
    )


def framed(number: int, payload: bytes) -> bytes:
    """Puts the schema id before the result of Schema.encode()."""
    return b"\0" + number.to_bytes(FRAME_BYTES - 1) + payload


def with_payload(data: bytes, frame: Frame, payload: bytes) -> bytes:
    """Returns `data` with another payload, which must have the same message indexes. `frame` is that of `data`."""
    if frame.is_in_header:
        return payload[len(frame.payload) - len(data) :]
    return data[: len(data) - len(frame.payload)] + payload


def with_schema_key(data: bytes, headers: Headers, key: SchemaKey, *, is_key: bool = False) -> tuple[bytes, Headers]:
    """Returns the data and the headers with another id or GUID, in the place where frame_of() finds it."""
    start = framed(key, b"") if isinstance(key, int) else b"\1" + bytes.fromhex(key.replace("-", ""))
    for index in reversed(range(len(headers))):
        if frame := frame_of(b"", [headers[index]], is_key=is_key):
            return data, [*headers[:index], (headers[index][0], start + frame.payload), *headers[index + 1 :]]
    frame = _split(data)
    return start + frame.payload if frame else data, headers


def without_schema_header(headers: Headers, *, is_key: bool = False) -> list[tuple[str | bytes, bytes | None]]:
    """Removes the header that names a schema, which would override the prefix of newly encoded data."""
    name = KEY_HEADER if is_key else VALUE_HEADER
    return [header for header in headers if header[0] not in (name, name.encode())]


def _split(data: bytes) -> Frame | None:
    if (number := schema_id(data)) is not None:
        return Frame(number, data[FRAME_BYTES:])
    if len(data) >= _GUID_FRAME_BYTES and data[0] == 1:
        digits = data[1:_GUID_FRAME_BYTES].hex()
        guid = "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))
        return Frame(guid, data[_GUID_FRAME_BYTES:])
    return None
