"""The fast record parser for validating produced batches.

It handles records as producers normally write them. For anything unusual it returns None, and the caller falls back to
`scan`. Varints of up to two bytes are decoded inline, and offset deltas are compared in zigzag form.

An install compiles this module with mypyc if it can. The module imports nothing from pykbroker, so that it compiles
quickly. Compiled code holds the GIL until it returns or yields, so every call parses a limited number of headers.
"""

from __future__ import annotations

from collections.abc import Generator
from types import FunctionType
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    # A machine integer in compiled code. Positions and lengths stay below 2**42, so they cannot overflow.
    from mypy_extensions import i64

# (largest timestamp delta, smallest timestamp delta, whether any record has no key). Deltas are in milliseconds.
Walked = tuple[int, int, bool]
_NOTHING: Final[Walked] = (-(1 << 63), 1 << 63, False)
# The part of a length that the first byte of its varint holds. An odd byte means a negative length. Its entry leads
# past the end of any data, so the record is rejected. Python looks up and multiplies faster than it masks and shifts.
_LENGTH: Final[tuple[i64, ...]] = tuple(1 << 40 if byte & 1 else (byte & 127) >> 1 for byte in range(256))
# The size of a field and its length, by the first byte. It is 0 if the length is negative or has more bytes.
_SHORT_FIELD: Final = bytes([0 if byte & 129 else 1 + byte // 2 for byte in range(256)])
# A step ends after this many headers. A single record with more headers is unusual.
STEP_HEADERS: Final = 5000
AT_ONCE_HEADERS: Final = 10 * STEP_HEADERS


def walk_records(records: bytes | bytearray | memoryview, count: int) -> Walked | None:
    """Parses `count` > 0 records. Returns None if they are invalid, non-consecutive or unusual.

    It also gives up after AT_ONCE_HEADERS headers.
    """
    data = bytes(records)
    try:
        walked, pos, done = _walk(data, 0, 0, count, AT_ONCE_HEADERS, _NOTHING)
    except (IndexError, ValueError):
        return None
    return walked if done == count and pos == len(data) else None


def walk_in_steps(records: bytes | bytearray | memoryview, count: int) -> Generator[None, None, Walked | None]:
    """Works like walk_records(), but yields after every STEP_RECORDS records or STEP_HEADERS headers."""
    data = bytes(records)
    walked, pos, done = _NOTHING, 0, 0
    while done < count:
        if done:
            yield
        try:
            walked, pos, done = _walk(data, pos, done, min(done + STEP_RECORDS, count), STEP_HEADERS, walked)
        except (IndexError, ValueError):
            return None
    return walked if pos == len(data) else None


def _walk(data: bytes, pos: i64, first: i64, stop: i64, headers_left: i64, before: Walked) -> tuple[Walked, int, int]:
    """Parses the records from index `first` at `pos` up to index `stop`, and adds them to the result `before`.

    Stops early after the record that uses up `headers_left`. Also returns the position and index of the next record.
    Raises IndexError or ValueError if a record is invalid or unusual.
    """
    size: i64
    second: i64
    offset: i64
    last_delta = -1
    largest, smallest, is_keyless = before
    for expected in range(2 * first, 2 * stop, 2):
        size = data[pos]
        if size < 128:
            end = pos + 1 + _LENGTH[size]
            pos += 2  # also skips the unused attributes byte
        elif (second := data[pos + 1]) < 128:
            end = pos + 2 + (_LENGTH[size] + second * 64)
            pos += 3
        else:
            size, pos = _read_length(data, pos)
            end = pos + size
            pos += 1
        delta = data[pos]
        if delta < 128:
            pos += 1
        elif (second := data[pos + 1]) < 128:
            delta = delta - 128 + second * 128
            pos += 2
        else:
            delta, pos = _read_zigzag_long(data, pos)
        if delta != last_delta:
            last_delta = delta
            delta = delta >> 1 ^ -(delta & 1)
            # Avoid max() and min(): a call costs as much as parsing the rest of the record.
            if delta > largest:
                largest = delta
            if delta < smallest:
                smallest = delta
        offset = data[pos]
        if offset < 128:
            pos += 1
        elif (second := data[pos + 1]) < 128:
            offset = offset - 128 + second * 128
            pos += 2
        else:
            offset, pos = _read_length(data, pos)
            offset *= 2
        if offset != expected:
            raise ValueError("the offsets are not consecutive")
        size = data[pos]  # of the key
        if size == 1:  # null
            is_keyless = True
            pos += 1
        elif size < 128:
            pos += 1 + _LENGTH[size]
        else:
            pos = _skip_field(data, pos)
        size = data[pos]  # of the value
        if size == 1:
            pos += 1
        elif size < 128:
            pos += 1 + _LENGTH[size]
        elif (second := data[pos + 1]) < 128:
            pos += 2 + _LENGTH[size] + second * 64
        else:
            pos = _skip_field(data, pos)
        if data[pos]:
            headers, pos = _skip_headers(data, pos)
            headers_left -= headers
            if headers_left <= 0 and pos == end:
                return (largest, smallest, is_keyless), pos, expected // 2 + 1
        else:
            pos += 1
        if pos != end:
            raise ValueError("the record's length differs from that of its fields")
    return (largest, smallest, is_keyless), pos, stop


def _skip_headers(data: bytes, pos: i64) -> tuple[i64, i64]:
    """Returns the number of a record's headers and the position after them. Raises IndexError, ValueError.

    As in Kafka, a key must not be null, and its bytes are not decoded.
    """
    size: i64
    count, pos = _read_length(data, pos)
    if count > STEP_HEADERS:
        raise ValueError("too many headers for one step")
    left = count
    while left:
        left -= 1
        size = _SHORT_FIELD[data[pos]]
        pos = pos + size if size else _skip_field(data, pos)
        if size := _SHORT_FIELD[data[pos]]:
            pos += size
        elif data[pos] == 1:  # null
            pos += 1
        else:
            pos = _skip_field(data, pos)
    return count, pos


def _skip_field(data: bytes, pos: i64) -> i64:
    """Returns the position after a key or value that is not null. Raises IndexError, ValueError."""
    size, pos = _read_length(data, pos)
    return pos + size


def _read_length(data: bytes, pos: i64) -> tuple[i64, i64]:
    """Returns a varint and the next position. Raises IndexError, or ValueError unless it is an int32 >= 0."""
    byte: i64 = data[pos]
    value = _LENGTH[byte]
    weight: i64 = 64
    while byte >= 128 and weight <= 1 << 27:
        pos += 1
        byte = data[pos]
        value += (byte & 127) * weight
        weight *= 128
    if byte >= 128 or value >= 1 << 31:
        raise ValueError("a length is negative or has more than 32 bits")
    return value, pos + 1


def _read_zigzag_long(data: bytes, pos: i64) -> tuple[int, i64]:
    """Returns a varlong in zigzag form and the next position. Raises IndexError, or ValueError beyond 64 bits."""
    value = 0
    for shift in range(0, 64, 7):
        byte = data[pos]
        pos += 1
        value |= (byte & 127) << shift
        if byte < 128 and (shift < 63 or byte < 2):
            return value, pos
    raise ValueError("a timestamp delta has more than 64 bits")


IS_COMPILED: Final = not isinstance(walk_records, FunctionType)
STEP_RECORDS: Final = 2500 if IS_COMPILED else 250  # parsing this many records takes at most about 0.2 ms
