"""Extracts only the keys of a batch's records, for the cleaner's offset map. Most of a cleaning's time is spent here.

If all records have the same layout, no loop is needed: a slice such as data[start::record_size] (a "column") reads the
same byte of every record. Other batches are parsed record by record, with varints of up to two bytes decoded inline.
Both methods return None for anything unusual, and the caller then uses `spans.py`.
"""

from functools import lru_cache
from struct import Struct
from typing import NamedTuple

from pykbroker.errors import MalformedFrame
from pykbroker.record.varints import read_varint, read_varlong

# With fewer records than this, parsing them one by one is faster than slicing the batch into columns.
_MANY = 8
# Offset deltas below `_ONE_BYTE` take one byte as zigzag varints, and those below `_TWO_BYTES` take two. `_ONLY`,
# `_LOW` and `_HIGH` hold these bytes for the consecutive deltas 0, 1, 2 …
_ONE_BYTE = 64
_TWO_BYTES = 8192
_ONLY = bytes(range(0, 2 * _ONE_BYTE, 2))
_LOW = bytes(delta << 1 & 127 | 128 for delta in range(_ONE_BYTE, _TWO_BYTES))
_HIGH = bytes(delta >> 6 for delta in range(_ONE_BYTE, _TWO_BYTES))


class Keys(NamedTuple):
    """A batch's keys in order. `is_consecutive` means that the offset deltas are 0, 1, 2 …"""

    keys: list[bytes]
    is_consecutive: bool
    has_tombstone: bool


def walk_keys(data: bytes, count: int) -> Keys | None:
    """Returns the keys of the `count` records in `data`, or None if a record is invalid, keyless or unusual."""
    try:
        uniform_keys = _uniform_keys(data, count) if _MANY <= count <= _TWO_BYTES else None
        return uniform_keys or _walk(data, count)
    except (IndexError, MalformedFrame):
        return None


def _walk(data: bytes, count: int) -> Keys | None:
    keys: list[bytes] = []
    add = keys.append
    end = 0
    is_consecutive, has_tombstone = True, False
    for expected in range(0, 2 * count, 2):
        # A zigzag varint is negative if its first byte is odd, whatever its length.
        size = data[end]
        if size < 128:
            pos = end + 2  # also skips the unused attributes byte
            end += 1 + (size >> 1)
        elif (second := data[end + 1]) < 128:
            pos = end + 3
            end += 2 + ((size & 127 | second << 7) >> 1)
        else:
            length, pos = read_varint(data, end)
            end = pos + length
            pos += 1
        if data[pos] > 127:  # the timestamp delta
            pos += 1
            if data[pos] > 127:
                pos = read_varlong(data, pos - 1)[1] - 1
        offset = data[pos + 1]
        if offset < 128:
            pos += 2
        elif (second := data[pos + 2]) < 128:
            offset = offset & 127 | second << 7
            pos += 3
        else:
            offset, pos = read_varint(data, pos + 1)
            offset <<= 1
        if offset != expected:
            is_consecutive = False
        key_size = data[pos]
        pos += 1
        if key_size > 127:
            if (second := data[pos]) > 127:
                return None
            key_size = key_size & 127 | second << 7
            pos += 1
        if (size | key_size) & 1:
            return None
        key_end = pos + (key_size >> 1)
        if key_end >= end:
            return None
        add(data[pos:key_end])
        if data[key_end] & 1:
            has_tombstone = True
    return Keys(keys, is_consecutive, has_tombstone) if end == len(data) else None


def _uniform_keys(data: bytes, count: int) -> Keys | None:
    """Returns the keys if all records have the same size and key size, else None."""
    first = _columns(data, 0, min(count, _ONE_BYTE), (_ONLY,))
    if first is None:
        return None
    keys, are_tombstones, end = first
    if count > _ONE_BYTE:
        more = _columns(data, end, count - _ONE_BYTE, (_LOW, _HIGH))
        if more is None or more[1] != are_tombstones:
            return None
        keys += more[0]
        end = more[2]
    return Keys(keys, True, are_tombstones) if end == len(data) else None


def _columns(data: bytes, start: int, count: int, offsets: tuple[bytes, ...]) -> tuple[list[bytes], bool, int] | None:
    """Returns (keys, whether they are tombstones, end position) if `count` records have the same layout, else None.

    `offsets` has the expected bytes of the offset deltas. Its first item holds the first varint byte of every record,
    and its second item, if any, the second byte.
    """
    size, size_end = _short_varint(data, start)
    length = size_end - start + (size >> 1)
    end = start + count * length
    timestamp = size_end + 1  # skips the unused attributes byte
    if data[timestamp] > 127:
        return None
    key_size, key = _short_varint(data, timestamp + 1 + len(offsets))
    value = key + (key_size >> 1)
    if (size | key_size) & 1 or end > len(data) or value >= start + length:
        return None
    if not data[timestamp:end:length].isascii():
        return None
    for at, column in enumerate(offsets, timestamp + 1):
        if data[at:end:length] != column[:count]:
            return None
    for at in (*range(start, size_end), *range(timestamp + 1 + len(offsets), key), value):
        if data[at:end:length].count(data[at]) != count:
            return None
    keys = [
        key_bytes for (key_bytes,) in _struct(key - start, value - key, length).iter_unpack(memoryview(data)[start:end])
    ]
    return keys, bool(data[value] & 1), end


def _short_varint(data: bytes, pos: int) -> tuple[int, int]:
    """Returns (raw zigzag value, end position) of a varint. The value is -1 if it has more than two bytes."""
    byte = data[pos]
    if byte < 128:
        return byte, pos + 1
    second = data[pos + 1]
    return (byte & 127 | second << 7 if second < 128 else -1), pos + 2


@lru_cache(100)
def _struct(before: int, size: int, length: int) -> Struct:
    return Struct(f"{before}x{size}s{length - before - size}x")
