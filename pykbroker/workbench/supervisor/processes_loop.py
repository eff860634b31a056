"""The supervisor's side of the forked broker processes: starts them, reads their output and collects exit codes."""

import json
import os
import signal
import socket
import sys
from array import array
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

import trio

from pykbroker.broker.pending import Pending
from pykbroker.workbench.supervisor import spawner
from pykbroker.workbench.supervisor.lines import read_lines

assert sys.platform == "linux"  # makes the type checker skip this module on other systems


class SpawnerGone(Exception):
    """The spawner process has exited, so brokers can no longer be started or watched."""


class Process:
    """A forked broker process. `ended` completes with its exit code, which is negative for a signal."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.ended: Pending[int] = Pending()

    def stop(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)

    def send_signal(self, number: signal.Signals) -> None:
        """Sends the signal, unless the process has exited."""
        if not self.ended.done:
            with suppress(ProcessLookupError):  # the spawner's message about the exit is still on its way
                os.kill(self.pid, number)


class Processes:
    """The Launcher for Linux. `channel`: the socket to the spawner."""

    def __init__(self, channel: socket.socket) -> None:
        self._channel = trio.socket.from_stdlib_socket(channel)
        self._sending = trio.Lock()
        self._starting: deque[Pending[Process]] = deque()
        self._living: dict[int, Process] = {}

    async def run(self) -> None:
        """Handles the spawner's messages. Raises SpawnerGone."""
        while True:
            message = await self._channel.recv(spawner.MAX_MESSAGE)
            if not message:
                raise SpawnerGone("the process that starts the brokers has ended")
            self._take(json.loads(message))

    def _take(self, message: dict[str, Any]) -> None:
        if "pid" in message:
            process = self._living[message["pid"]] = Process(message["pid"])
            self._starting.popleft().complete(process)
        elif "exited" in message:
            self._living.pop(message["exited"]).ended.complete(message["code"])
        else:
            self._starting.popleft().fail(OSError(0, message["error"]))

    async def work(
        self,
        name: str,
        arguments: Sequence[str],
        environ: Mapping[str, str],
        *,
        on_start: Callable[[Process], None],
        on_output: Callable[[str], None],
        on_errors: Callable[[str], None],
    ) -> int:
        stdin, its_stdin = _pipe(is_input=True)
        stdout, its_stdout = _pipe()
        stderr, its_stderr = _pipe()
        async with stdin, stdout, stderr:
            try:
                process = await self._start(name, arguments, environ, [its_stdin, its_stdout, its_stderr])
            finally:
                for descriptor in (its_stdin, its_stdout, its_stderr):
                    os.close(descriptor)
            on_start(process)
            async with trio.open_nursery() as readers:
                readers.start_soon(read_lines, stdout, on_output)
                readers.start_soon(read_lines, stderr, on_errors)
            return await process.ended.wait()

    async def _start(
        self, name: str, arguments: Sequence[str], environ: Mapping[str, str], descriptors: Sequence[int]
    ) -> Process:
        message = spawner.request(name, arguments, dict(environ))
        rights = (socket.SOL_SOCKET, socket.SCM_RIGHTS, array("i", descriptors).tobytes())
        pending: Pending[Process] = Pending()
        async with self._sending:
            self._starting.append(pending)
            await self._channel.sendmsg([message], [rights])
        return await pending.wait()


def _pipe(*, is_input: bool = False) -> tuple[trio.lowlevel.FdStream, int]:
    """Creates a pipe. Returns our end, and the file descriptor for the child process."""
    readable, writable = os.pipe2(os.O_CLOEXEC)
    ours, its = (writable, readable) if is_input else (readable, writable)
    return trio.lowlevel.FdStream(ours), its
