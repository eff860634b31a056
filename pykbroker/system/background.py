"""Starts a process that outlives its terminal, and stops the process that holds a lock on a file.

A stored pid is never trusted by itself, because another process may have it by now.
"""

import errno
import os
import signal
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from pykbroker.system.exit_codes import BROKEN
from pykbroker.system.processes import detached_python

if TYPE_CHECKING:
    import subprocess

_STOP = ".stop"  # on Windows, a file with this suffix after the lock's name requests a graceful shutdown


def start_python(
    arguments: Sequence[str], environ: Mapping[str, str], directory: str, output: int, first_path: Sequence[str] = ()
) -> subprocess.Popen[bytes]:
    """Starts Python with `first_path` and this process's import path, and a pipe as its input. Raises OSError."""
    import subprocess  # slow to import, and the broker itself does not need it

    path = os.pathsep.join(map(os.path.abspath, [*first_path, *sys.path]))
    python, options = detached_python({**environ, "PYTHONPATH": path, "PYTHONIOENCODING": "utf-8:backslashreplace"})
    command = [python, "-P", *arguments]  # -P keeps the working directory out of the import path
    options |= {"cwd": directory, "stdin": subprocess.PIPE, "stdout": output, "stderr": output}
    if sys.platform == "win32":
        # An IDE or SSH server ends all processes of its job when its terminal closes. Not every job can be left.
        flags = options["creationflags"] | subprocess.CREATE_BREAKAWAY_FROM_JOB
        with suppress(PermissionError):
            return subprocess.Popen(command, **{**options, "creationflags": flags})
    return subprocess.Popen(command, **options)


if sys.platform == "win32":
    import _winapi
    import threading
    import time

    _POLL_INTERVAL = 0.05
    _PROCESS_TERMINATE = 1

    def accept_stop_requests(lock: str) -> None:
        """Turns stop_holder() into SIGTERM for this process, which must hold the lock."""

        def take_request() -> bool:
            try:
                os.unlink(lock + _STOP)
            except (FileNotFoundError, PermissionError):  # there is no request, or its sender still has the file open
                return False
            return True

        def watch() -> None:
            while not take_request():
                time.sleep(_POLL_INTERVAL)
            signal.raise_signal(signal.SIGTERM)

        take_request()  # that request was for an earlier process
        threading.Thread(target=watch, name="stop requests", daemon=True).start()

    def stop_holder(lock: str) -> None:
        """Requests a graceful shutdown from the process that holds the lock. Raises OSError."""
        os.close(os.open(lock + _STOP, os.O_WRONLY | os.O_CREAT))

    def kill_holder(lock: str, holder_pid: Callable[[], int | None]) -> None:
        """Kills the process that holds the lock. `holder_pid` returns None if there is none. Raises OSError."""
        if (pid := holder_pid()) is None:
            return
        handle = _winapi.OpenProcess(_PROCESS_TERMINATE, False, pid)
        try:
            if holder_pid() == pid:  # Windows does not reuse a pid while a handle to its process is open
                _winapi.TerminateProcess(handle, BROKEN)
        finally:
            _winapi.CloseHandle(handle)

else:
    import fcntl
    import struct

    def accept_stop_requests(lock: str) -> None:
        """Does nothing, because stop_holder() sends a signal on Unix."""

    def stop_holder(lock: str) -> None:
        """Requests a graceful shutdown from the process that holds the lock. Raises OSError."""
        _signal_holder(lock, signal.SIGTERM)

    def kill_holder(lock: str, holder_pid: Callable[[], int | None]) -> None:
        """Kills the process that holds the lock. Only Windows needs `holder_pid`. Raises OSError."""
        _signal_holder(lock, signal.SIGKILL)

    def _signal_holder(lock: str, number: int) -> None:
        pid = None
        with suppress(FileNotFoundError), open(lock, "rb") as file:  # a holder may delete the file when it exits
            pid = _holder(file.fileno())
        if pid is None:
            return
        if pid <= 0:
            raise OSError(errno.ESRCH, "its process runs in another container or on another machine", lock)
        with suppress(ProcessLookupError):  # it has just exited
            os.kill(pid, number)

    def _holder(fd: int) -> int | None:
        """Returns the pid that the kernel reports for an exclusive lock on the file, or None if there is none."""
        # The fields of `struct flock` have another order on macOS and BSD.
        layout, kind, pid = ("hhqqi4x", 0, 4) if sys.platform == "linux" else ("qqihh8x", 3, 2)
        query = [fcntl.F_RDLCK if index == kind else 0 for index in range(5)]
        fields = struct.unpack(layout, fcntl.fcntl(fd, fcntl.F_GETLK, struct.pack(layout, *query)))
        return None if fields[kind] == fcntl.F_UNLCK else int(fields[pid])
