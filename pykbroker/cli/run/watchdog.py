"""A process that terminates the command and deletes the brokers' data, even if `pykbroker run` is killed.

It reads its standard input to the end. Each line is the process id of the running command, or 0 after its exit.

The command and its descendants get SIGTERM, and SIGKILL 5 s later. A daemon in its own process group, such as Gradle's,
keeps running.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from pykbroker.system import foreground
from pykbroker.system.processes import detached_python

NO_COMMAND = 0


@contextmanager
def watchdog(folder: str) -> Iterator[Callable[[int], None]]:
    """Deletes `folder` when the block or this process ends. Yields a function that reports the command's process id."""
    python, detached = detached_python({**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)})
    command = [python, "-P", "-m", __name__, folder]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0, **detached) as process:

        def report(pid: int) -> None:
            assert process.stdin is not None
            with suppress(OSError):  # the command can run without a watchdog that has been killed
                process.stdin.write(b"%d\n" % pid)

        try:
            yield report
        finally:
            shutil.rmtree(folder, ignore_errors=True)


def _main(folder: str) -> None:
    *_, pid = NO_COMMAND, *map(int, sys.stdin.buffer)
    try:
        if pid != NO_COMMAND:
            foreground.terminate(pid)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    _main(sys.argv[1])
