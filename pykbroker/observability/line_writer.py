"""Lines on standard output and error that hold up nobody: a pipe may have no reader, and Ctrl-S stops a terminal.

Until unblock() they are written at once. From then on a thread writes those that may have to wait; it lives as long as
there are any. What finds no room is counted, and told when somebody reads again.
"""

import atexit
import logging
import os
import select
import stat
import time
from collections import deque
from threading import Condition, Thread
from typing import ClassVar, TextIO

from pykbroker.system import terminal

LOG = logging.getLogger("pykbroker.log")
# What waits to be read, at most.
MOST_BYTES = 1 << 20
# Seconds that the end of the process waits for a reader.
PATIENCE = 1.0
# Seconds that the thread stays for the next line.
LINGER = 0.2


class LineWriter:
    """For one file, by whichever descriptors: lines come out whole and in order."""

    may_block: ClassVar[bool] = True

    def __init__(self, descriptor: int, is_slow: bool) -> None:
        """`is_slow`: a write may take for ever."""
        self._descriptor = descriptor
        self._is_slow = is_slow
        self._waiting: deque[bytes] = deque()
        self._size = 0
        self._lost = 0
        self._reason = ""
        self._has_thread = False
        self._changed = Condition()

    def put(self, line: bytes) -> None:
        """With its end of line. Never raises, for who logs can do nothing about it."""
        if not self._is_slow or self.may_block:
            if self._write(line):
                self._tell_loss()
            return
        with self._changed:
            if self._size + len(line) > MOST_BYTES:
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
        except RuntimeError:  # there are too many threads: the next line tries again
            self._has_thread = False

    def flush(self, deadline: float) -> None:
        """Until all is written, or until `deadline` (time.monotonic)."""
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
                self._tell_loss()

    def _lose(self, reason: str) -> None:
        self._lost += 1
        self._reason = reason

    def _tell_loss(self) -> None:
        lost, self._lost = self._lost, 0
        if lost:
            LOG.warning("%d lines of the log were lost: %s", lost, self._reason)

    def _write(self, line: bytes) -> bool:
        """False: the reader has gone, the terminal is closed, or the disk is full."""
        left = memoryview(line)
        while left:
            try:
                left = left[terminal.write_text(self._descriptor, left) :]
            except BlockingIOError:  # whoever shares the terminal has made it so
                select.select([], [self._descriptor], [])
            except OSError as error:
                self._lose(error.strerror or str(error))
                return False
        return True


_WRITERS: dict[tuple[int, int], LineWriter] = {}


def say(text: str, stream: TextIO | None) -> None:
    """Writes the text and an end of line to sys.stdout or sys.stderr; None: it was closed before the start."""
    if stream is None:
        return
    try:
        descriptor = stream.fileno()
    except OSError:  # a test's, in memory
        print(text, file=stream, flush=True)
        return
    _writer(descriptor).put(f"{text}\n".encode(stream.encoding, "backslashreplace"))


def _writer(descriptor: int) -> LineWriter:
    """The same for both streams where they are the same terminal or pipe, so that the order stays."""
    found = os.fstat(descriptor)
    # Windows numbers no pipes and consoles, so that two of them would look like one.
    key = found.st_dev, found.st_ino or -descriptor
    if key not in _WRITERS:
        is_slow = stat.S_ISFIFO(found.st_mode) or stat.S_ISSOCK(found.st_mode) or os.isatty(descriptor)
        _WRITERS[key] = LineWriter(descriptor, is_slow)
    return _WRITERS[key]


def unblock() -> None:
    """From now on nobody waits for a reader: an event loop begins. After the last fork, for it may start threads."""
    if LineWriter.may_block:
        LineWriter.may_block = False
        atexit.register(flush)


def flush() -> None:
    """At the end of the process."""
    deadline = time.monotonic() + PATIENCE
    for writer in _WRITERS.values():
        writer.flush(deadline)
