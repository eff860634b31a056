"""The disks of the simulated nodes. The real ReplicatedLog runs on either kind. A crash can lose unsynced writes."""

import io
import os
import shutil
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from random import Random
from types import SimpleNamespace
from typing import Any, NamedTuple
from unittest.mock import patch

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.raft import metadata_log, replicated_log
from pykbroker.broker.raft.opening import open_metadata_log
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.replicated_log import ReplicatedLog
from pykbroker.broker.raft.snapshots import snapshot, snapshot_fetch
from pykbroker.clock import Clock
from pykbroker.record.batch import BatchHeader, iterate_batches, stamp, unpack_header
from tests.support.metadata_logs import PARTITION, config

# The files in memory, by directory and name.
_DIRECTORIES: dict[str, dict[str, bytearray]] = {}


class Batch(NamedTuple):
    offset: int
    end: int
    epoch: int
    data: bytes


class MemoryDisk:
    """Holds the log in memory. Other files are durable immediately, because the product always syncs them."""

    def __init__(self, folder: str) -> None:
        self.directory = folder
        self.files = _MemoryFiles()
        self._log = _MemoryLog(self, 0, [])
        _DIRECTORIES[folder] = {}

    def open(self, clock: Clock) -> ReplicatedLog:
        return ReplicatedLog(self._log, clock)

    def crash(self, log: ReplicatedLog, rng: Random) -> bool:
        """Keeps a random part of the unsynced appends and truncations. Returns whether any was lost."""
        old = self._log
        start, batches = old.synced
        if rng.random() < 0.4:
            common = len(set(batches).intersection(old.batches))
            start, batches = old.base, old.batches[: rng.randint(common, len(old.batches))]
        self._log = _MemoryLog(self, start, batches)
        return batches != old.batches

    def copy_from(self, other: MemoryDisk) -> None:
        _DIRECTORIES[self.directory] = {name: data.copy() for name, data in _DIRECTORIES[other.directory].items()}
        self._log = _MemoryLog(self, other._log.base, list(other._log.batches))


class FileDisk:
    """Holds real files in `folder`, without fsync."""

    def __init__(self, folder: str) -> None:
        self.directory = os.path.join(folder, PARTITION)
        self.files = _UnsyncedFiles()
        self._folder = folder
        os.makedirs(self.directory)

    def open(self, clock: Clock) -> ReplicatedLog:
        settings = config(internal_metadata_log_segment_bytes=600)
        log = open_metadata_log(self._folder, files=self.files, clock=clock, config=settings, formats=False)
        self._recovered_end = log.end_offset
        return log

    def crash(self, log: ReplicatedLog, rng: Random) -> bool:
        """Tears the newest segment at a random byte of its unsynced appends. Returns whether any was lost."""
        # What the log had when it was opened counts as synced, unless the log has been synced since.
        durable_end = max(log.durable_end or self._recovered_end, (log.latest_snapshot() or (0,))[0])
        log.close_files()
        newest = max(name for name in os.listdir(self.directory) if name.endswith(".log"))
        with open(os.path.join(self.directory, newest), "r+b") as file:
            data = file.read()
            synced = next((at for header, at in iterate_batches(data) if header.base_offset >= durable_end), len(data))
            return file.truncate(rng.randint(synced, len(data))) < len(data)

    def copy_from(self, other: FileDisk) -> None:
        shutil.copytree(other.directory, self.directory, dirs_exist_ok=True)


class _UnsyncedFiles(Files):
    def fsync(self, fd: int) -> None:
        pass

    def fsync_directory(self, path: str) -> None:
        pass


class _MemoryFiles(_UnsyncedFiles):
    """A file's descriptor is its content."""

    def open(self, path: str, flags: int = 0) -> Any:
        directory, _, name = path.rpartition(os.sep)
        content = _DIRECTORIES[directory][name] = bytearray()
        return content

    def close(self, fd: Any) -> None:
        pass

    def pwrite(self, fd: Any, data: Any, position: int) -> int:
        fd[position:] = data
        return len(data)

    def rename(self, old: str, new: str) -> None:
        self.open(new).extend(_content(old))
        self.discard(old)

    def discard(self, path: str) -> bool:
        directory, _, name = path.rpartition(os.sep)
        del _DIRECTORIES[directory][name]
        return True

    def read_bytes(self, path: str) -> bytes:
        return bytes(_content(path))

    def write_atomically(self, path: str, data: bytes, *, sync: bool = True) -> None:
        self.open(path).extend(data)


class _Reader(io.BytesIO):
    def __init__(self, path: str, mode: str) -> None:
        super().__init__(_content(path))

    def fileno(self) -> Any:
        return self.getvalue()


def _content(path: str) -> bytearray:
    directory, _, name = path.rpartition(os.sep)
    if (content := _DIRECTORIES[directory].get(name)) is None:
        raise FileNotFoundError(path)
    return content


