"""Notices that another program has deleted, replaced or truncated a log directory or an active segment.

Writes to such a file still succeed, so the broker would acknowledge records that no restart finds. The check runs on
the event loop, like every change that the broker makes to an active segment, and so it never sees half of one.
"""

import os
from collections.abc import Callable
from functools import partial

import trio

from pykbroker.broker.log.directory.log_dir import META_PROPERTIES
from pykbroker.broker.log.files import ChangedFile, LogFile
from pykbroker.broker.log.log_manager import LogDirectory, LogManager
from pykbroker.broker.log.segment import LogSegment
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.isolation.kit import get_logger
from pykbroker.system.paths import native

logger = get_logger(__name__)
INTERVAL_SECONDS = 1.0
# Logs without new records take turns, so that thousands of them cost no more than this many.
MAX_IDLE_PER_CHECK = 50
_LOGS_PER_STEP = 100  # other tasks run between the steps
_SAMPLE_BYTES = 256


class SegmentWatch:
    """Compares a log's active segment with its file."""

    __slots__ = ("_log", "_nonzero_at", "_segment", "_size", "_truncations")

    def __init__(self, log: UnifiedLog, size: int) -> None:
        """The first `size` bytes of the segment were written before the watch began."""
        self._log = log
        self._begin(size)

    def _begin(self, size: int) -> None:
        self._segment: LogSegment = self._log.active
        self._truncations = self._log.truncations
        self._size = size  # of the segment at the last check
        self._nonzero_at: int | None = None  # the position of its last byte that was not zero

    @property
    def is_idle(self) -> bool:
        log = self._log
        return log.active is self._segment and self._segment.size == self._size and log.truncations == self._truncations

    def check(self, *, compares_inodes: bool) -> None:
        """Raises ChangedFile, or another OSError if the file cannot be examined."""
        if self._log.truncations != self._truncations:
            self._begin(self._log.active.size)
        elif self._log.active is not self._segment:
            self._begin(0)
        segment = self._segment
        path, file = segment.path(".log"), segment.open_file
        try:
            named = os.stat(native(path))
        except (FileNotFoundError, NotADirectoryError):
            raise ChangedFile(path, "deleted") from None
        opened = named if file is None else os.fstat(file.fileno())
        if compares_inodes and not os.path.samestat(named, opened):
            raise ChangedFile(path, "replaced")
        if opened.st_size < segment.size:
            raise ChangedFile(path, "truncated")
        if file is not None and segment.size > self._size:
            self._check_appends(file, segment.size)
        self._size = segment.size

    def _check_appends(self, file: LogFile, size: int) -> None:
        """Looks for the zeros with which an append fills a truncated file up to its former size."""
        read = partial(self._log.files.pread, file.fileno())
        is_end_lost = self._nonzero_at is not None and read(1, self._nonzero_at) == b"\0"
        # A batch begins at the former end, and its length is not zero.
        if is_end_lost or not any(read(_SAMPLE_BYTES, self._size)):
            raise ChangedFile(file.path, "truncated")
        start = max(size - _SAMPLE_BYTES, 0)
        tail = read(size - start, start).rstrip(b"\0")
        self._nonzero_at = start + len(tail) - 1 if tail else None


class FileWatch:
    """Takes a directory offline if it, or the active segment of one of its logs, has been changed."""

    def __init__(self, logs: LogManager) -> None:
        self._logs = logs
        self._watches = {log: SegmentWatch(log, log.active.size) for log in logs.awake()}
        self._next_idle = 0
        # Some file systems report different inodes for a path and for its open file.
        self._compares_inodes = all(map(_has_matching_inodes, logs.directories))

    async def run(self) -> None:
        """Checks once a second until cancelled."""
        while True:
            await trio.sleep(INTERVAL_SECONDS)
            await self.check()

    async def check(self, *, is_last: bool = False) -> None:
        """Checks the directories, all logs with new records, and some other logs. The last check covers all logs."""
        for directory in self._logs.directories:
            if directory.is_online:
                _attempt(partial(self._check_directory, directory), partial(self._logs.fail, directory))
        self._follow_logs()
        for count, (log, watch) in enumerate(list(self._watches.items()) if is_last else self._due(), 1):
            if self._logs.get(log.topic_partition) is log:  # the broker may have deleted or moved it between two steps
                _attempt(partial(watch.check, compares_inodes=self._compares_inodes), log.on_io_error)
            if count % _LOGS_PER_STEP == 0:
                await trio.lowlevel.checkpoint()

    def _check_directory(self, directory: LogDirectory) -> None:
        try:
            if not directory.lock.is_at_its_path() and self._compares_inodes:
                raise ChangedFile(directory.path, "replaced")
        except (FileNotFoundError, NotADirectoryError):
            # Deleting only the lock file loses no data.
            if not os.path.exists(native(f"{directory.path}/{META_PROPERTIES}")):
                raise ChangedFile(directory.path, "deleted") from None

    def _follow_logs(self) -> None:
        logs = list(self._logs.awake())
        if logs != list(self._watches):
            self._watches = {log: self._watches.get(log) or SegmentWatch(log, 0) for log in logs}

    def _due(self) -> list[tuple[UnifiedLog, SegmentWatch]]:
        logs = list(self._watches)
        first = self._next_idle if self._next_idle < len(logs) else 0
        self._next_idle = first + MAX_IDLE_PER_CHECK
        due = {log: watch for log, watch in self._watches.items() if not watch.is_idle}
        due.update((log, self._watches[log]) for log in logs[first : self._next_idle])
        return list(due.items())


async def watch_log(log: UnifiedLog, directory: LogDirectory, fail: Callable[[OSError], None]) -> None:
    """Watches a log that no LogManager has, and passes the first change to its active segment to `fail`."""
    check = partial(SegmentWatch(log, log.active.size).check, compares_inodes=_has_matching_inodes(directory))
    changes: list[OSError] = []
    while not changes:
        try:
            await trio.sleep(INTERVAL_SECONDS)
        finally:  # also when the node stops, because a loss in the last second must not look like a clean stop
            _attempt(check, changes.append)
            if changes:
                fail(changes[0])


def _has_matching_inodes(directory: LogDirectory) -> bool:
    try:
        return directory.lock.is_at_its_path()
    except OSError:
        return False


def _attempt(check: Callable[[], None], fail: Callable[[OSError], None]) -> None:
    try:
        check()
    except ChangedFile as error:
        fail(error)
    except OSError as error:  # any other error takes a directory offline only if a read or write has it too
        logger.debug("A file cannot be checked: %s", error)
