"""Reads the original records, to copy them into the dead letter queue. (ShareGroupDLQRecordFetcher)"""

from collections.abc import Callable, Iterator
from typing import Final

from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.record.batch import CURRENT_MAGIC, MAGIC_OFFSET, iterate_frames, parse_header
from pykbroker.record.legacy import last_offset_at
from pykbroker.record.reader import BatchRecord, iterate_records

LOG = get_logger("pykbroker.share")

NOTHING: Final = (None, None)

# Returns whole batches, starting with the one that holds the offset, or b"" at the log end. Raises KafkaError.
ReadLog = Callable[[int], bytes]


class Copies:
    """Reads keys and values from the log lazily. Offsets must be requested in ascending order."""

    def __init__(self, read: ReadLog, first_offset: int, max_bytes: int) -> None:
        self._records = _records(read, first_offset, max_bytes)
        self._next = next(self._records, None)

    def at(self, offset: int) -> tuple[bytes | None, bytes | None]:
        """Returns the record's (key, value), or NOTHING if it is deleted or unreadable."""
        while self._next is not None and self._next.offset < offset:
            self._next = next(self._records, None)
        if self._next is None or self._next.offset != offset:
            return NOTHING
        return self._next.key, self._next.value


def _records(read: ReadLog, offset: int, max_bytes: int) -> Iterator[BatchRecord]:
    """Yields the records from `offset` on. Skips batches that are corrupt or decompress to more than `max_bytes`."""
    while True:
        try:
            data = read(offset)
            batches = [data[position : position + size] for position, size in iterate_frames(data)]
        except KafkaError as error:
            LOG.info("Records from offset %d on are not copied to the dead letter queue: %s", offset, error)
            return
        if not batches:
            return
        for batch in batches:
            yield from _records_of(batch, max_bytes)
            offset = _next_offset(batch)


def _records_of(batch: bytes, max_bytes: int) -> list[BatchRecord]:
    if batch[MAGIC_OFFSET] == CURRENT_MAGIC and parse_header(batch).is_control:
        return []
    try:
        return list(iterate_records(batch, max_decompressed=max_bytes))
    except KafkaError as error:
        LOG.info(
            "A batch that ends at offset %d is not copied to the dead letter queue: %s", _next_offset(batch), error
        )
        return []


def _next_offset(batch: bytes) -> int:
    if batch[MAGIC_OFFSET] == CURRENT_MAGIC:
        return parse_header(batch).next_offset
    return last_offset_at(batch, 0) + 1
