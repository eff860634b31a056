"""Keeps more data than fits in memory, in an anonymous temporary file. Small amounts need no file.

After the last write, any number of threads and forked processes may read, because no read moves the file's position.
All methods raise ValueError if the temporary file fails.
"""

import io
import marshal
import weakref
from array import array
from collections.abc import Buffer, Iterable, Iterator
from contextlib import suppress
from itertools import chain, pairwise
from typing import IO, Any

from pykbroker import system
from pykbroker.workbench.serde.record import NewRecord, new_record

MAX_OPTIONAL_BYTES = 256 << 20  # the temporary directory may be in memory
MAX_MEMORY_BYTES = 4 << 20
_OPTIONAL_SHARE = 4  # the saved file, or a local broker's log, may need the same disk
_WRITE_BYTES = 64 << 10
_BLOCK_BYTES = 128 << 10
_RECORD_BYTES = 128  # the memory of a record or a header, besides its content


class Spool:
    """Data that is appended, and later read by position or in order. Garbage collection closes the file too.

    An optional spool only saves its user from reading the input twice, so it takes at most a quarter of the free space.
    If its blocks do not fit, it drops them all, and `is_complete` becomes false.
    """

    def __init__(self, *, is_optional: bool = False) -> None:
        self.is_complete = True
        self._is_optional = is_optional
        self._file: IO[bytes] | None = None
        self._written = 0
        self._buffer = bytearray()
        self._boundaries = array("q", [0])  # of the blocks of add()
        self._max_size = MAX_OPTIONAL_BYTES

    @property
    def size(self) -> int:
        return self._written + len(self._buffer)

    def append(self, data: bytes) -> None:
        self._buffer += data
        if len(self._buffer) > (_WRITE_BYTES if self._file else MAX_MEMORY_BYTES):
            self._flush()

    def read(self, start: int, end: int) -> bytes:
        """Returns the data from `start` on. It may end before `end`, unless it is that of one call of append()."""
        if self._file is None or start >= self._written:
            return bytes(self._buffer[start - self._written : end - self._written])
        try:
            return system.read_at(self._file.fileno(), end - start, start)
        except OSError as error:
            raise ValueError(f"cannot read the temporary file of the records: {error.strerror}") from None

    def store(self, block: Any) -> tuple[int, int]:
        """Appends plain data, and returns the arguments with which load() reads it back."""
        start = self.size
        self.append(marshal.dumps(block, 2))  # later versions search for repeated objects
        return start, self.size

    def load(self, start: int, end: int) -> Any:
        return marshal.loads(self.read(start, end))

    def add(self, block: Any) -> None:
        """Appends plain data for blocks(). Do not mix it with append() or store()."""
        try:
            if self.is_complete:
                self._boundaries.append(self.store(block)[1])
        except ValueError:
            if not self._is_optional:
                raise
            self.close()

    def blocks(self) -> Iterator[Any]:
        return (self.load(start, end) for start, end in pairwise(self._boundaries))

    def close(self) -> None:
        self.is_complete = False
        self._buffer.clear()
        if self._file:
            with suppress(OSError):  # a network disk may report a failed write again, but the data is no longer needed
                self._file.close()

    def _flush(self) -> None:
        import shutil  # a small input does not pay for these imports
        import tempfile

        place = ""
        try:
            place = f" in {tempfile.gettempdir()}"
            if self._file is None:
                # The file stays open until the spool is collected.
                self._file = tempfile.TemporaryFile(buffering=0, prefix="pykbroker-spool-")  # noqa: SIM115
                weakref.finalize(self, self._file.close)
                if self._is_optional:
                    free = shutil.disk_usage(tempfile.gettempdir()).free
                    self._max_size = min(self._max_size, free // _OPTIONAL_SHARE)
            if self._is_optional and self.size > self._max_size:
                raise ValueError("the spool is full")
            while self._buffer:
                count = self._file.write(self._buffer)
                self._written += count
                del self._buffer[:count]
        except OSError as error:
            raise ValueError(
                f"cannot keep the records in a temporary file{place}: {error.strerror}. "
                "Free some space, or set TMPDIR to another directory"
            ) from None


class SpoolReader(io.RawIOBase):
    """Reads the data of append() as a file. Closing it leaves the spool open."""

    def __init__(self, spool: Spool) -> None:
        self._spool, self._position = spool, 0

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Buffer) -> int:
        view = memoryview(buffer)
        data = self._spool.read(self._position, self._position + len(view))
        view[: len(data)] = data
        self._position += len(data)
        return len(data)


class RecordSpool(Spool):
    """Iterates the records that have gone through passing(), any number of times."""

    def passing(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        block, size = [], 0
        for record in records:
            yield record
            block.append(record)
            if (size := size + _memory_of(record)) >= _BLOCK_BYTES:
                self.add(tuple(zip(*block, strict=True)))
                block, size = [], 0
        self.add(tuple(zip(*block, strict=True)))

    def __iter__(self) -> Iterator[NewRecord]:
        return map(new_record, chain.from_iterable(zip(*columns, strict=True) for columns in self.blocks()))


def pieces(records: Iterable[NewRecord], max_bytes: int) -> Iterator[list[NewRecord]]:
    """Yields the records in lists, each of which ends with the record that brings its memory to `max_bytes`."""
    piece, size = [], 0
    for record in records:
        piece.append(record)
        if (size := size + _memory_of(record)) >= max_bytes:
            yield piece
            piece, size = [], 0
    if piece:
        yield piece


def _memory_of(record: NewRecord) -> int:
    size = _RECORD_BYTES + len(record.value or b"") + len(record.key or b"")
    for name, value in record.headers or ():
        size += _RECORD_BYTES + len(name) + len(value or b"")
    return size
