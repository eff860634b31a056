"""Decides whether recovery has met a loss, and sets aside what the log holds after it. Kafka has neither step.

Writeback is unordered, so a power failure can keep a segment although an earlier one has lost whole batches. The log
must end at such a hole. Otherwise a lost abort marker would let the producer's next commit expose aborted records.
"""

from collections.abc import Iterator, Sequence

from pykbroker.broker.log.directory.saved_copies import CopyKind, save_copy
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.segment import SCAN_CHUNK, LogSegment
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.record.batch import HEADER_SIZE, LOG_OVERHEAD, MAGIC_OFFSET, batch_length_at, unpack_header

logger = get_logger(__name__)
_PAGE_BYTES = 4096
_SECTOR_BYTES = 512
_MANY_ZEROS = 16  # more than an intact batch usually ends in


def is_hole(segments: Sequence[LogSegment]) -> bool:
    """Returns whether the offsets missing after the first of `segments` were lost, and not removed by compaction.

    The caller has ruled out the gaps that the checkpoints explain. Those of Kafka and of a follower can be too old for
    that, so the batches are examined too: only compaction removes records from the start or the middle of a segment,
    and compaction proceeds from the oldest segment.
    """
    if segments[1].base_offset - segments[0].base_offset > INT32_MAX:
        return False  # a follower has skipped more offsets than a segment can span
    return not any(_was_compacted(segment) for segment in segments)


def had_more(segment: LogSegment, end: int, next_base: int) -> bool:
    """Returns whether a flushed segment's indexes list a batch in the gap from offset `end` to `next_base`.

    Compaction replaces the indexes together with the segment, and truncation shortens them first. An entry counts only
    if the file's size contradicts it too, because one damaged field of an index must not end a sound log.
    """
    entry = segment.offset_index.last()
    if entry is not None and entry[1] >= max(segment.size, 1) and end <= segment.base_offset + entry[0] < next_base:
        return True
    # A small segment has an entry only in its time index.
    timestamp, offset = segment.time_index.last_entry()
    return segment.size == 0 and timestamp > 0 and end <= offset < next_base


def _was_compacted(segment: LogSegment) -> bool:
    end, has_gap = segment.base_offset, False
    for batch in segment.valid_batches():
        header = batch.header
        if header is not None:
            if header.record_count <= header.last_offset_delta:
                return True
            has_gap = has_gap or batch.base_offset > end
        end = batch.last_offset + 1
        # The checksum does not cover the base offset, so a gap counts only if the rest of the segment is in order.
        if has_gap and batch.position + batch.size == segment.size:
            return True
    return False


def is_preallocated(segment: LogSegment, position: int, end: int, next_base: int) -> bool:
    """Returns whether a sealed segment has only unused space from `position` on, where its batches end at offset `end`.

    A follower of a compacted topic can have a gap before its next segment. The time index must list no batch there.
    """
    may_have_gap = "compact" in segment.config.cleanup_policy and segment.time_index.last_entry()[1] < end
    return (end == next_base or may_have_gap) and _has_only_zeros(segment, position)


def is_torn_tail(segment: LogSegment, position: int) -> bool:
    """Returns whether the invalid bytes from `position` on are at most one partly written batch."""
    if _is_unwritten(segment, position + MAGIC_OFFSET) or segment.size - position < HEADER_SIZE:
        return True
    head = segment.read(position, HEADER_SIZE)
    try:
        size = batch_length_at(head, 0)
    except KafkaError:
        return False
    if size is not None and (end := position + size) <= segment.size:
        # A power failure can keep the file's new length without its last sectors. One zero is no evidence of that,
        # because every record without headers ends in one.
        in_last_sector = end % _SECTOR_BYTES or _SECTOR_BYTES
        if not _is_unwritten(segment, end - max(min(in_last_sector, _MANY_ZEROS), 2)):
            return False
    # A damaged length also points beyond the written bytes, but then the next batch is still there.
    next_offset = (unpack_header(head).last_offset + 1).to_bytes(9, signed=True)[1:]
    before = b""
    for chunk in _chunks(segment, position + HEADER_SIZE):
        if next_offset in before + chunk:
            return False
        before = chunk[-LOG_OVERHEAD:]
    return True


def _is_unwritten(segment: LogSegment, position: int) -> bool:
    """Returns whether the segment has only zeros from `position` on."""
    if segment.config.preallocate and position + _PAGE_BYTES <= segment.size:
        # Preallocated space is not read to its end, because that would take a second for each log.
        return not any(segment.read(position, _PAGE_BYTES))
    return _has_only_zeros(segment, position)


def _has_only_zeros(segment: LogSegment, position: int) -> bool:
    return not any(chunk.strip(b"\0") for chunk in _chunks(segment, position))


def set_aside(files: Files, segments: Sequence[LogSegment], position: int, end: int) -> None:
    """Saves the first segment from `position` on, where its valid batches end at offset `end`, and all later segments.

    Raises OSError.
    """
    first, *later = segments
    members = [(f"{segment.base_offset:020d}.log", _chunks(segment, 0)) for segment in later]
    if position < first.size:
        members.insert(0, (f"{end:020d}.log", _chunks(first, position)))
        cause = f"{first.base_offset:020d}.log is damaged at position {position}"
    else:
        cause = f"offsets {end} to {later[0].base_offset - 1} are missing, as after a power failure"
    reason = f"Recovery ended the log at offset {end}, because {cause}."
    path = save_copy(files, first.directory, end, members, reason, CopyKind.LOSS)
    logger.warning("%s: %s What followed is saved in %s", first.directory, reason, path)


def _chunks(segment: LogSegment, position: int) -> Iterator[bytes]:
    for start in range(position, segment.size, SCAN_CHUNK):
        yield segment.read(start, min(SCAN_CHUNK, segment.size - start))
    segment.close_file()