@contextmanager
def files_in_memory() -> Iterator[None]:
    """Redirects the file access of the raft package that bypasses `Files` to the MemoryDisks."""
    fake_os = SimpleNamespace(**vars(os))
    fake_os.listdir = lambda directory: list(_DIRECTORIES[directory])
    fake_os.stat = lambda path: SimpleNamespace(st_size=len(_content(path)))
    fake_os.fstat = lambda fd: SimpleNamespace(st_size=len(fd))
    fake_system = SimpleNamespace(
        read_at=lambda fd, length, position: fd[position : position + length], make_read_only=lambda *_: None
    )
    replacements = [
        ("open", _Reader, (quorum_state,)),
        ("real_open", _Reader, (snapshot, snapshot_fetch)),
        ("real_os", fake_os, (metadata_log, snapshot, snapshot_fetch)),
        ("system", fake_system, (metadata_log, replicated_log, snapshot, snapshot_fetch)),
        ("native", str, (metadata_log, quorum_state, snapshot, snapshot_fetch)),
    ]
    with ExitStack() as stack:
        for name, replacement, modules in replacements:
            for module in modules:
                stack.enter_context(patch.object(module, name, replacement, create=name == "open"))
        stack.callback(_DIRECTORIES.clear)
        yield


class _Epochs(LeaderEpochFileCache):
    def flush(self) -> None:
        pass


class _Region:
    """The result of a read. It is also its only region, and that region's file."""

    position = 0

    def __init__(self, data: bytes) -> None:
        self.length = len(data)
        self._data = data

    @property
    def segments(self) -> tuple[_Region]:
        return (self,)

    @property
    def file(self) -> _Region:
        return self

    def fileno(self) -> bytes:
        return self._data


class _MemoryLog:
    """The part of UnifiedLog that ReplicatedLog uses. `base` is the offset of the first stored batch.

    `synced` is the base and the batches as of the last completed fsync.
    """

    config = SimpleNamespace(segment_bytes=1 << 30)
    active = SimpleNamespace(write_indexes=lambda: None, base_offset=0)
    topic_partition = PARTITION
    size = 0

    def __init__(self, disk: MemoryDisk, base: int, batches: list[Batch]) -> None:
        self.directory, self.files = disk.directory, disk.files
        self.base = self.log_start_offset = base
        self.log_end_offset = batches[-1].end if batches else base
        self.batches = list(batches)
        self.synced = self._syncing = base, batches
        self.leader_epochs = _Epochs(disk.files, disk.directory, [(each.epoch, each.offset) for each in batches], 1)

    def append_own(self, data: bytearray, epoch: int, now_ms: int) -> None:
        stamp(data, 0, self.log_end_offset, epoch)
        self.leader_epochs.assign(epoch, self.log_end_offset)
        self.written(data, [unpack_header(data)])

    def write(self, *_: object) -> None:
        pass

    def written(self, data: Any, headers: Sequence[BatchHeader]) -> None:
        at = 0
        for header in headers:
            assert header.base_offset == self.log_end_offset, "an append left a gap in the log"
            self.log_end_offset, size = header.next_offset, header.size_in_bytes
            epoch = header.partition_leader_epoch
            self.batches.append(Batch(header.base_offset, self.log_end_offset, epoch, bytes(data[at : at + size])))
            at += size

    def read(self, offset: int, max_bytes: int, *, min_one_batch: bool, upper_bound: int) -> _Region:
        assert self.log_start_offset <= offset <= self.log_end_offset, "a read is out of range"
        data = b""
        for batch in self.batches[self._index(offset) :]:
            if batch.end > upper_bound or (data and len(data) + len(batch.data) > max_bytes):
                break
            data += batch.data
        return _Region(data)

    def _index(self, offset: int) -> int:
        """Returns the index of the batch that contains `offset`."""
        index = bisect_left(self.batches, (offset,))
        return index - 1 if index and self.batches[index - 1].end > offset else index

    def end_offset_for_epoch(self, epoch: int) -> tuple[int, int]:
        return self.leader_epochs.end_offset_for(epoch, self.log_end_offset)

    def truncate_to(self, offset: int) -> None:
        assert offset >= self.log_start_offset, "a truncation is out of range"
        del self.batches[self._index(offset) :]
        self.log_end_offset = self.batches[-1].end if self.batches else self.base
        self.leader_epochs.truncate_from_end(self.log_end_offset)

    def truncate_fully_and_start_at(self, offset: int) -> None:
        self.batches = []
        self.base = self.log_start_offset = self.log_end_offset = offset
        self.leader_epochs.clear()

    def increment_log_start_offset(self, offset: int) -> None:
        self.log_start_offset = max(self.log_start_offset, offset)
        self.leader_epochs.truncate_from_start(self.log_start_offset)

    def delete_old_segments(self, now_ms: int) -> None:
        """Deletes the batches below an even index, so that a restart can move the log start back, as segments do."""
        if count := self._index(self.log_start_offset) // 2 * 2:
            self.base = self.batches[count - 1].end
            del self.batches[:count]

    def unlink_deleted(self) -> None:
        pass

    def update_high_watermark(self, offset: int) -> None:
        pass

    def segments_to_flush(self, offset: int) -> tuple[()]:
        self._syncing = self.base, list(self.batches)
        return ()

    def flushed(self, offset: int) -> None:
        self.synced = self._syncing
