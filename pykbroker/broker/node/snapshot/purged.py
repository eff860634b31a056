"""Keeps the records below each log start offset out of a snapshot. The files on the disk are only read.

Purged records stay on the disk until their whole segment is deleted. In the snapshot, each such batch keeps its
header, as after compaction, and transaction markers stay. So the producer state and the aborted transactions still
match the log. Of the indexes, only the offset index changes, because the batches move.
"""

import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO

from pykbroker.broker.log.cleaner.batch_filter import from_offset
from pykbroker.broker.log.cleaner.legacy_filter import filter_legacy
from pykbroker.broker.log.directory import checkpoints
from pykbroker.broker.log.directory.leftovers import DELETED, TEMPORARY, base_offset_of
from pykbroker.broker.log.directory.log_dir import METADATA_DIRECTORY, parse_partition_directory
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.index.offset_index import OffsetIndex
from pykbroker.broker.log.records.soundness import has_right_checksum, header_at
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.record.batch import CURRENT_MAGIC, HEADER_SIZE, BatchHeader, batch_length_at
from pykbroker.record.builder import empty_batch

_CHUNK_BYTES = 1 << 20
Write = Callable[[bytes], object]


class UnpurgedFiles:
    """`files` are the given ones, by entry name, without deleted segments and purged saved copies. Raises OSError."""

    def __init__(self, files: Mapping[str, Path]) -> None:
        bases: dict[Path, list[int]] = {}
        for file in files.values():
            if re.fullmatch(r"\d{20}\.log", file.name) and _partition_of(file.parent):
                bases.setdefault(file.parent, []).append(int(file.stem))
        self._starts = _start_offsets(bases)
        self.files = {name: file for name, file in files.items() if not self._is_purged(file)}
        self._indexes: dict[Path, bytes] = {}

    def _is_purged(self, file: Path) -> bool:
        if file.parent not in self._starts:
            return False
        if file.name.endswith((DELETED, TEMPORARY)):  # a start deletes these too
            return True
        saved_copy = re.match(r"saved-(\d+)-", file.name)
        return saved_copy is not None and int(saved_copy[1]) < self._starts[file.parent]

    def copy(self, file: Path, write: Write) -> None:
        """Writes the content that one of `files` has in the snapshot. Copy a segment before its indexes."""
        if file in self._indexes:
            write(self._indexes.pop(file))
            return
        base, start = base_offset_of(file.name), self._starts.get(file.parent, 0)
        with file.open("rb") as source:
            if base is not None and base < start and file.suffixes[0] == ".log":
                index = file.with_name(file.name.replace(".log", ".index"))
                self._indexes[index] = _copy_head(source, write, start, index.read_bytes() if index.exists() else b"")
            while chunk := source.read(_CHUNK_BYTES):
                write(chunk)


def _partition_of(log: Path) -> TopicPartition | None:
    return None if log.name == METADATA_DIRECTORY else parse_partition_directory(log.name)


def _start_offsets(bases: Mapping[Path, list[int]]) -> dict[Path, int]:
    """Returns the log start offset of each log's folder. `bases` are the base offsets of its segments."""
    stored = {node: _checkpointed_starts(node) for node in {log.parent for log in bases}}
    starts = {log: max(min(own), stored[log.parent].get(log.name, 0)) for log, own in bases.items()}
    replicas: dict[str, list[Path]] = {}
    for log in starts:
        replicas.setdefault(log.name, []).append(log)
    if differing := [logs for logs in replicas.values() if len({starts[log] for log in logs}) > 1]:
        _adopt_starts_of_leaders(starts, differing)
    return starts


def _checkpointed_starts(node: Path) -> dict[str, int]:
    try:
        offsets = checkpoints.read_offsets(Files(), str(node / checkpoints.LOG_START_OFFSET))
    except checkpoints.CorruptCheckpoint:  # the broker ignores the file too, and so serves the records
        return {}
    return {str(partition): offset for partition, offset in offsets.items()}


def _adopt_starts_of_leaders(starts: dict[Path, int], partitions: list[list[Path]]) -> None:
    """Raises the start offset of each replica that has missed a purge.

    The highest one would be wrong, because a follower's own retention may be ahead of the leader's.
    """
    from pykbroker.broker.raft.inspection.stored_image import read_image

    image = read_image(str(partitions[0][0].parent.with_name("controller")))
    for logs in partitions:
        name = _partition_of(logs[0])
        topic = image.topics.get(name.topic) if image and name else None
        if topic is None or name is None or (partition := topic.partitions.get(name.partition)) is None:
            continue
        leaders = [partition.leader] if partition.leader >= 0 else [*partition.isr, *partition.elr]
        nodes = {f"broker-{number}" for number in leaders or partition.replicas}
        start = min((starts[log] for log in logs if log.parent.name in nodes), default=0)
        starts.update({log: max(starts[log], start) for log in logs})


def _copy_head(source: BinaryIO, write: Write, start: int, index: bytes) -> bytes:
    """Copies the batches up to the one with the offset `start`, and returns the segment's new offset index.

    It leaves `source` at the first batch that it has not copied. That may be a damaged one, which stays as it is.
    """
    layout = OffsetIndex.layout
    whole = index[: len(index) - len(index) % layout.size]
    entries = [entry for entry in layout.iter_unpack(whole) if entry != (0, 0)]  # the file may be preallocated
    indexed = {position for _, position in entries}
    moved: dict[int, int] = {}
    position = written = 0
    with suppress(KafkaError):
        for data, header in _batches(source):
            if position in indexed:
                moved[position] = written
            write(kept := _without_purged(data, header, start))
            position, written = position + len(data), written + len(kept)
            if header.last_offset >= start:
                break
    source.seek(position)
    return b"".join(layout.pack(offset, moved.get(old, old - position + written)) for offset, old in entries)


def _batches(source: BinaryIO) -> Iterator[tuple[bytes, BatchHeader]]:
    """Yields each whole batch. Raises KafkaError."""
    left = os.fstat(source.fileno()).st_size
    while (size := batch_length_at(head := source.read(HEADER_SIZE), 0)) is not None and size <= left:
        source.seek(-len(head), os.SEEK_CUR)
        yield (data := source.read(size)), header_at(data, 0, size)
        left -= size


def _without_purged(data: bytes, header: BatchHeader, start: int) -> bytes:
    """Raises KafkaError if the batch has to be decoded, and is damaged."""
    is_legacy = header.magic < CURRENT_MAGIC
    if header.is_control and not is_legacy:
        return data
    if header.last_offset < start:
        return bytes(empty_batch(header))
    if is_legacy:
        return bytes(filter_legacy(data, lambda record: record.offset >= start).data or data)
    # A new checksum must not hide damage.
    return from_offset(data, header, start) if has_right_checksum(data, 0, header) else data
