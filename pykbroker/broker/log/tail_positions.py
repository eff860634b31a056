"""Caches the positions of the active segment's latest batches, so that fetches at the tail need no file lookup."""

from array import array
from bisect import bisect_left
from typing import Final

CAPACITY: Final = 512


class TailPositions:
    """The last offset and file position of each recently appended batch, at 16 bytes per batch."""

    __slots__ = ("_last_offsets", "_positions")

    def __init__(self) -> None:
        self._last_offsets = array("q")
        self._positions = array("q")

    def add(self, last_offset: int, position: int) -> None:
        self._last_offsets.append(last_offset)
        self._positions.append(position)
        if len(self._positions) > CAPACITY:
            del self._last_offsets[: CAPACITY // 2]
            del self._positions[: CAPACITY // 2]

    def find(self, offset: int, end: int) -> tuple[int, int] | None:
        """Returns (position, size) of the batch containing `offset`, or None if not cached.

        `end` is the segment size.
        """
        index = bisect_left(self._last_offsets, offset)
        count = len(self._positions)
        # `offset` may be in a batch before the first cached one, unless that cached batch is at the start of the file.
        if index == count or (index == 0 and self._positions[0] > 0):
            return None
        position = self._positions[index]
        following = self._positions[index + 1] if index + 1 < count else end
        return position, following - position

    def clear(self) -> None:
        del self._last_offsets[:]
        del self._positions[:]
