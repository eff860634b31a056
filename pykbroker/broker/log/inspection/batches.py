"""Scans the batches of a segment or metadata snapshot, verifies checksums, and continues past corrupt data."""

import math
import os
from collections.abc import Iterator
from struct import Struct
from types import TracebackType
from typing import NamedTuple, Self

from pykbroker import system
from pykbroker.broker.log.records.soundness import CHECKSUMS, header_at
from pykbroker.errors import KafkaError
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.record.batch import (
    CURRENT_MAGIC,
    DEFINED_ATTRIBUTE_BITS,
    HEADER_SIZE,
    LOG_OVERHEAD,
    MAGIC_OFFSET,
    MIN_LEGACY_LENGTH,
    BatchHeader,
    batch_length_at,
    unpack_header,
)
from pykbroker.record.damage import CorruptBatch

CHUNK = 1 << 20
_SEARCH_BYTES = 4096  # much less than CHUNK, so that a short search uses the cached chunk
_INT64 = Struct(">q")


class ByteFile:
    """A read-only file that caches the last chunk read."""

    def __init__(self, path: str, part: range | None = None) -> None:
        """With `part`, only those bytes are the file, as for a member of an archive. Raises OSError."""
        self.path = path
        self._fd = system.open_file(path, os.O_RDONLY)
        self.size = os.fstat(self._fd).st_size if part is None else len(part)
        self.checksummed_bytes = 0
        self._part = part
        self._flips: dict[int, int] = {}  # masks by position
        self._chunk = b""
        self._start = 0

    def read(self, position: int, length: int) -> bytes:
        """Returns `length` bytes from `position`, or fewer at the end of the file."""
        at = position - self._start
        if at < 0 or at + length > len(self._chunk):
            if length > CHUNK:
                return self._pread(position, length)
            self._chunk, self._start, at = self._pread(position, CHUNK), position, 0
        return self._chunk[at : at + length]

    def flip(self, position: int, mask: int) -> None:
        """Makes later reads return the byte at `position` with these bits inverted. The file does not change."""
        self._flips[position], self._chunk = mask, b""

    def _pread(self, position: int, length: int) -> bytes:
        start = position
        if self._part is not None:
            start, length = self._part.start + position, max(min(length, self.size - position), 0)
        try:
            data = system.read_at(self._fd, length, start)
            while len(data) < length and (more := system.read_at(self._fd, length - len(data), start + len(data))):
                data += more
        except OSError as error:
            error.filename = self.path  # errors on a file descriptor carry no file name
            raise
        for place, mask in self._flips.items():
            if 0 <= (at := place - position) < len(data):
                data = data[:at] + bytes([data[at] ^ mask]) + data[at + 1 :]
        return data

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        os.close(self._fd)


class FoundBatch(NamedTuple):
    """A whole batch of any magic. It is valid unless it is part of BadBytes. `header` is None for magic 0 and 1."""

    file: ByteFile
    position: int
    size: int
    magic: int
    base_offset: int
    last_offset: int
    max_timestamp: int
    header: BatchHeader | None

    def data(self) -> bytes:
        return self.file.read(self.position, self.size)


class BadBytes(NamedTuple):
    """A range of bytes that is not a valid batch. `offset` is the base offset in its header, or -1 if unreadable.

    If the range begins with a whole batch whose checksum or offsets are wrong, `batch` is that batch.
    """

    position: int
    length: int
    kind: str
    offset: int
    message: str
    batch: FoundBatch | None = None


class _Bad(Exception):
    """An invalid batch. `batch` is given if the size in its header is plausible."""

    def __init__(self, kind: str, message: str, *, batch: FoundBatch | None = None, offset: int = -1) -> None:
        super().__init__(message)
        self.kind = kind
        self.batch = batch
        self.offset = offset


def scan(
    file: ByteFile, base_offset: int, *, start: int = 0, max_checksummed_bytes: float = math.inf
) -> Iterator[FoundBatch | BadBytes]:
    """Yields each batch or corrupt range from byte `start`, a batch boundary.

    Offsets must ascend from `base_offset`. Overlapping length fields can make the search for the next valid batch
    quadratic. After `max_checksummed_bytes` it gives up, and the corrupt range is the rest of the file.
    """
    position, last_offset = start, base_offset - 1
    while position < file.size:
        try:
            batch = _batch_at(file, position, base_offset, last_offset)
        except _Bad as bad:
            size = bad.batch.size if bad.batch else 0
            end = _next_good(file, position, size, base_offset, last_offset, max_checksummed_bytes)
            yield BadBytes(position, end - position, bad.kind, bad.offset, str(bad), bad.batch)
            position = end
            continue
        yield batch
        position += batch.size
        last_offset = batch.last_offset


def walk(file: ByteFile, base_offset: int, *, start: int = 0) -> Iterator[FoundBatch | BadBytes]:
    """Yields each batch from byte `start`, valid or not, by following the length fields as Kafka does.

    Unlike scan(), it never searches, so it reads each byte once. An impossible length ends it.
    """
    position, last_offset = start, base_offset - 1
    while position < file.size:
        try:
            batch = _batch_at(file, position, base_offset, last_offset)
        except _Bad as bad:
            length = stated_size(file, position) or file.size - position
            yield BadBytes(position, length, bad.kind, bad.offset, str(bad), bad.batch)
            position += length
            if bad.kind == "offsets":  # the previous offset may be the wrong one, so it must not fault all later ones
                last_offset = base_offset - 1
            continue
        yield batch
        position += batch.size
        last_offset = batch.last_offset


