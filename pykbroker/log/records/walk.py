"""The fast record parser for validating produced batches, at under a microsecond per record.

It handles records as producers normally write them. For anything unusual it returns None, and the caller falls back to
`scan`. Varints of up to two bytes are decoded inline, and offset deltas are compared in zigzag form.
"""

from collections.abc import Generator
from typing import Final

from pykbroker.errors import MalformedFrame
from pykbroker.protocol.primitives import read_varint, read_varlong

# (largest timestamp delta, smallest timestamp delta, whether any record has no key). Deltas are in milliseconds.
Walked = tuple[int, int, bool]
_NOTHING: Final[Walked] = (-(1 << 63), 1 << 63, False)
# The part of a length that the first byte of its varint holds. An odd byte means a negative length. Its entry leads
# past the end of any data, so the record is rejected. Python looks up and multiplies faster than it masks and shifts.
_LENGTH: Final = tuple(1 << 40 if byte & 1 else (byte & 127) >> 1 for byte in range(256))
STEP_RECORDS: Final = 250  # parsing this many records takes about 0.2 ms


def walk_records(data: bytes, count: int) -> Walked | None:
    """Parses the `count` > 0 records in `data`. Returns None if they are invalid, non-consecutive or unusual."""
    try:
        walked, end = _walk(data, 0, 0, count, _NOTHING)
    except (IndexError, MalformedFrame):
        return None
    return walked if end == len(data) else None


def walk_in_steps(data: bytes, count: int) -> Generator[None, None, Walked | None]:
    """Works like walk_records(), but yields between steps of STEP_RECORDS records."""
    walked, pos = _NOTHING, 0
    for first in range(0, count, STEP_RECORDS):
        if first:
            yield
        try:
            walked, pos = _walk(data, pos, first, min(first + STEP_RECORDS, count), walked)
        except (IndexError, MalformedFrame):
            return None
        if pos < 0:
            return None
    return walked if pos == len(data) else None


def _walk(data: bytes, pos: int, first: int, stop: int, before: Walked) -> tuple[Walked, int]:
    """Parses the records from index `first` at `pos` up to index `stop`, and adds them to the result `before`.

    Also returns the position after them, or -1 if a record is invalid or unusual.
    """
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
            size, pos = read_varint(data, pos)
            if size < 0:
                return before, -1
            end = pos + size
            pos += 1
        delta = data[pos]
        if delta < 128:
            pos += 1
        elif (second := data[pos + 1]) < 128:
            delta = delta - 128 + second * 128
            pos += 2
        else:
            delta, pos = read_varlong(data, pos)
            delta = delta << 1 ^ delta >> 63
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
            offset, pos = read_varint(data, pos)
            offset <<= 1
        if offset != expected:
            return before, -1
        key = data[pos]
        if key == 1:
            is_keyless = True
            pos += 1
        elif key < 128:
            pos += 1 + _LENGTH[key]
        else:
            key, pos = read_varint(data, pos)
            if key < 0:
                return before, -1
            pos += key
        value = data[pos]
        if value == 1:
            pos += 1
        elif value < 128:
            pos += 1 + _LENGTH[value]
        elif (second := data[pos + 1]) < 128:
            pos += 2 + _LENGTH[value] + second * 64
        else:
            value, pos = read_varint(data, pos)
            if value < 0:
                return before, -1
            pos += value
        pos = _skip_headers(data, pos, end) if data[pos] else pos + 1
        if pos != end:
            return before, -1
    return (largest, smallest, is_keyless), pos


def _skip_headers(data: bytes, pos: int, end: int) -> int:
    """Returns the position after a record's headers, or -1 if they are invalid. Raises MalformedFrame."""
    count, pos = read_varint(data, pos)
    if count < 0 or count > end - pos:
        return -1
    for _ in range(count):
        length, pos = read_varint(data, pos)
        if length < 0:
            return -1
        length, pos = read_varint(data, pos + length)
        if length > 0:
            pos += length
    return pos
