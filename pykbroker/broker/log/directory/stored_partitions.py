"""Finds partition directories that hold records, without opening their logs. All functions may raise OSError."""

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import NamedTuple

from pykbroker.broker.log.directory.log_dir import STRAY_SUFFIX, parse_partition_directory
from pykbroker.broker.log.directory.partition_metadata import CorruptPartitionMetadata, read_partition_metadata
from pykbroker.broker.log.files import Files
from pykbroker.ids import Uuid
from pykbroker.record.batch import HEADER_SIZE, BatchHeader, unpack_header
from pykbroker.system.paths import native

STRAY_ADVICE = (
    "This is expected if the topic was deleted or reassigned while the broker was stopped. Otherwise the cluster has "
    "lost metadata, and this may be the only copy of the records. `pykbroker dump-log` prints them"
)


class StoredPartition(NamedTuple):
    """`topic_id` is None if it cannot be read."""

    path: str
    topic_id: Uuid | None
    partition: int


def partitions_with_records(log_dirs: Iterable[str], *, stray: bool = False) -> Iterator[StoredPartition]:
    """Yields the live partitions, or with `stray` those that were set aside."""
    for directory in log_dirs:
        for name in _names_in(directory):
            if name.endswith(STRAY_SUFFIX) != stray:
                continue
            path = os.path.join(directory, name)
            tp = parse_partition_directory(name.rpartition(".")[0] if stray else name)
            if tp is not None and holds_records(path):
                yield StoredPartition(path, _topic_id(path), tp.partition)


def holds_records(path: str) -> bool:
    try:
        return any(name.endswith(".log") and os.path.getsize(native(f"{path}/{name}")) for name in _names_in(path))
    except FileNotFoundError:  # a running broker has just removed a segment, so the log is in use
        return True


def lacks_records_of(path: str, older: str) -> bool:
    """Returns whether the log in `path` ends before the first batch in `older`, or has another batch at that offset.

    A batch that retention or compaction has removed does not count.
    """
    first = next((header for offset in _base_offsets(older) for header in _headers(older, offset)), None)
    if first is None:
        return False
    bases = _base_offsets(path)
    start = max((base for base in bases if base <= first.base_offset), default=0)
    for base in (base for base in bases if base >= start):
        if base > first.base_offset:
            return False
        for header in _headers(path, base):
            if header.last_offset >= first.base_offset:
                return header.base_offset <= first.base_offset and _identity(header) != _identity(first)
    return True


def _identity(header: BatchHeader) -> tuple[int, ...]:
    """Returns the fields that compaction keeps."""
    return header.base_offset, header.last_offset, header.partition_leader_epoch, header.producer_id


def _base_offsets(path: str) -> list[int]:
    return [int(name[:-4]) for name in _names_in(path) if name.endswith(".log") and name[:-4].isdecimal()]


def _headers(path: str, base_offset: int) -> Iterator[BatchHeader]:
    # A running broker may have just removed the segment.
    with suppress(FileNotFoundError), open(native(f"{path}/{base_offset:020}.log"), "rb") as file:
        while len(data := file.read(HEADER_SIZE)) == HEADER_SIZE:
            if (header := unpack_header(data)).size_in_bytes < HEADER_SIZE:
                return  # the rest is preallocated or damaged
            yield header
            file.seek(header.size_in_bytes - HEADER_SIZE, os.SEEK_CUR)


def _names_in(path: str) -> list[str]:
    try:
        return sorted(os.listdir(native(path)))
    except (FileNotFoundError, NotADirectoryError):
        return []


def _topic_id(path: str) -> Uuid | None:
    try:
        return read_partition_metadata(Files(), path)
    except CorruptPartitionMetadata:
        return None
