"""Finds out whether an index file may lack entries, because a broker buffers those of its active segment."""

from itertools import islice
from pathlib import Path

from pykbroker.broker.log.directory.log_dir import CLEAN_SHUTDOWN, LOCK
from pykbroker.broker.log.inspection.batches import ByteFile, FoundBatch, walk
from pykbroker.broker.log.inspection.index_files import read_offset_index
from pykbroker.broker.log.inspection.kinds import Kind, recognise

_ENTRY_BYTES = 8


def may_lack_entries(path: Path) -> bool:
    """Returns whether `path` is an index of an active segment with new batches after its last entry. Raises OSError.

    Whether one of those batches has an entry depends on index.interval.bytes, which a partition's files do not show.
    """
    kind, base_offset, _ = recognise(str(path)) or (None, 0, "")
    if kind not in (Kind.OFFSET_INDEX, Kind.TIME_INDEX):
        return False
    segment, offset_index = path.with_suffix(".log"), path.with_suffix(".index")
    if not (_is_active(segment) and offset_index.is_file()):
        return False
    data = offset_index.read_bytes()
    entries = read_offset_index(data, base_offset).entries
    # A broker does not buffer the first entry. Kafka buffers none, and preallocates the file.
    if not entries or len(data) > len(entries) * _ENTRY_BYTES:
        return False
    # A broker writes its indexes with each producer snapshot, and so when it stops.
    written_to = max((int(each.stem) for each in path.parent.glob("*.snapshot") if each.stem.isdecimal()), default=0)
    with ByteFile(str(segment)) as file:
        later = islice(walk(file, base_offset, start=entries[-1].batch_position), 1, None)
        return any(isinstance(batch, FoundBatch) and batch.base_offset >= written_to for batch in later)


def _is_active(segment: Path) -> bool:
    """Returns whether this is the newest segment of a log, in a data directory that has not been closed."""
    directory = segment.resolve().parent.parent
    is_open = (directory / LOCK).exists() and not (directory / CLEAN_SHUTDOWN).exists()
    return is_open and max(segment.parent.glob("[0-9]*.log"), default=None) == segment
