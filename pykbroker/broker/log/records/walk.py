"""The fast record parser for validating produced batches.

It handles records as producers normally write them. For anything unusual it returns None, and the caller falls back to
`scan`. Varints of up to two bytes are decoded inline, and offset deltas are compared in zigzag form.

An install with a C compiler replaces the loop with that of _walk.c. This module is its reference and its fallback.
"""

import struct
from collections.abc import Callable, Generator
from importlib.util import find_spec
from typing import Any, Final

# (largest timestamp delta, smallest timestamp delta, whether any record has no key). Deltas are in milliseconds.
Walked = tuple[int, int, bool]
_NOTHING: Final[Walked] = (-(1 << 63), (1 << 63) - 1, False)
# The part of a length that the first byte of its varint holds. An odd byte means a negative length. Its entry leads
# past the end of any data, so the record is rejected. Python looks up and multiplies faster than it masks and shifts.
_LENGTH: Final[tuple[int, ...]] = tuple(1 << 40 if byte & 1 else (byte & 127) >> 1 for byte in range(256))
# The size of a field and its length, by the first byte. It is 0 if the length is negative or has more bytes.
_SHORT_FIELD: Final = bytes([0 if byte & 129 else 1 + byte // 2 for byte in range(256)])
# A step ends after this many headers. A single record with more headers is unusual.
STEP_HEADERS: Final = 5000
AT_ONCE_HEADERS: Final = 10 * STEP_HEADERS
# A layout has a function that reads the count and the lengths of headers, its expected result, and their number.
_Layout = tuple[Callable[[bytes, int], tuple[int, ...]], tuple[int, ...] | None, int]
_NO_LAYOUT: Final[_Layout] = (struct.Struct("").unpack_from, None, 0)
_LAYOUTS: Final[dict[int, _Layout]] = {}  # by the size of the headers. A producer repeats a few layouts.
_MAX_LAYOUT_BYTES: Final = 1024  # this also bounds the number of layouts
_MIN_RECORDS_TO_LEARN: Final = 20


def walk_records(records: bytes | bytearray | memoryview, count: int, start: int = 0) -> Walked | None:
    """Parses `count` > 0 records from byte `start`. Returns None if they are invalid, non-consecutive or unusual.

    It also gives up after AT_ONCE_HEADERS headers.
    """
    data: Any = records if IS_COMPILED else bytes(records)  # only Python reads a copy faster than a view
    try:
        walked, pos, done = walk_step(data, start, 0, count, AT_ONCE_HEADERS, _NOTHING)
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
            walked, pos, done = walk_step(data, pos, done, min(done + STEP_RECORDS, count), STEP_HEADERS, walked)
        except (IndexError, ValueError):
            return None
    return walked if pos == len(data) else None


def _walk_step(
    data: bytes, pos: int, first: int, stop: int, headers_left: int, before: Walked, /
) -> tuple[Walked, int, int]:
    """Parses the records from index `first` at `pos` up to index `stop`, and adds them to the result `before`.

    Stops early after the record that uses up `headers_left`. Also returns the position and index of the next record.
    Raises IndexError or ValueError if a record is invalid or unusual.
    """
    last_delta, available = -1, len(data)
    may_learn = stop - first >= _MIN_RECORDS_TO_LEARN  # only once, because learning costs as much as ten records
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
            unpack, lengths, headers = _LAYOUTS.get(end - pos, _NO_LAYOUT)
            if end <= available and unpack(data, pos) == lengths:
                pos = end
            else:
                start = pos
                headers, pos = _skip_headers(data, pos)
                if may_learn and pos == end <= available and end - start <= _MAX_LAYOUT_BYTES:
                    _LAYOUTS[end - start], may_learn = _layout(data[start:end], headers), False
            headers_left -= headers
            if headers_left <= 0 and pos == end:
                return (largest, smallest, is_keyless), pos, expected // 2 + 1
        else:
            pos += 1
        if pos != end:
            raise ValueError("the record's length differs from that of its fields")
    return (largest, smallest, is_keyless), pos, stop


def _skip_headers(data: bytes, pos: int) -> tuple[int, int]:
    """Returns the number of a record's headers and the position after them. Raises IndexError, ValueError.

    As in Kafka, a key must not be null, and its bytes are not decoded.
    """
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


def _layout(headers: bytes, count: int) -> _Layout:
    """Returns the layout of valid headers. Other headers are valid too if they have the same bytes in these places."""
    pos = _read_length(headers, 0)[1]
    parts = [f"<{pos}B"]
    while pos < len(headers):
        size, after = (0, pos + 1) if headers[pos] == 1 else _read_length(headers, pos)
        parts.append(f"{after - pos}B{size}x")
        pos = after + size
    unpack = struct.Struct("".join(parts)).unpack_from
    return unpack, unpack(headers, 0), count


def _skip_field(data: bytes, pos: int) -> int:
    """Returns the position after a key or value that is not null. Raises IndexError, ValueError."""
    size, pos = _read_length(data, pos)
    return pos + size


def _read_length(data: bytes, pos: int) -> tuple[int, int]:
    """Returns a varint and the next position. Raises IndexError, or ValueError unless it is an int32 >= 0."""
    byte = data[pos]
    value = _LENGTH[byte]
    weight = 64
    while byte >= 128 and weight <= 1 << 27:
        pos += 1
        byte = data[pos]
        value += (byte & 127) * weight
        weight *= 128
    if byte >= 128 or value >= 1 << 31:
        raise ValueError("a length is negative or has more than 32 bits")
    return value, pos + 1


def _read_zigzag_long(data: bytes, pos: int) -> tuple[int, int]:
    """Returns a varlong in zigzag form and the next position. Raises IndexError, or ValueError beyond 64 bits."""
    value = 0
    for shift in range(0, 64, 7):
        byte = data[pos]
        pos += 1
        value |= (byte & 127) << shift
        if byte < 128 and (shift < 63 or byte < 2):
            return value, pos
    raise ValueError("a timestamp delta has more than 64 bits")


def _reject_truncated(module: str) -> None:
    """Raises ImportError if a compiled module's file ends within a segment, or OSError if it cannot be read.

    Linux would map such a file, and then kill the process with SIGBUS. The loaders of macOS and Windows reject it.
    """
    spec = find_spec(module)
    if spec is None or spec.origin is None:
        return
    with open(spec.origin, "rb") as file:
        content = file.read()
    if content.startswith(b"\x7fELF\x02\x01") and not _has_all_segments(content):  # 64 bits, little-endian
        raise ImportError(f"{spec.origin}: the file is truncated")


def _has_all_segments(elf: bytes) -> bool:
    try:
        first_header, header_size, count = struct.unpack_from("<32xQ14xHH", elf)
        segments = [struct.unpack_from("<8xQ16xQ", elf, first_header + header_size * index) for index in range(count)]
    except (struct.error, OverflowError):
        return False
    return all(position + size <= len(elf) for position, size in segments)


load_error: Exception | None = None  # why the compiled loop is not used, although it is installed
try:
    _reject_truncated("pykbroker.broker.log.records._walk")
    from pykbroker.broker.log.records._walk import walk_step
except ModuleNotFoundError:  # the build "plain"
    walk_step = _walk_step
except (ImportError, OSError) as error:
    walk_step, load_error = _walk_step, error

IS_COMPILED: Final = walk_step is not _walk_step
STEP_RECORDS: Final = 2500 if IS_COMPILED else 250  # parsing this many records takes at most about 0.2 ms
