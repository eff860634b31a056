"""Lists the places where the segments of a metadata log are not a gapless sequence of sound batches."""

from collections.abc import Iterator
from typing import NamedTuple

from pykbroker.broker.log.records.soundness import sound_header
from pykbroker.record.batch import CURRENT_MAGIC, HEADER_SIZE, MAGIC_OFFSET, BatchHeader, unpack_header
from pykbroker.record.flipped_bit import flipped_bit

_SECTOR = 512


class Flaw(NamedTuple):
    """The byte `position` of the file `path`, where the batch at `offset` should begin.

    `next_offset` is where the log continues, or None if nothing sound follows. `may_be_torn` is true if a crash can
    leave such bytes. `bit` is the (position, mask) of a flipped bit, if that is all the damage.
    """

    path: str
    position: int
    offset: int
    problem: str
    next_offset: int | None = None
    may_be_torn: bool = False
    bit: tuple[int, int] | None = None

    def __str__(self) -> str:
        return f"{self.path} is damaged at byte {self.position}, offset {self.offset}: {self.problem}"


def walk(path: str, data: bytes, offset: int) -> Iterator[tuple[int, BatchHeader] | Flaw]:
    """Yields (position, header) of each batch of a segment that begins at `offset`, and each flaw.

    A batch with a flipped bit is yielded after its flaw, with the header that it had before.
    """
    position = 0
    while position < len(data):
        header = sound_header(data, position)
        if header is not None and header.base_offset == offset:
            yield position, header
            position, offset = position + header.size_in_bytes, header.next_offset
            continue
        end = position + header.size_in_bytes if header is not None else _next_batch(data, position)
        if (corrected := _corrected(data, position, end, offset)) is not None:
            bit, header = corrected
            # Zeros at the end of a torn batch can differ from what was written by one bit.
            may_be_torn = not data[bit[0] :].strip(b"\0")
            yield Flaw(path, position, offset, "a bit has flipped", header.next_offset, may_be_torn, bit)
            yield position, header
            position, offset = position + header.size_in_bytes, header.next_offset
        elif end == len(data):
            yield Flaw(path, position, offset, "the rest of the file is not a valid batch", may_be_torn=True)
            return
        else:
            following = unpack_header(data, end).base_offset
            problem = f"the next valid batch is at byte {end}"
            yield Flaw(path, position, offset, problem, following, _has_hole(data, position, end))
            position, offset = end, following


def _corrected(data: bytes, position: int, end: int, offset: int) -> tuple[tuple[int, int], BatchHeader] | None:
    """Returns the flipped bit of the batch at `position` and its true header, if one bit explains the damage."""
    if end - position < HEADER_SIZE:
        return None
    # The batch ends where its length says, unless the bit is in that length.
    for size in dict.fromkeys((unpack_header(data, position).size_in_bytes, end - position)):
        batch = bytearray(data[position : position + size] if 0 < size <= end - position else b"")
        if (bit := flipped_bit(batch, offset)) is not None:
            batch[bit[0]] ^= bit[1]
            return (position + bit[0], bit[1]), unpack_header(batch)
    return None


def _next_batch(data: bytes, position: int) -> int:
    """Returns the position of the first sound batch after `position`, or else the end of `data`."""
    magic_at = position + MAGIC_OFFSET
    while (magic_at := data.find(CURRENT_MAGIC, magic_at + 1)) >= 0:
        if sound_header(data, magic_at - MAGIC_OFFSET) is not None:
            return magic_at - MAGIC_OFFSET
    return len(data)


def _has_hole(data: bytes, start: int, end: int) -> bool:
    """Returns whether a part of the range may never have been written, because a disk writes sectors in any order."""
    sector_ends = range(start - start % _SECTOR + _SECTOR, end + 1, _SECTOR)
    return bytes(HEADER_SIZE) in data[start:end] or any(
        not any(data[max(start, at - _SECTOR) : at]) for at in sector_ends
    )
