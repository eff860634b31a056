"""The Launcher for Windows and macOS. Each broker is a new Python process, controlled through its standard input."""

import errno
import json
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from subprocess import PIPE

import trio

from pykbroker.system.installation import replacement
from pykbroker.system.processes import detached_python
from pykbroker.workbench.supervisor.launcher import Launched
from pykbroker.workbench.supervisor.lines import read_lines


class _Spawned:
    def __init__(self, process: trio.Process) -> None:
        self.pid = process.pid
        self.shall_stop = trio.Event()
        self._process = process

    def stop(self) -> None:
        self.shall_stop.set()

    def kill(self) -> None:
        self._process.kill()


class SpawnedProcesses:
    """Each process runs `module`, which reads its arguments as a line of JSON and stops at `stop_line`."""

    def __init__(self, module: str, stop_line: bytes) -> None:
        self._module = module
        self._stop_line = stop_line

    async def run(self) -> None:
        """No task is needed: work() watches its own process."""

    async def work(
        self,
        name: str,
        arguments: Sequence[str],
        environ: Mapping[str, str],
        *,
        on_start: Callable[[Launched], None],
        on_output: Callable[[str], None],
        on_errors: Callable[[str], None],
    ) -> int:
        if problem := replacement():
            raise OSError(errno.ESTALE, f"the cluster must be restarted, because {problem}")
        # The broker uses the supervisor's import path. -P keeps the working directory out of it.
        for_python = {"PYTHONPATH": os.pathsep.join(sys.path), "PYTHONIOENCODING": "utf-8:backslashreplace"}
        python, options = detached_python({**os.environ, **environ, **for_python})
        command = [python, "-P", "-m", self._module, name]  # the name only appears in process listings
        process = await trio.lowlevel.open_process(command, stdin=PIPE, stdout=PIPE, stderr=PIPE, **options)
        assert process.stdin is not None
        assert process.stdout is not None
        assert process.stderr is not None
        spawned = _Spawned(process)
        async with process.stdin, process.stdout, process.stderr, trio.open_nursery() as nursery:
            on_start(spawned)
            nursery.start_soon(self._command, process.stdin, arguments, spawned.shall_stop)
            async with trio.open_nursery() as readers:
                readers.start_soon(read_lines, process.stdout, on_output)
                readers.start_soon(read_lines, process.stderr, on_errors)
            nursery.cancel_scope.cancel()
        return await process.wait()

    async def _command(self, stdin: trio.abc.SendStream, arguments: Sequence[str], shall_stop: trio.Event) -> None:
        """Sends the arguments, and later the stop line.

        The arguments are not on the command line, because any user could read their passwords there.
        """
        try:
            await stdin.send_all(json.dumps(list(arguments)).encode() + b"\n")
            await shall_stop.wait()
            await stdin.send_all(self._stop_line)
        except trio.BrokenResourceError:  # the process has exited, and work() returns its exit code
            return
