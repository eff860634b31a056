"""Copies a log to another directory while the log stays in use. (ReplicaAlterLogDirsThread, KIP-113)

A thread copies the sealed segments until only a small tail is missing. The event loop then copies the tail and the
per-log files, and replaces the log with the copy in the same step.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import NamedTuple

from pykbroker.broker.log import leader_epochs
from pykbroker.broker.log.directory.partition_metadata import FILE_NAME as PARTITION_METADATA
from pykbroker.broker.log.files import Files, newest, write_all
from pykbroker.broker.log.producer import state as producer_state
from pykbroker.broker.log.segment import LogSegment, segment_path
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.system.paths import native

# The .log file is copied last. If it exists in the copy, the segment's indexes are therefore complete.
SUFFIXES = (".txnindex", ".timeindex", ".index", ".log")
CHUNK = 1024 * 1024
# The event loop itself copies at most this many bytes of the active segment, which takes milliseconds.
MAX_TAIL = 1024 * 1024


class CopyError(Exception):
    """Copying failed. `path` is the source or target that caused the error."""

    def __init__(self, path: str, error: Exception) -> None:
        super().__init__(f"{path}: {error}")
        self.path = path
        self.error = error


class Round(NamedTuple):
    """One round of copying sealed segments. Run `steps` in a thread, then call LogCopy.copied().

    Each step copies one chunk, yields its size in bytes, and may raise CopyError.
    """

    segments: Sequence[LogSegment]
    steps: Iterator[int]

    def job(self) -> None:
        """Runs all steps. Raises CopyError."""
        for _ in self.steps:
            pass


class LogCopy:
    """A copy of a log in progress. `directory` must exist and be empty. `end_offset` is the copy's end so far."""

    def __init__(self, log: UnifiedLog, directory: str) -> None:
        self.log = log
        self.directory = directory
        self.end_offset = log.log_start_offset
        self._copied: dict[int, LogSegment] = {}
        self._truncations = log.truncations

    @property
    def size(self) -> int:
        """Returns the bytes of the segments copied so far."""
        return sum(segment.size for segment in self._copied.values())

    def next_round(self) -> Round | None:
        """Returns the next segments to copy, or None if finish() must be called now. Raises CopyError."""
        log = self.log
        if log.active.size > MAX_TAIL:
            with _at(log.directory):
                log.roll(log.clock.wall_ms())
        sealed = log.segments[:-1]
        # After a truncation, segments that were already copied may have been rewritten.
        was_cut = log.truncations != self._truncations
        self._truncations = log.truncations
        self._drop([base for base, segment in self._copied.items() if was_cut or segment not in sealed])
        missing = [segment for segment in sealed if segment.base_offset not in self._copied]
        if not missing:
            return None
        sources = [(segment.directory, segment.base_offset) for segment in missing]
        return Round(missing, copy_segments(log.files, sources, self.directory))

    def copied(self, done: Round) -> None:
        """Records that a round has finished, and advances `end_offset`."""
        self._copied.update((segment.base_offset, segment) for segment in done.segments)
        sealed = self.log.segments[:-1]
        kept = [segment for segment in done.segments if segment in sealed]
        if kept:
            self.end_offset = self.log.segments[self.log.segments.index(kept[-1]) + 1].base_offset

    def _drop(self, bases: Sequence[int]) -> None:
        """Deletes the copies of segments that the log has since deleted or truncated."""
        for base in bases:
            del self._copied[base]
            for suffix in SUFFIXES:
                with _at(self.directory):
                    self.log.files.unlink(segment_path(self.directory, base, suffix))

    def finish(self) -> int:
        """Copies the remaining files and returns the end offset. Call right after next_round() returns None.

        The copy is synced, because the original is about to be deleted. Raises CopyError.
        """
        log = self.log
        active = log.active
        with _at(log.directory):
            active.drop_ahead()
            log.producer_state.take_snapshot()
            names = [name for name in sorted(os.listdir(native(log.directory))) if _is_of_the_whole_log(name)]
        for name in (f"{active.base_offset:020d}.log", *names):
            for _ in copy_file(log.files, f"{log.directory}/{name}", f"{self.directory}/{name}"):
                pass
        self.end_offset = log.log_end_offset
        return self.end_offset


def _is_of_the_whole_log(name: str) -> bool:
    return name.endswith(producer_state.SUFFIX) or name in (leader_epochs.FILE_NAME, PARTITION_METADATA)


def copy_segments(files: Files, sources: Sequence[tuple[str, int]], target: str) -> Iterator[int]:
    """Copies and syncs the segments given as (directory, base offset), yielding chunk sizes. Raises CopyError."""
    for directory, base_offset in sources:
        yield from copy_segment(files, directory, target, base_offset)
    with _at(target):
        files.fsync_directory(target)


def copy_segment(files: Files, source: str, target: str, base_offset: int) -> Iterator[int]:
    """Copies a segment's files, yielding chunk sizes. Skips files that were deleted meanwhile."""
    for suffix in SUFFIXES:
        try:
            yield from copy_file(
                files, segment_path(source, base_offset, suffix), segment_path(target, base_offset, suffix)
            )
        except CopyError as error:
            if not isinstance(error.error, FileNotFoundError):
                raise


def copy_file(files: Files, source: str, target: str) -> Iterator[int]:
    """Copies and syncs a file, yielding the size of each chunk. Raises CopyError.

    The file gets its final name only when it is complete, so that Kafka can safely resume an interrupted move.
    """
    copying = f"{target}.tmp"
    with _at(source):
        reader = files.open(newest(source), os.O_RDONLY)
    try:
        with _at(target):
            writer = files.open(copying, os.O_RDWR | os.O_CREAT | os.O_TRUNC)
        try:
            yield from _copy(files, (source, reader), (target, writer))
            with _at(target):
                files.fsync(writer)
        finally:
            files.close(writer)
        with _at(target):
            files.rename(copying, target)
    finally:
        files.close(reader)


def _copy(files: Files, source: tuple[str, int], target: tuple[str, int]) -> Iterator[int]:
    position = 0
    while True:
        with _at(source[0]):
            data = files.pread(source[1], CHUNK, position)
        if not data:
            return
        with _at(target[0]):
            write_all(files, target[1], data, position)
        position += len(data)
        yield len(data)


@contextmanager
def _at(path: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise CopyError(path, error) from error
