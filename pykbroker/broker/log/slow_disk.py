"""Detects a slow disk, and moves large appends to a thread while it is slow. Kafka always appends in I/O threads.

Linux writes to the page cache without blocking until too many pages are dirty. After that, each write of a busy writer
can block for up to 0.2 s. While the disk is slow, a separate thread writes each large batch past the end of the log.
The event loop keeps running, and completes the append when the write is done.
"""

import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from pykbroker.broker.log.files import Buffer, Files, LogFile, write_all
from pykbroker.system import times_waited

if TYPE_CHECKING:
    import trio

# Writes of fewer bytes than this never use a thread, because waking a thread takes as long as copying this many bytes.
LARGE: Final = 64 * 1024
SLOW: Final = 0.01  # a write that blocks for more than this many seconds marks the disk as slow
# After a slow write, the disk counts as slow for a period. Then the event loop writes directly again. The first period
# is short, because a fast disk also has an occasional slow write, and a thread doubles the CPU time of a batch.
FIRST_PERIOD_SECONDS: Final = 0.5
PERIOD_GROWTH: Final = 4  # each further slow write multiplies the period by this
MAX_PERIOD_SECONDS: Final = 30.0  # this long after a period has ended, the next one is a first period again
HEAD: Final = 16  # The size of the batch fields that are filled in last: base offset, length and leader epoch.


class SlowDiskDetector:
    """Tracks whether large writes to one data directory were recently slow. Times are in monotonic seconds."""

    __slots__ = ("_began", "_period", "_slow_until", "_times_waited", "_waited_before", "is_slow", "writers")

    def __init__(self, times_waited: Callable[[], int] = times_waited) -> None:
        self.is_slow = False
        self._slow_until = float("-inf")
        self._period = FIRST_PERIOD_SECONDS
        self._began = 0.0
        self._times_waited = times_waited
        self._waited_before = 0
        self.writers: trio.CapacityLimiter | None = None  # limits the number of concurrent writer threads

    def begin(self, now: float) -> None:
        """Starts timing a large write on the event loop."""
        self._began = now
        self._waited_before = self._times_waited()

    def end(self, now: float) -> None:
        if now - self._began > SLOW and self._times_waited() != self._waited_before:
            self.is_slow = True
            if self._began > self._slow_until + MAX_PERIOD_SECONDS:
                self._period = FIRST_PERIOD_SECONDS
            else:
                self._period = min(PERIOD_GROWTH * self._period, MAX_PERIOD_SECONDS)
            self._slow_until = now + self._period

    def is_still_slow(self, now: float) -> bool:
        """Returns whether the disk still counts as slow, which it does for a period after a slow write.

        Writes in threads do not extend that period, because their duration depends on more than the disk.
        """
        if now > self._slow_until:
            self.is_slow = False
        return self.is_slow


class WriteAhead:
    """A thread job that writes a batch past the end of a segment. The batch is not readable until it is appended."""

    __slots__ = ("_data", "_files", "_head", "_is_over", "_is_written", "_lock", "_position", "file", "has_begun")

    def __init__(self, files: Files, file: LogFile, data: Buffer, position: int) -> None:
        self.file = file
        self.has_begun = False
        self._files = files
        self._data = data
        self._head = bytes(data[:HEAD])
        self._position = position
        self._lock = threading.Lock()
        self._is_over = False
        self._is_written = False

    def __call__(self) -> None:
        """Raises OSError."""
        with self._lock:
            if not self._is_over:
                self.has_begun = True
                write_all(self._files, self.file.fileno(), self._data, self._position)
                self._is_written = True

    def end(self) -> None:
        """Cancels the write if it has not started, and otherwise waits for it to finish."""
        self._is_over = True
        with self._lock:
            pass

    def holds(self, data: Buffer) -> bool:
        """Returns whether exactly `data` was written to the file. Call after end()."""
        return self._is_written and self._data is data and self._head == data[:HEAD]
