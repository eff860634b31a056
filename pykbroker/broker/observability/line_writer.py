"""Writes lines to stdout and stderr without blocking, even if a pipe is not read or Ctrl-S has paused the terminal.

Writes are synchronous until unblock() is called. After that, lines for pipes, sockets and terminals are queued for a
thread that runs on demand. If the queue is full, lines are dropped, and their number is logged once writing resumes.
"""

import atexit
import os
import select
import stat
import time
from collections import deque
from threading import Condition, Thread
from typing import ClassVar, TextIO

from pykbroker.isolation.kit import get_logger
from pykbroker.system import terminal

LOG = get_logger("pykbroker.log")
# The maximum size of the queued lines.
MAX_QUEUED_BYTES = 1 << 20
# Seconds to wait at process exit for the queued lines to be written.
FLUSH_TIMEOUT = 1.0
# Seconds that the idle writer thread waits for another line before it exits.
LINGER = 0.2


class LineWriter:
    """Writes whole lines, in order, to one file, pipe or terminal, which stdout and stderr may share."""

    may_block: ClassVar[bool] = True

    def __init__(self, descriptor: int, is_slow: bool) -> None:
        """`is_slow` is true if a write to `descriptor` can block indefinitely."""
        self._descriptor = descriptor
        self._is_slow = is_slow
        self._waiting: deque[bytes] = deque()
        self._size = 0
        self._lost = 0
        self._reason = ""
        self._has_thread = False
        self._changed = Condition()

    def put(self, line: bytes) -> None:
        """Writes or queues `line`, which includes its newline.

        Never raises, because the caller could not handle that.
        """
        if not self._is_slow or self.may_block:
            if self._write(line):
                self._report_dropped_lines()
            return
        with self._changed:
            if self._size + len(line) > MAX_QUEUED_BYTES:
                self._lose("the output was not being read")
                return
            self._size += len(line)
            self._waiting.append(line)
            self._changed.notify_all()
            if self._has_thread:
                return
            self._has_thread = True
        try:
            Thread(target=self._run, name="log lines", daemon=True).start()
        except RuntimeError:  # No more threads can be started now. The next call of put() tries again.
            self._has_thread = False

    def flush(self, deadline: float) -> None:
        """Waits until all queued lines are written, or until `deadline` (in time.monotonic() time)."""
        with self._changed:
            self._changed.wait_for(lambda: not self._waiting, max(deadline - time.monotonic(), 0))

    def _run(self) -> None:
        while True:
            with self._changed:
                if not self._changed.wait_for(lambda: self._waiting, LINGER):
                    self._has_thread = False
                    return
                line = self._waiting[0]
            is_written = self._write(line)
            with self._changed:
                self._waiting.popleft()
                self._size -= len(line)
                is_last = not self._waiting
                self._changed.notify_all()
            if is_written and is_last:
                self._report_dropped_lines()

    def _lose(self, reason: str) -> None:
        self._lost += 1
        self._reason = reason

    def _report_dropped_lines(self) -> None:
        lost, self._lost = self._lost, 0
        if lost:
            LOG.warning("%d lines of the log were lost: %s", lost, self._reason)

    def _write(self, line: bytes) -> bool:
        """Returns false if the write fails, for example because the pipe or terminal is closed or the disk is full."""
        left = memoryview(line)
        while left:
            try:
                left = left[terminal.write_text(self._descriptor, left) :]
            except BlockingIOError:  # another process has made the shared terminal non-blocking
                select.select([], [self._descriptor], [])
            except OSError as error:
                self._lose(error.strerror or str(error))
                return False
        return True


_WRITERS: dict[tuple[int, int], LineWriter] = {}


def say(text: str, stream: TextIO | None) -> None:
    """Writes a line to sys.stdout or sys.stderr. `stream` is None if it was closed before Python started."""
    if stream is None:
        return
    try:
        descriptor = stream.fileno()
    except OSError:  # An in-memory stream, as in tests, has no file descriptor.
        print(text, file=stream, flush=True)
        return
    _writer(descriptor).put(f"{text}\n".encode(stream.encoding, "backslashreplace"))


def _writer(descriptor: int) -> LineWriter:
    """Returns the descriptor's writer. stdout and stderr share one if they are the same file, to keep line order."""
    status = os.fstat(descriptor)
    # On Windows, st_ino is 0 for all pipes and consoles, so the descriptor distinguishes them.
    key = status.st_dev, status.st_ino or -descriptor
    if key not in _WRITERS:
        is_slow = stat.S_ISFIFO(status.st_mode) or stat.S_ISSOCK(status.st_mode) or os.isatty(descriptor)
        _WRITERS[key] = LineWriter(descriptor, is_slow)
    return _WRITERS[key]


def unblock() -> None:
    """Makes writes non-blocking by using threads. Call it after the last fork and before the event loop starts."""
    if LineWriter.may_block:
        LineWriter.may_block = False
        atexit.register(flush)


def flush() -> None:
    """Waits briefly at process exit for the queued lines to be written."""
    deadline = time.monotonic() + FLUSH_TIMEOUT
    for writer in _WRITERS.values():
        writer.flush(deadline)
