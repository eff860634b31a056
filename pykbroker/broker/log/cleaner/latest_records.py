"""The inverse of the offset map: whether an offset holds the latest record of its key.

The offset map has every key of the offset range that it was built from. A record in that range is therefore retained if
and only if its offset is in the map, so the cleaner need not read its key.
"""

from pykbroker.broker.log.cleaner.offset_map import OffsetMap

WINDOW = 4 * 1024 * 1024


class LatestRecords:
    """Keeps one byte per offset, which is 1 if the offset holds the latest record of its key.

    The bytes cover only a window of offsets, which moves along the log.
    """

    def __init__(self, offset_map: OffsetMap, first_offset: int, window: int = WINDOW) -> None:
        """The map must cover all offsets from `first_offset` to its `latest_offset` before among() is called."""
        self._size = window
        self._map = offset_map
        self._first = first_offset
        self._window_start = 0
        self._window = b""

    def among(self, first: int, last: int) -> bytes | None:
        """Returns one byte per offset from `first` to `last`, or None if the answer is unknown for this range.

        The byte is 1 if the offset holds the latest record of its key, else 0.
        """
        if first < self._first or last > self._map.latest_offset or last - first >= self._size:
            return None
        start = first - self._window_start
        if start < 0 or last - self._window_start >= len(self._window):
            self._move_to(first)
            start = 0
        return self._window[start : start + last - first + 1]

    def _move_to(self, start: int) -> None:
        end = min(start + self._size, self._map.latest_offset + 1)
        window = bytearray(end - start)
        for offset in self._map.offsets():
            if start <= offset < end:
                window[offset - start] = 1
        self._window_start, self._window = start, bytes(window)
