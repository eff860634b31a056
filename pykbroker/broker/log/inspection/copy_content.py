"""Reads the batches of a saved copy in place, with flipped bits corrected, and compares the copy with its log."""

from collections.abc import Iterator
from functools import lru_cache
from struct import Struct
from typing import TYPE_CHECKING, NamedTuple
from zipfile import ZIP_STORED, BadZipFile, ZipFile

from pykbroker.broker.log.directory.saved_copies import SavedCopy
from pykbroker.broker.log.inspection.batches import CHUNK, BadBytes, ByteFile, FoundBatch, scan
from pykbroker.broker.log.inspection.kinds import Kind, recognise
from pykbroker.isolation.kit import get_logger
from pykbroker.record.flipped_bit import flipped_bit
from pykbroker.system.paths import native

if TYPE_CHECKING:
    from pykbroker.broker.log.unified_log import UnifiedLog

logger = get_logger(__name__)
_MEMBER_HEADER = Struct("<26xHH")  # ends with the lengths of the name and the extra field, which precede the content


class Place(NamedTuple):
    """An offset with the leader epoch of its batch. Together they identify a record in all replicas."""

    offset: int
    epoch: int | None  # None if the batch cannot be read

    def is_in(self, log: UnifiedLog) -> bool:
        """Returns whether the log has this record, or any record at this offset if the epoch is unknown."""
        return self.offset < log.log_end_offset and self.epoch in (
            None,
            log.leader_epochs.epoch_for_offset(self.offset),
        )


class Extent(NamedTuple):
    """The first and last readable record of a copy. If there is none, both are the offset at which the copy begins."""

    first: Place
    last: Place


@lru_cache(maxsize=4096)  # a copy never changes, because its name has its checksum
def extent_of(copy: SavedCopy) -> Extent | None:
    """Returns None if the archive cannot be read. The first call reads the whole copy, so run it in a thread."""
    first = last = None
    try:
        start = Place(_segments(copy.path)[0][0], None)
        for batch in batches_of(copy.path):
            if isinstance(batch, FoundBatch):
                last = Place(batch.last_offset, -1 if batch.header is None else batch.header.partition_leader_epoch)
                first = first or last
    except (OSError, ValueError) as error:
        logger.warning("%s cannot be read: %s", copy.path, error)
        return None
    return Extent(first or start, last or start)


def batches_of(path: str) -> Iterator[FoundBatch | BadBytes]:
    """Yields the batches of a copy's segments, and the damage that is more than a bit. Raises OSError, ValueError."""
    for base_offset, part in _segments(path):
        with ByteFile(path, part) as file:
            for found in scan(file, base_offset):
                if isinstance(found, BadBytes) and (bit := bit_in(file, found)):
                    file.flip(*bit)
                    yield next(scan(file, base_offset, start=found.position))
                else:
                    yield found


def bit_in(file: ByteFile, bad: BadBytes) -> tuple[int, int] | None:
    """Returns (position in the file, mask) of the one bit that keeps these bytes from being a batch, or None."""
    bit = flipped_bit(file.read(bad.position, bad.length), None) if bad.length <= CHUNK else None
    return bit and (bad.position + bit[0], bit[1])


def _segments(path: str) -> list[tuple[int, range]]:
    """Returns the base offset of each segment in the archive, and where its bytes are. Raises OSError, ValueError."""
    segments = []
    try:
        with ZipFile(native(path)) as archive, ByteFile(path) as file:
            for member in archive.infolist():
                if (kind := recognise(member.filename)) and kind.kind is Kind.SEGMENT:
                    if member.compress_type != ZIP_STORED:
                        raise ValueError("it is compressed, so it is not a copy that a broker has saved")
                    archive.open(member).close()  # checks the member's header
                    lengths = _MEMBER_HEADER.unpack(file.read(member.header_offset, _MEMBER_HEADER.size))
                    start = member.header_offset + _MEMBER_HEADER.size + sum(lengths)
                    segments.append((kind.base_offset, range(start, min(start + member.file_size, file.size))))
    except (BadZipFile, RuntimeError) as error:  # a damaged flag makes a member look encrypted
        raise OSError(f"the archive is damaged: {error}") from error
    if not segments:
        raise ValueError("it is an archive without log segments: unpack it")
    return segments
