"""One flush of a log: its files, the order of their fsyncs, and waiting for its result. (UnifiedLog.flush)"""

import os
import threading
from collections.abc import Sequence
from contextvars import copy_context
from typing import TYPE_CHECKING, Protocol, cast

from pykbroker.broker.log.directory.partition_metadata import FILE_NAME as PARTITION_METADATA
from pykbroker.broker.log.files import Files, sync_path
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.log.producer.state import ProducerStateManager
from pykbroker.broker.log.segment import LogSegment
from pykbroker.system import shared_drive_flush

if TYPE_CHECKING:
    import trio


MAX_SERIAL_JOBS = 100  # run_all() uses threads only for more than this many jobs
THREADS = 16


class FlushedLog(Protocol):
    """The part of UnifiedLog that a flush uses."""

    files: Files
    directory: str
    segments: list[LogSegment]
    active: LogSegment
    leader_epochs: LeaderEpochFileCache
    producer_state: ProducerStateManager
    recovery_point: int
    flushed_to: int
    truncations: int
    is_placed: bool

    def segments_to_flush(self, offset: int) -> list[LogSegment]: ...


class FlushJob:
    """A flush to run in a thread. `parent` is the directory above the log's, or None if it needs no fsync."""

    def __init__(self, log: FlushedLog, offset: int, *, is_last: bool) -> None:
        """Chooses the files on the event loop. See UnifiedLog.flush_job()."""
        self.files = log.files
        self._log = log
        self._truncations = log.truncations
        self._active = log.active
        self._segments = log.segments_to_flush(offset)
        flushed_to = min(log.flushed_to, log.recovery_point)
        new_bases = [segment.base_offset for segment in self._segments if segment.base_offset >= flushed_to]
        # Each roll writes a snapshot. Recovery does not read the older ones, so a torn one would stay.
        snapshots = {*(base for base in new_bases if base > 0), offset}.intersection(log.producer_state.snapshots)
        self._small_files = [log.producer_state.snapshot_path(each) for each in sorted(snapshots)]
        # Recovery reads the epochs from the batches if the file has none, which is cheap for a small log.
        epochs = log.leader_epochs
        is_rebuildable = epochs.is_first_version and len(log.segments) == 1 and log.active.offset_index.is_known_empty
        self._epochs_version: int | None = None  # the version of the epoch file that this job syncs
        if not epochs.is_synced and (is_last or not is_rebuildable):
            self._epochs_version = epochs.version
            self._small_files.append(epochs.path)
        # The first flush also syncs the log's directory entry and partition.metadata.
        is_first = bool(self._segments) and not log.is_placed
        if is_first or (is_last and not log.is_placed):
            self._small_files.append(f"{log.directory}/{PARTITION_METADATA}")
        # A start after a clean shutdown trusts the index files, which an abort or a recovery may have created.
        self._directory = log.directory if new_bases or is_first or (is_last and offset > 0) else None
        self.parent = os.path.dirname(log.directory) if is_first else None

    def done(self) -> None:
        """Marks the files as synced. Call it only after the last fsync, or else a concurrent flush would skip them."""
        if self._epochs_version is not None:
            self._log.leader_epochs.synced_version = self._epochs_version
        if self.parent is not None and self._log.truncations == self._truncations:
            self._log.is_placed = True

    def __call__(self) -> None:
        """Syncs the files, skipping any that were deleted meanwhile. Raises OSError."""
        with shared_drive_flush():
            self.sync_log()
            if self.parent is not None:
                self.files.fsync_directory(self.parent)
        self.done()

    def sync_log(self) -> None:
        """Syncs everything except `parent`. Raises OSError."""
        for segment in self._segments:
            segment.flush(is_active=segment is self._active)
        self._active.flush_indexes(only_if_needed=True)  # sealing adds entries without adding batches
        for path in self._small_files:
            sync_path(self.files, path)
        if self._directory is not None:
            sync_directory(self.files, self._directory)


def run_all(jobs: Sequence[FlushJob]) -> list[OSError | None]:
    """Runs the jobs of one log directory, and returns each one's error or None.

    The jobs share the fsync of that directory and the flush of its drive.
    """
    try:
        with shared_drive_flush():
            for parent, files in {job.parent: job.files for job in jobs if job.parent is not None}.items():
                files.fsync_directory(parent)
            problems = _sync_logs(jobs)
    except OSError as error:
        return [error] * len(jobs)
    for job, problem in zip(jobs, problems, strict=True):
        if problem is None:
            job.done()
    return problems


def _sync_logs(jobs: Sequence[FlushJob]) -> list[OSError | None]:
    """Syncs many logs in parallel, so that the file system can combine their journal commits."""
    outcomes: list[Exception | None] = [None] * len(jobs)
    left = list(enumerate(jobs))

    def work() -> None:
        while left:
            try:
                index, job = left.pop()
            except IndexError:
                return  # another thread took the last job
            try:
                job.sync_log()
            except Exception as error:
                outcomes[index] = error

    # With the caller's context, the threads take part in its shared_drive_flush().
    count = THREADS if len(jobs) > MAX_SERIAL_JOBS else 0
    helpers = [threading.Thread(target=copy_context().run, args=(work,)) for _ in range(count)]
    started = []
    try:
        for helper in helpers:
            helper.start()
            started.append(helper)
    except RuntimeError:
        pass  # no more threads can be started, so use the ones that are running
    work()
    for helper in started:
        helper.join()
    if bug := next((error for error in outcomes if error is not None and not isinstance(error, OSError)), None):
        raise bug
    return cast("list[OSError | None]", outcomes)


def sync_directory(files: Files, directory: str) -> None:
    """Syncs a log's directory if it still exists. Raises OSError."""
    try:
        files.fsync_directory(directory)
    except FileNotFoundError:
        return


class RunningFlush:
    """A flush that is running in a thread (see flush_loop). If it fails, every waiter gets its error."""

    def __init__(self, ended: trio.Event) -> None:
        self.ended = ended
        self.error: BaseException | None = None

    async def wait(self) -> None:
        await self.ended.wait()
        if self.error is not None:
            raise self.error
