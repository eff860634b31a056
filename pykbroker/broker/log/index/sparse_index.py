"""The base class of .index and .timeindex: fixed-width, ascending entries in a file, with binary search."""

import os
from bisect import bisect_right
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from struct import Struct

from pykbroker.broker.log.files import Files, sync_path, write_all
from pykbroker.broker.log.held_files import HeldForNow, waiting_for_held_files
from pykbroker.system import is_cached

# New entries are buffered up to this many bytes, or until the segment is sealed or closed.
WRITE_BYTES = 4096


class CorruptIndex(Exception):
    """The index is invalid or does not match its segment, and must be rebuilt from the segment."""


class SparseIndex:
    """An index file whose entries are pairs of integers, packed with the Struct `layout`.

    The entries are loaded into memory on first use. New entries are buffered, since recovery rebuilds any that a crash
    loses. The file grows with its entries and is not kept open. Kafka and releases up to 0.6 preallocate the file of
    the active segment instead, so trailing zeros are dropped on loading.
    """

    layout: Struct
    # Slots reserved for the final entry that is added when the segment rolls.
    spare = 0
    __slots__ = (
        "_entries",
        "_files",
        "_full_size",
        "_is_rebuilding",
        "_is_trimmed",
        "_synced_version",
        "_version",
        "_written",
        "base_offset",
        "max_entries",
        "path",
    )

    def __init__(self, files: Files, path: str, base_offset: int, max_bytes: int) -> None:
        self._files = files
        self.path = path
        self.base_offset = base_offset
        self.max_entries = max_bytes // self.layout.size
        self._full_size = (self.max_entries - self.spare) * self.layout.size
        self._entries: bytearray | None = None
        # Bytes of the entries that are in the file already.
        self._written = 0
        # Whether the file is known to exist and to end after the written entries.
        self._is_trimmed = False
        self._is_rebuilding = False
        # `_version` counts the changes of the file. `_synced_version` is the last version that is known to be on disk.
        self._version = self._synced_version = 0

    @property
    def entries(self) -> bytearray:
        if self._entries is None:
            self._entries = self._load()
            self._written = len(self._entries)
        return self._entries

    @property
    def is_loaded(self) -> bool:
        return self._entries is not None

    @property
    def is_known_empty(self) -> bool:
        """Whether the index is loaded and has no entry. Thread-safe."""
        entries = self._entries
        return entries is not None and not entries

    def may_be_preallocated(self) -> bool:
        """Returns whether the file has the maximum size. Raises OSError."""
        return self._file_size() >= self.max_entries * self.layout.size

    def is_at_hand(self) -> bool:
        """Returns whether the entries are in memory or the page cache, so reading will not block. Raises OSError."""
        if self._entries is not None:
            return True
        try:
            fd = self._files.open(self.path, os.O_RDONLY)
        except FileNotFoundError:
            return True
        try:
            return is_cached(fd, 0, self._files.size(fd))
        finally:
            self._files.close(fd)

    def _load(self) -> bytearray:
        try:
            data = bytearray(self._files.read_bytes(self.path))
        except FileNotFoundError:
            self._is_trimmed = False
            return bytearray()
        size = len(data)
        del data[size - size % self.layout.size :]
        if len(data) >= self.max_entries * self.layout.size:
            data = self.without_preallocated_tail(data)
        self._is_trimmed = len(data) == size
        return data

    def without_preallocated_tail(self, data: bytearray) -> bytearray:
        """Strips the preallocated zeros from the end of `data`. Zero bytes that belong to the last entry are kept.

        Do not use this on a trimmed file. There, an entry of only zeros is valid and means timestamp 0 at the base
        offset.
        """
        size = self.layout.size
        used = len(data.rstrip(b"\0"))
        del data[(used + size - 1) // size * size :]
        return data

    def __len__(self) -> int:
        return len(self.entries) // self.layout.size

    def __iter__(self) -> Iterator[tuple[int, int]]:
        """Iterates over the raw entries, with relative offsets."""
        return self.layout.iter_unpack(self.entries)

    @property
    def is_full(self) -> bool:
        entries = self._entries
        return len(self.entries if entries is None else entries) >= self._full_size

    def entry(self, index: int) -> tuple[int, int]:
        return self.layout.unpack_from(self.entries, index * self.layout.size)

    def last(self) -> tuple[int, int] | None:
        """Returns the last entry. If the index is not loaded, reads only that entry where possible."""
        if self._entries is None:
            return self._last_of_file(self._file_size())
        count = len(self)
        return self.entry(count - 1) if count else None

    def _file_size(self) -> int:
        try:
            return self._files.size_of(self.path)
        except FileNotFoundError:
            return 0

    def _last_of_file(self, size: int) -> tuple[int, int] | None:
        width = self.layout.size
        if size < width:
            self._entries = bytearray()  # the file is too small to have an entry
            return None
        if size >= self.max_entries * width:  # the file may be preallocated, so load it to find the last real entry
            count = len(self)
            return self.entry(count - 1) if count else None
        with self._opened(os.O_RDONLY) as fd:
            return self.layout.unpack(self._files.pread(fd, width, (size // width - 1) * width))

    def checked_last(self) -> tuple[int, int] | None:
        """Returns the last entry. Raises CorruptIndex if the file is missing, ends mid-entry, or was not trimmed.

        A file that was not trimmed counts as corrupt because its final entries may never have been written.
        """
        try:
            size = self._files.size_of(self.path)
        except FileNotFoundError:
            raise CorruptIndex(f"{self.path} is missing") from None
        if size % self.layout.size:
            raise CorruptIndex(f"{self.path}: size {size} is not a multiple of {self.layout.size}")
        last = self._last_of_file(size)
        is_full_size = self._entries is not None and len(self._entries) < size
        if is_full_size or (last == (0, 0) and size > self.layout.size):
            raise CorruptIndex(f"{self.path} ends in zeros: it was not trimmed")
        return last

    def count_up_to(self, key: int, field: int) -> int:
        """Returns the number of entries whose `field` is at most `key`."""
        return bisect_right(range(len(self)), key, key=lambda index: self.entry(index)[field])

    def floor(self, key: int, field: int) -> tuple[int, int] | None:
        """Returns the last entry whose `field` is at most `key`, or None."""
        count = self.count_up_to(key, field)
        return self.entry(count - 1) if count else None

    def down_from(self, key: int, field: int) -> Iterator[tuple[int, int]]:
        """Yields the entries whose `field` is at most `key`, last first.

        Each entry is compared with `key`, because a corrupt file may be unsorted.
        """
        for index in range(self.count_up_to(key, field) - 1, -1, -1):
            entry = self.entry(index)
            if entry[field] <= key:
                yield entry

    def extend(self, packed: bytes | bytearray) -> None:
        """Adds entries that are packed with `layout`. Raises OSError."""
        entries = self._entries or self.entries
        entries += packed
        # Write the first entry immediately, so that tools find an index for a segment that needs one.
        if (not self._written or len(entries) - self._written >= WRITE_BYTES) and not self._is_rebuilding:
            # If another program locks the file, the entries stay buffered until the next write.
            with suppress(HeldForNow):
                self._write_pending()

    def _write_pending(self) -> None:
        if self._entries is not None and self._written < len(self._entries):
            self._write(self._entries)

    def _write(self, entries: bytearray) -> None:
        """Writes the buffered entries, and makes the file end after them."""
        is_replaced = not self._written and not self._is_trimmed
        with self._opened(os.O_RDWR | os.O_CREAT | (os.O_TRUNC if is_replaced else 0)) as fd:
            if self._written and not self._is_trimmed:
                self._files.truncate(fd, self._written)
            if self._written < len(entries):
                write_all(self._files, fd, entries[self._written :], self._written)
        self._written, self._is_trimmed = len(entries), True
        self._version += 1

    @contextmanager
    def _opened(self, flags: int) -> Iterator[int]:
        fd = self._files.open(self.path, flags)
        try:
            yield fd
        finally:
            self._files.close(fd)

    def truncate_entries(self, count: int) -> None:
        """Truncates the index and its file to the first `count` entries. Raises OSError."""
        if not count and self._entries is None:
            self.begin_empty()  # No entry remains, so the file need not be loaded.
        del self.entries[count * self.layout.size :]
        if len(self.entries) < self._written:
            self._written, self._is_trimmed = len(self.entries), False
        self.trim()

    def begin_empty(self) -> None:
        """Starts without entries, and without touching the file. The first entry or trim() creates or replaces it."""
        self._entries, self._written, self._is_trimmed = bytearray(), 0, False

    def begin_rebuild(self) -> None:
        """Deletes the file until trim(), so that an interrupted rebuild leaves no partial index. Raises OSError."""
        self._files.unlink(self.path)
        self.begin_empty()
        self._is_rebuilding = True

    def trim(self) -> None:
        """Makes the file hold exactly the entries, creating it where it is missing. Raises OSError."""
        entries = self.entries
        if not self._is_trimmed or self._written < len(entries):
            with waiting_for_held_files():
                self._write(entries)
        self._is_rebuilding = False

    def mark_unsynced(self) -> None:
        """Makes the next flush() sync the file, which another process may have changed."""
        self._version += 1

    def flush(self) -> None:
        """Syncs the file if it has changed. Thread-safe, even while the segment is being deleted. Raises OSError."""
        if (version := self._version) != self._synced_version:
            sync_path(self._files, self.path)
            self._synced_version = version

    def release(self) -> None:
        """Writes buffered entries and frees the memory. The entries are reloaded on demand."""
        self._write_pending()
        if self._entries:  # An empty index stays loaded, so that its file need not be read again.
            self._entries = None
            self._written = 0

    def abandon(self) -> None:
        """Releases the index of a discarded log. If another program locks the file, drops the buffered entries."""
        try:
            self.release()
        except HeldForNow:
            self._entries, self._written = None, 0
