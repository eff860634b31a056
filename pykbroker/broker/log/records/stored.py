"""Verifies stored batches for the broker's own readers. Fetch sends batches unread, and its clients verify them.

A checksum does not cover a batch's offset and length. Damage there shows as offsets that are missing or out of order.
A reader calls check_at() for the offset that it reads next, and then uses only the sound_prefix() of what it has read.
"""

from typing import TYPE_CHECKING

from pykbroker.broker.log.records.batch_headers import BatchAt
from pykbroker.broker.log.records.soundness import has_right_checksum, header_at
from pykbroker.broker.log.segment import FIND_CHUNK, LogSegment
from pykbroker.errors import KafkaError
from pykbroker.events.damage import BatchDamaged
from pykbroker.events.journal import note
from pykbroker.record.batch import CURRENT_MAGIC, Buffer, iterate_frames
from pykbroker.record.damage import CorruptBatch
from pykbroker.system import read_at

if TYPE_CHECKING:
    from pykbroker.broker.log.unified_log import UnifiedLog


def offsets_of(data: Buffer, position: int, size: int) -> tuple[int | None, int] | None:
    """Returns a whole batch's first and last offset, or None if it is not sound. An old message set has no first."""
    try:
        header = header_at(data, position, size)
    except CorruptBatch:
        return None
    if header.size_in_bytes != size or not has_right_checksum(data, position, header):
        return None
    return header.base_offset if header.magic == CURRENT_MAGIC else None, header.last_offset


def sound_prefix(data: Buffer, end_offset: int = -1) -> int:
    """Returns the size of the leading batches that are sound.

    A batch after a gap counts only if it is the first, ends before `end_offset`, or the next batch confirms it.
    """
    confirmed = seen = 0
    last: int | None = None
    try:
        for position, size in iterate_frames(data):
            offsets = offsets_of(data, position, size)
            if offsets is None or (last is not None and (offsets[1] if offsets[0] is None else offsets[0]) <= last):
                break
            is_expected = last is None or offsets[0] in (None, last + 1) or offsets[1] < end_offset
            confirmed = position + size if is_expected else seen
            seen, last = position + size, offsets[1]
    except KafkaError:  # check_at() reports the invalid header when the reader gets there
        return confirmed
    return confirmed


def offset_after(data: Buffer) -> int:
    """Returns the offset after the last whole batch of `data`, which must have one and be sound."""
    *_, (position, size) = iterate_frames(data)
    offsets = offsets_of(data, position, size)
    assert offsets is not None
    return offsets[1] + 1


def check_at(log: UnifiedLog, offset: int) -> None:
    """Raises CorruptBatch, and informs `why`, if a read from `offset` would return or skip a damaged batch first.

    Raises OSError.
    """
    if not log.log_start_offset <= offset < log.log_end_offset:
        return
    for segment in log.segments[log.segment_for(offset) :]:
        if _holds(segment, offset) or _walk(log, segment, offset, offset):
            return


def check_range(log: UnifiedLog, first: int, last: int) -> None:
    """Like check_at(), for every batch from the offset `first` to `last`, as far as they are in one segment."""
    check_at(log, first)
    _walk(log, log.segments[log.segment_for(first)], first, last)


def _holds(segment: LogSegment, offset: int) -> bool:
    """Returns whether the segment has a sound batch with `offset`."""
    try:
        location = segment.locate(offset)
        offsets = None if location is None else offsets_of(segment.read(*location), 0, location[1])
    except KafkaError:  # _walk() finds the place
        return False
    return offsets is not None and offsets[0] is not None and offsets[0] <= offset


def _walk(log: UnifiedLog, segment: LogSegment, first: int, last: int) -> bool:
    """Verifies the batches from the index entry before `first`. Returns whether one of them reaches `last`."""
    position, expected, limit = 0, segment.base_offset, log.last_offset_of(segment)
    after_gap: tuple[int, int] | None = None  # the place of the previous batch, if offsets are missing before it
    try:
        for index, batch in enumerate(segment.batches_from(first, chunk_size=FIND_CHUNK)):
            if not index and batch.position:
                position, expected = batch.position, batch.base_offset
            if batch.base_offset < expected:
                position, expected = after_gap or (position, expected)
                break
            if expected > last:
                return True
            if batch.last_offset > limit or not _is_sound(segment, batch):
                break
            after_gap = (position, expected) if batch.base_offset > expected else None
            position, expected = position + batch.size, batch.last_offset + 1
            if expected > last and after_gap is None:
                return True
    except KafkaError as error:
        raise _damaged(log, segment, position, expected) from error
    if position < segment.size:
        raise _damaged(log, segment, position, expected)
    return expected > last


def _is_sound(segment: LogSegment, batch: BatchAt) -> bool:
    return offsets_of(segment.read(batch.position, batch.size), 0, batch.size) is not None


def _damaged(log: UnifiedLog, segment: LogSegment, position: int, offset: int) -> CorruptBatch:
    note(BatchDamaged(log.topic_partition, segment.path(".log"), position, offset))
    return CorruptBatch(
        f"The batch at offset {offset} of {log.topic_partition} is damaged: {segment.path('.log')}, byte {position}. "
        "`pykbroker why` names the remedy"
    )


def read_sound(log: UnifiedLog, offset: int, max_bytes: int) -> bytes:
    """Returns sound batches from `offset` on, at least one, or b"" at the log end. Raises KafkaError."""
    try:
        check_at(log, offset)
        read = log.read(offset, max_bytes, upper_bound=log.log_end_offset, min_one_batch=True)
        data = b"".join(read_at(region.file.fileno(), region.length, region.position) for region in read.segments)
    except OSError as error:
        raise log.storage_error(error) from error
    return data[: sound_prefix(data)]


def report(log: UnifiedLog, offset: int, last: int | None = None) -> None:
    """Informs `why` of the first damaged batch from `offset` to `last`, for a reader that has failed there."""
    try:
        check_range(log, offset, offset if last is None else last)
    except CorruptBatch:
        return  # the reader raises its own error
    except OSError as error:
        log.storage_error(error)
