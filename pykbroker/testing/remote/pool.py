"""Starts the child processes of `process=True`, and keeps idle ones for the next kit.

A child runs one kit at a time, because a process has only one environment and one working directory. It exits when its
standard input closes, so it cannot outlive its parent.
"""

import atexit
import os
import sys
from contextlib import ExitStack, suppress
from io import BufferedReader, BufferedWriter, FileIO

from pykbroker.system.processes import detached_python
from pykbroker.testing import unpatched
from pykbroker.testing.monkey_patching import start_process

EXIT_TIMEOUT = 30.0  # seconds to wait for a child to close its kit or to exit, before it is killed
MAX_IDLE = 4


class Child:
    """Uses plain pipes, because a test may have patched sockets."""

    def __init__(self) -> None:
        python, apart = detached_python({**os.environ, "PYTHONPATH": os.pathsep.join(map(str, sys.path))})
        command = [python, "-P", "-m", "pykbroker.testing.remote.child"]
        with ExitStack() as of_child, ExitStack() as own:
            (stdin, requests), (responses, stdout) = _open_pipe(of_child, own), _open_pipe(own, of_child)
            self.process = start_process(command, stdin=stdin.fileno(), stdout=stdout.fileno(), **apart)
            own.pop_all()
        self.requests, self.responses = BufferedWriter(requests), BufferedReader(responses)
        self.is_inherited = False  # true in a fork of the parent
        _ALL.add(self)

    def end(self) -> None:
        """Ends the process and waits for it."""
        self._close_pipes()
        try:
            self.process.wait(EXIT_TIMEOUT)
        except unpatched.subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        _ALL.discard(self)

    def disown(self) -> None:
        """Closes a fork's copies of the pipes, which would keep the process alive."""
        self.is_inherited = True
        self._close_pipes()
        self.process.returncode = 0  # otherwise Popen issues a ResourceWarning

    def _close_pipes(self) -> None:
        # The buffers are bypassed, because a fork must neither flush them nor wait for their locks.
        self.requests.raw.close()
        self.responses.raw.close()


_ALL: set[Child] = set()
_IDLE: list[Child] = []


def take_idle() -> Child | None:
    """Returns the idle child that was used last. It may have died since."""
    with suppress(IndexError):
        return _IDLE.pop()
    return None


def give_back(child: Child) -> None:
    if len(_IDLE) < MAX_IDLE:
        _IDLE.append(child)
    else:
        child.end()


@atexit.register
def end_idle() -> None:
    while child := take_idle():
        child.end()


def _open_pipe(reading: ExitStack, writing: ExitStack) -> tuple[FileIO, FileIO]:
    """Returns the two ends of a new pipe, which the two stacks close."""
    read_end, write_end = unpatched.os.pipe()
    return reading.enter_context(FileIO(read_end, "r")), writing.enter_context(FileIO(write_end, "w"))


def _disown_all() -> None:
    _IDLE.clear()
    while _ALL:
        _ALL.pop().disown()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_all)