def stated_size(file: ByteFile, position: int) -> int:
    """Returns the size of the batch at `position` by its length field, or 0 if no batch of that size can be there."""
    length = int.from_bytes(file.read(position, LOG_OVERHEAD)[-4:], signed=True)
    return LOG_OVERHEAD + length if MIN_LEGACY_LENGTH <= length <= file.size - position - LOG_OVERHEAD else 0


def read_as_v2(file: ByteFile, position: int) -> tuple[BatchHeader, bool] | None:
    """Returns the header of a whole batch with a magic of 2 or more, and whether its checksum is right."""
    if stated_size(file, position) < HEADER_SIZE:
        return None
    header = unpack_header(file.read(position, HEADER_SIZE))
    if header.magic < CURRENT_MAGIC:
        return None
    return header, _checksum(file, position, header._replace(magic=CURRENT_MAGIC)) == header.crc


def _batch_at(file: ByteFile, position: int, base_offset: int, last_offset: int) -> FoundBatch:
    """Parses the batch at `position`. Raises `_Bad` if it is invalid."""
    head = file.read(position, HEADER_SIZE)
    left = file.size - position
    if left >= HEADER_SIZE and not any(head):
        raise _Bad("zeros", f"found zeros instead of a batch, with {left} bytes left in the file")
    try:
        size = batch_length_at(head, 0)
    except KafkaError as error:
        raise _Bad("framing", error.message or str(error)) from None
    if size is None:
        raise _Bad("torn", f"the file ends within a batch's header: {left} bytes are left")
    offset: int = _INT64.unpack_from(head)[0]
    if size > left:
        raise _Bad("torn", f"a batch of {size} bytes, but only {left} are left in the file", offset=offset)
    try:
        header = header_at(head, 0, size)
    except CorruptBatch as error:
        raise _Bad("framing", error.message or str(error)) from None
    magic, last = header.magic, header.last_offset
    batch = FoundBatch(
        file, position, size, magic, offset, last, header.max_timestamp, header if magic == CURRENT_MAGIC else None
    )
    if (computed := _checksum(file, position, header)) != header.crc:
        message = f"checksum of {size} bytes is {computed:#010x}, but the batch stores {header.crc:#010x}"
        raise _Bad("checksum", message, batch=batch, offset=offset)
    if not last_offset < offset <= last <= base_offset + INT32_MAX:
        message = f"a batch of offsets {offset} to {last} is out of order after offset {last_offset}"
        raise _Bad("offsets", message, batch=batch, offset=offset)
    return batch


def _checksum(file: ByteFile, position: int, header: BatchHeader) -> int:
    """Computes a batch's checksum in chunks, because a corrupt length may span the rest of the file."""
    start, checksum = CHECKSUMS[header.magic]
    computed, end = 0, position + header.size_in_bytes
    file.checksummed_bytes += header.size_in_bytes
    for at in range(position + start, end, CHUNK):
        computed = checksum(file.read(at, min(CHUNK, end - at)), computed)
    return computed


def _next_good(file: ByteFile, position: int, size: int, base_offset: int, last_offset: int, limit: float) -> int:
    """Returns the position of the next valid batch, or the file size if there is none."""
    end = position + size
    if size and (end >= file.size or _is_good(file, end, base_offset, last_offset)):
        return end
    start = position + 1
    while start + HEADER_SIZE <= file.size:
        chunk = file.read(start, min(CHUNK, _SEARCH_BYTES))
        for at in _candidates(chunk, base_offset, last_offset, file.size - start):
            if file.checksummed_bytes > limit:
                return file.size
            if _is_good(file, start + at, base_offset, last_offset):
                return start + at
        start += max(len(chunk) - HEADER_SIZE + 1, 1)
    return file.size


def _candidates(chunk: bytes, base_offset: int, last_offset: int, left: int) -> Iterator[int]:
    """Yields the positions in `chunk` that look like a batch header. The checksum is not verified."""
    magic_at = chunk.find(CURRENT_MAGIC, MAGIC_OFFSET)
    while magic_at >= 0:
        at = magic_at - MAGIC_OFFSET
        if at + HEADER_SIZE > len(chunk):
            return
        header = unpack_header(chunk, at)
        if (
            last_offset < header.base_offset <= base_offset + INT32_MAX
            and HEADER_SIZE - LOG_OVERHEAD <= header.batch_length <= left - at - LOG_OVERHEAD
            and 0 <= header.attributes <= DEFINED_ATTRIBUTE_BITS
            and 0 <= header.record_count <= header.last_offset_delta + 1
            and header.partition_leader_epoch >= -1
        ):
            yield at
        magic_at = chunk.find(CURRENT_MAGIC, magic_at + 1)


def _is_good(file: ByteFile, position: int, base_offset: int, last_offset: int) -> bool:
    try:
        _batch_at(file, position, base_offset, last_offset)
    except _Bad:
        return False
    return True
