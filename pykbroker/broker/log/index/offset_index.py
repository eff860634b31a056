"""The .index file: relative offset (int32) → position in the segment (int32). (OffsetIndex)"""

from collections.abc import Iterable, Iterator
from struct import Struct

from pykbroker.broker.log.index.sparse_index import CorruptIndex, SparseIndex


class OffsetIndex(SparseIndex):
    layout = Struct(">ii")
    __slots__ = ()

    def lookup(self, offset: int) -> int:
        """Returns the position of the last indexed batch that ends at or before `offset`, or 0 if there is none."""
        entry = self.floor(offset - self.base_offset, 0)
        return entry[1] if entry else 0

    def entries_down_from(self, offset: int) -> Iterator[tuple[int, int]]:
        """Yields (last offset, position) of the indexed batches that end at or before `offset`, newest first."""
        for relative, position in self.down_from(offset - self.base_offset, 0):
            yield self.base_offset + relative, position

    def append(self, offset: int, position: int) -> None:
        """Adds an entry for the batch at `position`, whose last offset is `offset`."""
        self.extend(self.layout.pack(offset - self.base_offset, position))

    def append_all(self, entries: Iterable[tuple[int, int]]) -> None:
        """Does append() for each (offset, position)."""
        pack, base_offset = self.layout.pack, self.base_offset
        self.extend(b"".join([pack(offset - base_offset, position) for offset, position in entries]))

    def truncate_to(self, offset: int) -> None:
        """Removes the entries at or after `offset`."""
        self.truncate_entries(self.count_up_to(offset - self.base_offset - 1, 0))

    def sanity_check(self, segment_size: int) -> None:
        """Raises CorruptIndex if the file is incomplete or its last entry points outside the segment."""
        last = self.checked_last()
        if last is not None and not (last[0] >= 0 and 0 <= last[1] < segment_size):
            raise CorruptIndex(f"{self.path}: the last entry {last} is invalid for a segment of {segment_size} bytes")
