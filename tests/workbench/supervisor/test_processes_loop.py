"""Running the spawner's processes from Trio. In these tests each process runs `program`."""

import signal
import socket
import sys
from collections.abc import Awaitable, Callable

import pytest
import trio
import trio.testing

from pykbroker.workbench.supervisor import spawner
from pykbroker.workbench.supervisor.processes_loop import Process, Processes, SpawnerGone

pytestmark = pytest.mark.linux


def program(arguments: list[str]) -> int:
    print("an error", file=sys.stderr)
    print("started", *arguments, flush=True)
    if arguments[0] == "wait":
        sys.stdin.read()
        print("without end of line", end="")
    return int(arguments[-1])


class Watched:
    """Runs one process to completion, and records its output and exit code."""

    def __init__(self) -> None:
        self.process: Process | None = None
        self.started = trio.Event()
        self.output: list[str] = []
        self.errors: list[str] = []
        self.code: int | None = None

    async def run(self, processes: Processes, *arguments: str) -> None:
        self.code = await processes.work(
            "a-child", arguments, {}, on_start=self._on_start, on_output=self._on_output, on_errors=self.errors.append
        )

    def _on_start(self, process: Process) -> None:
        self.process = process

    def _on_output(self, line: str) -> None:
        self.output.append(line)
        self.started.set()

    def signal(self, number: signal.Signals) -> None:
        assert self.process is not None
        self.process.send_signal(number)


def run(check: Callable[[Processes], Awaitable[None]]) -> None:
    """Forks the spawner before starting the event loop, as the supervisor does, and then runs `check`."""

    async def checked(channel: socket.socket) -> None:
        processes = Processes(channel)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(processes.run)
            await check(processes)
            nursery.cancel_scope.cancel()

    with spawner.start(program, ()) as channel:
        trio.run(checked, channel)


@pytest.mark.slow
def test_non_ascii_output_arrives_unchanged_in_any_locale() -> None:
    async def check(processes: Processes) -> None:
        child = Watched()
        await child.run(processes, "grüße-你好", "0")
        assert child.output == ["started grüße-你好 0"]

    run(check)


@pytest.mark.slow
def test_output_lines_and_the_exit_code_are_reported() -> None:
    async def check(processes: Processes) -> None:
        one, two = Watched(), Watched()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(one.run, processes, "return", "0")
            nursery.start_soon(two.run, processes, "return", "3")
        assert (one.code, one.output, one.errors) == (0, ["started return 0"], ["an error"])
        assert (two.code, two.output, two.errors) == (3, ["started return 3"], ["an error"])
        assert two.process is not None
        two.signal(signal.SIGKILL)  # The process has exited, so the signal must not be sent.

    run(check)


@pytest.mark.slow
def test_a_signal_ends_the_process() -> None:
    async def check(processes: Processes) -> None:
        watched = Watched()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(watched.run, processes, "wait", "0")
            await watched.started.wait()
            watched.signal(signal.SIGKILL)
        assert (watched.code, watched.output) == (-9, ["started wait 0"])

    run(check)


@pytest.mark.slow
def test_a_signal_is_ignored_if_the_exit_is_not_reported_yet() -> None:
    async def check(processes: Processes) -> None:
        watched = Watched()
        await watched.run(processes, "return", "0")
        assert watched.process is not None
        unreported = Process(watched.process.pid)
        unreported.send_signal(signal.SIGCONT)  # harmless, if another process has got this pid
        assert not unreported.ended.done

    run(check)


@pytest.mark.slow
def test_cancellation_ends_the_process_by_closing_its_stdin() -> None:
    async def check(processes: Processes) -> None:
        watched = Watched()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(watched.run, processes, "wait", "0")
            await watched.started.wait()
            nursery.cancel_scope.cancel()
        assert watched.process is not None
        assert await watched.process.ended.wait() == 0

    run(check)


def test_run_raises_if_the_spawner_has_exited() -> None:
    async def check() -> None:
        channel, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with channel:
            other.close()
            with pytest.raises(SpawnerGone):
                await Processes(channel).run()

    trio.run(check)


def test_a_failed_spawn_raises_os_error() -> None:
    async def check() -> None:
        channel, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        errors: list[str] = []
        with channel, other:
            processes = Processes(channel)

            async def work() -> None:
                try:
                    await Watched().run(processes, "return", "0")
                except OSError as error:
                    errors.append(error.strerror or "")

            async with trio.open_nursery() as nursery:
                nursery.start_soon(work)
                await trio.testing.wait_all_tasks_blocked()
                nursery.start_soon(processes.run)
                other.send(b'{"error": "no more processes"}')
                await trio.testing.wait_all_tasks_blocked()
                nursery.cancel_scope.cancel()
        assert errors == ["no more processes"]

    trio.run(check)
