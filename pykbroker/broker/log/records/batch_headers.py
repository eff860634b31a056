"""Reads the headers of the batches in a segment file, without their records. (FileLogInputStream)"""

from collections.abc import Iterator
from typing import NamedTuple

from pykbroker.broker.log.files import Files, LogFile
from pykbroker.broker.log.page_cache import NeedsDisk
from pykbroker.broker.log.records.soundness import header_at
from pykbroker.record.batch import CURRENT_MAGIC, HEADER_SIZE, BatchHeader, batch_length_at
from pykbroker.system import is_cached


class BatchAt(NamedTuple):
    """The location, offsets and max timestamp (in milliseconds) of a batch of any magic in a segment."""

    position: int
    size: int
    magic: int
    base_offset: int
    last_offset: int
    max_timestamp: int
    header: BatchHeader | None  # None for magic 0 and 1, whose base offset is their last offset

    def is_at(self, timestamp: int, offset: int) -> bool:
        """Returns whether the time index entry (timestamp, offset) matches this batch."""
        return (self.max_timestamp, self.last_offset) == (timestamp, offset)


def read_headers(
    files: Files, file: LogFile, position: int, end: int, chunk_size: int, must_not_block: bool
) -> Iterator[BatchAt]:
    """Yields each complete batch between the bytes `position` and `end`. Raises as LogSegment.batches() does."""
    chunk = b""
    start = position
    while position < end:
        at = position - start
        if len(chunk) - at < min(HEADER_SIZE, end - position):
            length = min(chunk_size, end - position)
            if must_not_block and not is_cached(file.fileno(), position, length):
                raise NeedsDisk
            chunk, start, at = files.pread(file.fileno(), length, position), position, 0
        size = batch_length_at(chunk, at)
        if size is None or position + size > end:
            return
        header = header_at(chunk, at, size)
        magic, first = header.magic, header.base_offset
        last = first + header.last_offset_delta
        yield BatchAt(
            position, size, magic, first, last, header.max_timestamp, header if magic == CURRENT_MAGIC else None
        )
        position += size
