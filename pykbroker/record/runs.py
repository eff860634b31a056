"""Finds the records in the decompressed payload of a v2 batch, so that a search can parse only some of them."""

import re
from collections.abc import Iterator
from itertools import repeat

from pykbroker.record.batch import BatchHeader
from pykbroker.record.reader import BatchRecord, iterate_payload
from pykbroker.record.varints import read_varint

# By its first byte, the size of a record with its size prefix. Each is 0 if the varint has another form.
_ONE_BYTE = [1 + byte // 2 if byte < 128 and byte % 2 == 0 else 0 for byte in range(256)]
_TWO_BYTES = [2 + byte % 128 // 2 if byte >= 128 and byte % 2 == 0 else 0 for byte in range(256)]
_VARINT = rb"[\x80-\xff]*+."
_BEFORE_KEY = _VARINT + b"." + _VARINT + _VARINT  # the size, the attributes, the timestamp and the offset
_SHORT_KEY = rb"(?:\x01|%b)" % b"|".join(rb"\x%02x.{%d}" % (2 * size, size) for size in range(64))


def record_starts(payload: bytes) -> list[int]:
    """Returns the position of each record, and the end of the last. Raises IndexError, MalformedFrame."""
    starts, position, end = [0], 0, len(payload)
    while position < end:
        # A call costs more than the rest of the loop, so sizes of one and two bytes are looked up.
        if (size := _TWO_BYTES[payload[position]]) and (high := payload[position + 1]) < 128:
            position += size + high * 64
        elif size := _ONE_BYTE[payload[position]]:
            position += size
        else:
            size, position = read_varint(payload, position)
            position += max(size, 0)
        starts.append(position)
    return starts


def split(indexes: range, size: int) -> list[range]:
    """Returns runs of at most `size` indexes."""
    return [indexes[first : first + size] for first in range(0, len(indexes), size)]


def iterate_run(header: BatchHeader, payload: bytes, starts: list[int], run: range) -> Iterator[BatchRecord]:
    """Yields the adjacent records with the indexes in `run`. Raises InvalidRecord."""
    return iterate_payload(header._replace(record_count=len(run)), payload[starts[run.start] : starts[run.stop]])


class PartPattern:
    """Matches a regular expression at the start of keys or of values. Null and empty data always match.

    The expression can also see the bytes after the key or the value.
    """

    def __init__(self, pattern: bytes, *, is_key: bool) -> None:
        self._part = rb"(?:[\x00\x01]|%b(?:%b))" % (_VARINT, pattern)
        self._match = re.compile(_BEFORE_KEY + (b"" if is_key else _SHORT_KEY) + self._part, re.DOTALL).match
        self._is_key = is_key

    def mismatches(self, payload: bytes, starts: list[int], run: range) -> list[int]:
        """Returns the indexes in `run` whose record does not match. Raises IndexError, MalformedFrame."""
        if all(map(self._match, repeat(payload), starts[run.start : run.stop])):
            return []
        failed = [index for index in run if not self._match(payload, starts[index])]
        if self._is_key:
            return failed
        before_key, part = re.compile(_BEFORE_KEY, re.DOTALL), re.compile(self._part, re.DOTALL)

        def matches_after_any_key(index: int) -> bool:
            if (before := before_key.match(payload, starts[index])) is None:
                return False
            size, position = read_varint(payload, before.end())
            return part.match(payload, position + max(size, 0)) is not None

        return [index for index in failed if not matches_after_any_key(index)]
