"""Snapshots of the metadata log: <end offset>-<epoch>.checkpoint files (KIP-630)."""

import os
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, NamedTuple, Self

from pykbroker import system
from pykbroker.broker.log.files import Files, write_all
from pykbroker.broker.log.held_files import waiting_for_held_files
from pykbroker.broker.raft import control
from pykbroker.errors import MalformedFrame
from pykbroker.isolation.unpatched import real_open, real_os
from pykbroker.record.batch import crc_is_valid, iterate_batches
from pykbroker.record.builder import SimpleRecord, build_batch
from pykbroker.record.reader import iterate_records
from pykbroker.system.paths import native

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

SUFFIX = ".checkpoint"
PARTIAL_SUFFIX = ".checkpoint.part"
DELETED_SUFFIX = ".checkpoint.deleted"
BOOTSTRAP_FILE = "bootstrap.checkpoint"
# Records per batch (RaftSnapshotWriter).
BATCH_RECORDS = 1024
# Reading this many bytes covers a snapshot's header batch, unless there are hundreds of voters.
HEADER_BYTES = 16 * 1024


class SnapshotId(NamedTuple):
    """Identifies a snapshot. `end_offset` is the first offset after it, and `epoch` is its last record's epoch."""

    end_offset: int
    epoch: int

    @property
    def file_name(self) -> str:
        return f"{self.end_offset:020}-{self.epoch:010}{SUFFIX}"

    @classmethod
    def parse(cls, file_name: str) -> Self | None:
        """Returns the id in a snapshot's file name, or None for other files."""
        stem, dash, epoch = file_name.removesuffix(SUFFIX).partition("-")
        if not file_name.endswith(SUFFIX) or len(stem) != 20 or dash != "-" or len(epoch) != 10:
            return None
        return cls(int(stem), int(epoch)) if stem.isdigit() and epoch.isdigit() else None


# The snapshot that kafka-storage format writes. It holds the bootstrap records and voters, not the state of a log.
BOOTSTRAP_ID = SnapshotId(0, 0)
STATIC = control.Quorum()


class Snapshot(NamedTuple):
    """A loaded snapshot. `values` are the framed metadata records. `timestamp` is that of the last record, in ms."""

    timestamp: int
    quorum: control.Quorum
    values: list[bytes]


def find_snapshots(directory: str) -> list[SnapshotId]:
    """Returns all complete snapshots, oldest first."""
    return sorted(
        snapshot_id
        for name in real_os.listdir(native(directory))
        if (snapshot_id := SnapshotId.parse(name)) is not None
    )


def remove_leftovers(directory: str, files: Files) -> None:
    """Deletes snapshots that an earlier run left partly written or marked as deleted."""
    for name in real_os.listdir(native(directory)):
        if name.endswith((PARTIAL_SUFFIX, DELETED_SUFFIX)):
            files.discard(os.path.join(directory, name))


def write(
    path: str,
    values: Iterable[bytes],
    *,
    epoch: int,
    timestamp: int,
    now_ms: int,
    quorum: control.Quorum = STATIC,
    mode: int = 0o400,
    files: Files | None = None,
) -> int:
    """Writes a snapshot durably and atomically, and returns its size. Raises OSError.

    `timestamp` is that of the last log record that the snapshot covers, in milliseconds.
    """
    temporary = f"{path.removesuffix(SUFFIX)}{PARTIAL_SUFFIX}"
    files = files or Files()
    size = 0
    fd = files.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    try:
        for batch in render(values, epoch=epoch, timestamp=timestamp, now_ms=now_ms, quorum=quorum):
            write_all(files, fd, batch, size)
            size += len(batch)
        system.make_read_only(fd, mode)
        files.fsync(fd)
    finally:
        files.close(fd)
    with waiting_for_held_files():
        files.rename(temporary, path)
    files.fsync_directory(os.path.dirname(path))
    return size


