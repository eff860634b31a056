"""Removes repeated offset commits from the batches that a shard loads, without decoding them.

A consumer commits the same partitions again and again, so its batches differ only in offsets and timestamps. The rest
of a batch is its shape. Among consecutive batches of ordinary commits, only the first and the last of each shape are
needed. The first creates the group and the entries, in their order, and the last has the final values. Decoding the
first also validates the others, because every value is valid in the fields that differ.
"""

from collections.abc import Generator
from struct import Struct
from typing import Final

from pykbroker.errors import MalformedFrame
from pykbroker.protocol.fast_offset_record import OFFSET_COMMIT
from pykbroker.record.batch import ATTRIBUTES_OFFSET, CURRENT_MAGIC, HEADER_SIZE, LOG_OVERHEAD
from pykbroker.record.crc32c import crc32c
from pykbroker.record.varints import read_varint, read_varlong

# Base offset, length, magic, checksum, attributes, last offset delta, record count, and the first two bytes of records.
_HEADER: Final = Struct(">qi4xbIhi30xih")
# The header's part of a shape: the length, and from the attributes on, except the two timestamps.
_HEADER_LAYOUT: Final = ">8x4s9x6s16x"
_HEADER_LAYOUT_SIZE: Final = 43
_KEY_START: Final = OFFSET_COMMIT.to_bytes(2)
_VERSION_3: Final = b"\0\3"
_VERSION_4: Final = b"\0\4"
_VERSION_SIZE: Final = 2
_METADATA_AT: Final = 14  # in a value, after the version, the offset and the leader epoch
_FIELD_SIZE: Final = 8  # of a committed offset and of a commit timestamp
_MAX_ONE_BYTE_LENGTH: Final = 127
_SLICE: Final = 300  # batches to compare before yielding to other tasks (1 or 2 ms of work)
# Examining a record for a new shape costs a third as much as replaying it, which is wasted if the shape never repeats.
# So only the first records are examined, and then one in `_RECORDS_PER_EXAMINED`.
_EXAMINED_AT_FIRST: Final = 200
_RECORDS_PER_EXAMINED: Final = 16


class _Occurrences:
    """The positions of a shape's first and latest batch among consecutive ordinary commits."""

    __slots__ = ("first", "latest")

    def __init__(self) -> None:
        self.first = self.latest = -1


class _Shapes:
    """The shapes of ordinary commits that have been found in a buffer."""

    __slots__ = ("_buffer", "_credit", "_known", "_layouts")

    def __init__(self, buffer: bytes) -> None:
        self._buffer = buffer
        self._known: dict[tuple[bytes, ...], _Occurrences] = {}
        self._layouts: dict[tuple[int, int], Struct] = {}  # the latest layout for a batch size and `first_bytes`
        self._credit = _EXAMINED_AT_FIRST * _RECORDS_PER_EXAMINED

    def find(self, position: int, end: int, count: int, first_bytes: int) -> _Occurrences | None:
        """Returns the entry for the shape of a batch of `count` records, or None if it may have other records."""
        self._credit += count
        # A wrong layout finds no shape, because the lengths of a shape's parts determine its layout.
        layout = self._layouts.get((end - position, first_bytes))
        if layout and (known := self._known.get(layout.unpack_from(self._buffer, position))):
            return known
        if self._credit < 0:
            return None
        self._credit -= count * _RECORDS_PER_EXAMINED
        if (layout := _layout_of(self._buffer, position, end, count)) is None:
            return None
        self._layouts[end - position, first_bytes] = layout
        return self._known.setdefault(layout.unpack_from(self._buffer, position), _Occurrences())


def without_repeats(buffer: bytes, start: int, high_watermark: int) -> Generator[bool, None, tuple[bytes, int]]:
    """Returns the batches that must be replayed, and the number of LogEntry items in the others.

    Implements BatchFilter. It keeps damaged batches, so that decoding reports them. It also keeps batches that begin
    before `start`, which are replayed only in part, and uncommitted batches, whose older values stay visible.
    """
    view, size, find = memoryview(buffer), len(buffer), _Shapes(buffer).find
    kept: dict[int, int] = {}  # position → end
    position = commits_from = removed = compared = 0
    while position + _HEADER.size <= size:
        offset, length, magic, crc, attributes, last_delta, count, first_bytes = _HEADER.unpack_from(buffer, position)
        end = position + LOG_OVERHEAD + length
        if magic != CURRENT_MAGIC or not position + HEADER_SIZE <= end <= size:
            break
        is_ordinary = not attributes and start <= offset and offset + last_delta < high_watermark
        same = find(position, end, count, first_bytes) if is_ordinary else None
        if same is None or crc32c(view[position + ATTRIBUTES_OFFSET : end]) != crc:
            commits_from = end
        elif same.first < commits_from:
            same.first = same.latest = position
        else:
            if same.latest != same.first:
                del kept[same.latest]
                removed += count + 1
            same.latest = position
        kept[position] = end
        position = end
        compared += 1
        if compared % _SLICE == 0:
            yield False
    if not removed:
        return buffer, 0
    kept[position] = size
    return b"".join([view[position:end] for position, end in kept.items()]), removed


def _layout_of(buffer: bytes, position: int, end: int, count: int) -> Struct | None:
    """Returns the Struct that extracts the batch's shape, or None unless each record commits an offset.

    It also returns None for rare kinds of values, and for some malformed records.
    """
    parts = [_HEADER_LAYOUT]
    covered, record_end = position + _HEADER_LAYOUT_SIZE, position + HEADER_SIZE
    try:
        for _ in range(count):
            length, at = read_varint(buffer, record_end)
            record_end = at + length
            _, at = read_varlong(buffer, at + 1)  # Skip the attributes byte and the timestamp delta.
            _, at = read_varint(buffer, at)  # Skip the offset delta.
            key_size, at = read_varint(buffer, at)
            if key_size < len(_KEY_START) or not buffer.startswith(_KEY_START, at):
                return None
            value_size, at = read_varint(buffer, at + key_size)
            if buffer.startswith(_VERSION_4, at) and buffer[at + _METADATA_AT] <= _MAX_ONE_BYTE_LENGTH:
                timestamp_at = at + _METADATA_AT + buffer[at + _METADATA_AT]
            elif buffer.startswith(_VERSION_3, at):
                timestamp_at = at + value_size - _FIELD_SIZE
            else:
                return None
            if not at + _METADATA_AT < timestamp_at <= at + value_size - _FIELD_SIZE < record_end <= end:
                return None
            offset_at = at + _VERSION_SIZE
            parts.append(f"{offset_at - covered}s8x{timestamp_at - offset_at - _FIELD_SIZE}s8x")
            covered = timestamp_at + _FIELD_SIZE
    except (IndexError, MalformedFrame):  # decoding the batch reports the damage
        return None
    return Struct(f"{''.join(parts)}{end - covered}s") if covered <= end else None
