"""The .txnindex file: one entry per aborted transaction of the segment. (TransactionIndex, AbortedTxn, KIP-98)"""

from struct import Struct
from typing import NamedTuple

from pykbroker.broker.log.files import Files, sync_path, write_all
from pykbroker.broker.log.held_files import waiting_for_held_files
from pykbroker.broker.log.index.sparse_index import CorruptIndex

_ENTRY = Struct(">hqqqq")


class AbortedTransaction(NamedTuple):
    producer_id: int
    first_offset: int
    last_offset: int
    last_stable_offset: int


class TransactionIndex:
    """A segment's aborted transactions, loaded on first use. The file exists only once a transaction has aborted."""

    __slots__ = ("_entries", "_files", "base_offset", "path")

    def __init__(self, files: Files, path: str, base_offset: int) -> None:
        self._files = files
        self.path = path
        self.base_offset = base_offset
        self._entries: list[AbortedTransaction] | None = None

    @property
    def entries(self) -> list[AbortedTransaction]:
        """Returns all entries. Raises CorruptIndex for a torn file or an unknown version."""
        if self._entries is None:
            self._entries = self._load()
        return self._entries

    def _load(self) -> list[AbortedTransaction]:
        try:
            data = self._files.read_bytes(self.path)
        except FileNotFoundError:
            return []
        if len(data) % _ENTRY.size:
            raise CorruptIndex(f"{self.path}: size {len(data)} is not a multiple of {_ENTRY.size}")
        entries = []
        for version, *fields in _ENTRY.iter_unpack(data):
            if version > 0:
                raise CorruptIndex(f"{self.path}: unknown entry version {version}, expected 0")
            entries.append(AbortedTransaction(*fields))
            if entries[-1].last_offset < self.base_offset:
                raise CorruptIndex(f"{self.path}: {entries[-1]} ended before base offset {self.base_offset}")
        return entries

    @waiting_for_held_files()
    def append(self, aborted: AbortedTransaction) -> None:
        entries = self.entries
        if entries and entries[-1].last_offset >= aborted.last_offset:
            raise CorruptIndex(f"{self.path}: last offset {aborted.last_offset} is not above {entries[-1].last_offset}")
        fd = self._files.open(self.path)
        try:
            write_all(self._files, fd, _ENTRY.pack(0, *aborted), len(entries) * _ENTRY.size)
        finally:
            self._files.close(fd)
        entries.append(aborted)

    def collect(self, fetch_offset: int, upper_bound: int) -> tuple[list[AbortedTransaction], bool]:
        """Returns the aborted transactions that overlap [fetch_offset, upper_bound), and whether that list is complete.

        If it is not, the caller must also search later segments.
        """
        transactions = []
        for aborted in self.entries:
            if aborted.last_offset >= fetch_offset and aborted.first_offset < upper_bound:
                transactions.append(aborted)
            if aborted.last_stable_offset >= upper_bound:
                return transactions, True
        return transactions, False

    def truncate_to(self, offset: int) -> None:
        """Removes the transactions that ended at or after `offset`. Syncs now, since no later flush may do so."""
        kept = [aborted for aborted in self.entries if aborted.last_offset < offset]
        if len(kept) == len(self.entries):
            return
        self._entries = kept
        fd = self._files.open(self.path)
        try:
            self._files.truncate(fd, len(kept) * _ENTRY.size)
            self._files.fsync(fd)
        finally:
            self._files.close(fd)

    def reset(self) -> None:
        """Empties the index and deletes its file, before a rebuild."""
        self._entries = []
        self._files.unlink(self.path)

    def release(self) -> None:
        self._entries = None

    def flush(self) -> None:
        """Syncs the file if it exists. Thread-safe. Raises OSError."""
        sync_path(self._files, self.path)
