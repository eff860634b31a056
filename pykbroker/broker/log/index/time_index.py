"""The .timeindex file: max timestamp so far (int64) → relative offset of its batch (int32). (TimeIndex)"""

from collections.abc import Iterable, Iterator
from struct import Struct

from pykbroker.broker.log.index.sparse_index import CorruptIndex, SparseIndex


class TimeIndex(SparseIndex):
    layout = Struct(">qi")
    spare = 1
    __slots__ = ()

    def lookup(self, timestamp: int) -> tuple[int, int]:
        """Returns (timestamp, offset) of the last entry at or before `timestamp`, or (-1, base offset)."""
        entry = self.floor(timestamp, 0)
        return (entry[0], self.base_offset + entry[1]) if entry else (-1, self.base_offset)

    def entries_down_from(self, timestamp: int) -> Iterator[tuple[int, int]]:
        """Yields (timestamp, offset) of the entries at or before `timestamp`, newest first."""
        for entry_timestamp, relative in self.down_from(timestamp, 0):
            yield entry_timestamp, self.base_offset + relative

    def last_entry(self) -> tuple[int, int]:
        """Returns (timestamp, offset) of the last entry, or (-1, base offset) if the index is empty."""
        last = self.last()
        return (last[0], self.base_offset + last[1]) if last else (-1, self.base_offset)

    def maybe_append(self, timestamp: int, offset: int, *, even_if_full: bool = False) -> None:
        """Appends an entry, unless the last entry already has this timestamp or a later one."""
        entries, layout = self._entries, self.layout
        if entries:  # this branch saves seven calls for each large batch
            if len(entries) >= self._full_size and not even_if_full:
                return
            largest = layout.unpack_from(entries, -layout.size)[0]
        elif self.is_full and not even_if_full:
            return
        else:
            largest = self.last_entry()[0]
        if timestamp > largest:
            self.extend(layout.pack(timestamp, offset - self.base_offset))

    def maybe_append_all(self, entries: Iterable[tuple[int, int]]) -> None:
        """Does maybe_append() for each (timestamp, offset)."""
        pack, base_offset, largest = self.layout.pack, self.base_offset, self.last_entry()[0]
        packed = [pack(largest := time, offset - base_offset) for time, offset in entries if time > largest]
        self.extend(b"".join(packed[: max(self.max_entries - self.spare - len(self), 0)]))

    def truncate_to(self, offset: int) -> None:
        """Removes the entries at or after `offset`."""
        count = len(self)
        while count and self.entry(count - 1)[1] >= offset - self.base_offset:
            count -= 1
        self.truncate_entries(count)

    def sanity_check(self, *, is_segment_empty: bool = False) -> tuple[int, int] | None:
        """Returns the last entry. Raises CorruptIndex if it is incomplete, or has a negative value or no batch."""
        last = self.checked_last()
        if last is not None and is_segment_empty:
            raise CorruptIndex(f"{self.path}: the last entry {last} is invalid for an empty segment")
        if last is not None and (last[0] < 0 or last[1] < 0):
            raise CorruptIndex(f"{self.path}: the last entry {last} has a negative timestamp or offset")
        return last
