"""Reads record batches for a share fetch: their offsets, and the bytes to send. (ShareFetchUtils)

Only the batches that may be acquired are read, because a fetch may find megabytes but acquire a few hundred records.
As in Kafka, the records of magic 2 batches are not validated. A batch that must be parsed but is corrupt ends the
response, whereas Kafka returns an error even if good batches precede it.
"""

from collections.abc import Iterable
from typing import NamedTuple, Protocol

from pykbroker.broker.log.records.stored import offsets_of
from pykbroker.broker.log.segment import Region
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.share_fetch import AcquiredRecords
from pykbroker.record.batch import (
    CURRENT_MAGIC,
    HEADER_SIZE,
    MAGIC_OFFSET,
    BatchHeader,
    batch_length_at,
    unpack_header,
)
from pykbroker.record.control import ControlType, control_type_of
from pykbroker.record.damage import CorruptBatch
from pykbroker.record.reader import iterate_records
from pykbroker.system import read_at

CHUNK = 256 * 1024  # bytes per read from a segment file


class Batch(NamedTuple):
    """A log batch of `size` bytes at `position`.

    `header` is None for magic 0 and 1. `is_abort` marks an abort marker, and is only set if the fetch has aborted
    transactions.
    """

    base_offset: int
    last_offset: int
    position: int
    size: int
    header: BatchHeader | None
    is_abort: bool = False


class Aborted(Protocol):
    @property
    def producer_id(self) -> int: ...
    @property
    def first_offset(self) -> int: ...


class FetchedRecords:
    """The batches read for a share fetch. For read_committed, `aborted` lists the overlapping aborted transactions."""

    __slots__ = ("_data", "aborted", "batches")

    def __init__(self, data: bytes | bytearray, batches: list[Batch], aborted: Iterable[Aborted] = ()) -> None:
        self._data = data
        self.batches = batches
        self.aborted = list(aborted)

    def first_damaged(self) -> Batch | None:
        """Returns the first batch with a wrong checksum. As in Kafka, it is still sent, and the member rejects it."""
        return next((each for each in self.batches if offsets_of(self._data, each.position, each.size) is None), None)

    def slice(self, acquired: list[AcquiredRecords]) -> memoryview:
        """Returns the bytes of the batches from the first to the last acquired record (maybeSliceFetchRecords)."""
        first, last = acquired[0].first_offset, acquired[-1].last_offset
        start, end = 0, self.batches[0].size
        for batch in self.batches[1:]:
            if batch.base_offset <= first:
                start = batch.position
            elif batch.base_offset > last:
                break
            end = batch.position + batch.size
        return memoryview(self._data)[start:end]


def read_records(
    regions: Iterable[Region], in_flight_until: int, max_records: int, aborted: Iterable[Aborted] = ()
) -> FetchedRecords:
    """Reads whole batches, until they include `max_records` records after `in_flight_until`.

    `in_flight_until` is the last offset that was delivered before. Raises OSError, or KafkaError if the first batch is
    corrupt.
    """
    data = bytearray()
    batches: list[Batch] = []
    aborted = list(aborted)
    for region in regions:
        position, end = region.position, region.position + region.length
        while position < end:
            piece = read_at(region.file.fileno(), min(CHUNK, end - position), position)
            if not piece:
                break
            position += len(piece)
            data += piece
            continues = _find_batches(data, batches, with_markers=bool(aborted))
            if not continues or _is_enough(batches, in_flight_until, max_records):
                return FetchedRecords(data, batches, aborted)
    return FetchedRecords(data, batches, aborted)


def _is_enough(batches: list[Batch], in_flight_until: int, max_records: int) -> bool:
    return bool(batches) and batches[-1].base_offset > max(in_flight_until, batches[0].base_offset) + max_records


def _find_batches(data: bytearray, batches: list[Batch], *, with_markers: bool) -> bool:
    """Appends to `batches` the batches in `data` that have become complete.

    Returns False if it finds a corrupt batch. Raises KafkaError if the corrupt batch is the first one.
    """
    position = batches[-1].position + batches[-1].size if batches else 0
    try:
        while (size := batch_length_at(data, position)) is not None and position + size <= len(data):
            batch = _batch(data, position, size, with_markers=with_markers)
            _check_offsets(batch, batches)
            batches.append(batch)
            position += size
    except KafkaError:
        if not batches:
            raise
        return False
    return True


def _batch(data: bytearray, position: int, size: int, *, with_markers: bool) -> Batch:
    """Parses the offsets of the batch at `position`. Raises KafkaError if it is corrupt."""
    if data[position + MAGIC_OFFSET] == CURRENT_MAGIC and size >= HEADER_SIZE:
        header = unpack_header(data, position)
        is_abort = with_markers and header.is_control and _is_abort_marker(data, position)
        return Batch(header.base_offset, header.last_offset, position, size, header, is_abort)
    offsets = [record.offset for record in iterate_records(bytes(data[position : position + size]))]
    return Batch(offsets[0], offsets[-1], position, size, None)


def _is_abort_marker(data: bytearray, position: int) -> bool:
    first = next(iterate_records(data, position), None)
    return first is not None and control_type_of(first.key) == ControlType.ABORT


def _check_offsets(batch: Batch, before: list[Batch]) -> None:
    """Raises CorruptBatch if the batch's offsets go backwards, which would break lookups by offset."""
    least = before[-1].last_offset + 1 if before else 0
    if not least <= batch.base_offset <= batch.last_offset:
        raise CorruptBatch(
            f"A batch has the invalid offsets {batch.base_offset} to {batch.last_offset}: expected ascending "
            f"offsets from {least} or later"
        )