def render(
    values: Iterable[bytes], *, epoch: int, timestamp: int, now_ms: int, quorum: control.Quorum = STATIC
) -> Iterator[bytearray]:
    """Yields the snapshot's header, data and footer batches, with offsets from 0."""
    from pykbroker.protocol.embedded.kraft_version import KRaftVersionRecord
    from pykbroker.protocol.embedded.snapshot_footer import SnapshotFooterRecord
    from pykbroker.protocol.embedded.snapshot_header import SnapshotHeaderRecord

    header = [(control.SNAPSHOT_HEADER, SnapshotHeaderRecord(last_contained_log_timestamp=timestamp))]
    records: list[tuple[int, Message]] = list(header)
    if quorum.kraft_version:
        records.append((control.KRAFT_VERSION, KRaftVersionRecord(kraft_version=quorum.kraft_version)))
    if quorum.voters is not None:
        records.append((control.KRAFT_VOTERS, quorum.voters))
    yield control.control_batch(records, base_offset=0, epoch=epoch, timestamp=now_ms)
    offset = len(records)
    for chunk in _chunks(values):
        entries = [SimpleRecord(None, value, (), now_ms) for value in chunk]
        yield build_batch(entries, base_offset=offset, leader_epoch=epoch)
        offset += len(chunk)
    footer = [(control.SNAPSHOT_FOOTER, SnapshotFooterRecord())]
    yield control.control_batch(footer, base_offset=offset, epoch=epoch, timestamp=now_ms)


def read(path: str, *, skips_values: bool = False) -> Snapshot:
    """Raises MalformedFrame when the file is not a complete snapshot, KafkaError when a batch is corrupt, OSError."""
    with real_open(native(path), "rb") as file:
        data = file.read()
    timestamp = 0
    quorum = control.Quorum()
    values: list[bytes] = []
    complete = False
    for header, position in iterate_batches(data):
        if not crc_is_valid(data, position):
            raise MalformedFrame(f"{path}: corrupt batch", position)
        if skips_values and not header.is_control:
            continue
        for record in iterate_records(data, position):
            if not header.is_control:
                values.append(record.value or b"")
                continue
            kind = control.control_type(record.key)
            complete = kind == control.SNAPSHOT_FOOTER
            if kind == control.SNAPSHOT_HEADER:
                timestamp = _header_timestamp(record.value or b"")
            quorum = control.quorum_after(quorum, kind, record.value or b"")
    if not complete:
        raise MalformedFrame(f"{path} has no snapshot footer", len(data))
    return Snapshot(timestamp, quorum, values)


def read_timestamp(path: str) -> int:
    """Returns Snapshot.timestamp by reading only the header. Raises MalformedFrame, KafkaError, OSError."""
    return _read_header(path).timestamp


def read_quorum(path: str) -> control.Quorum:
    """Returns Snapshot.quorum by reading only the header. Raises MalformedFrame, KafkaError, OSError."""
    return _read_header(path).quorum


def _read_header(path: str) -> Snapshot:
    with real_open(native(path), "rb") as file:
        data = file.read(HEADER_BYTES)
    timestamp, quorum = None, control.Quorum()
    for header, position in iterate_batches(data):
        if not header.is_control:
            break
        for record in iterate_records(data, position):
            kind = control.control_type(record.key)
            if kind == control.SNAPSHOT_HEADER:
                timestamp = _header_timestamp(record.value or b"")
            quorum = control.quorum_after(quorum, kind, record.value or b"")
    if timestamp is None:
        raise MalformedFrame(f"{path} has no snapshot header", 0)
    return Snapshot(timestamp, quorum, [])


def _header_timestamp(value: bytes) -> int:
    from pykbroker.protocol.embedded.snapshot_header import SnapshotHeaderRecord

    return SnapshotHeaderRecord.decode(value, 0)[0].last_contained_log_timestamp


def _chunks(values: Iterable[bytes]) -> Iterator[list[bytes]]:
    chunk: list[bytes] = []
    for value in values:
        chunk.append(value)
        if len(chunk) == BATCH_RECORDS:
            yield chunk
            chunk = []
    if chunk:
        yield chunk
