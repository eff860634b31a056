"""The interface through which the supervisor starts and stops broker processes, whether forked or spawned."""

from collections.abc import Callable, Mapping, Sequence
from typing import Protocol


class Launched(Protocol):
    """A broker's process. Its methods do nothing after the process has exited."""

    pid: int

    def stop(self) -> None:
        """Requests a controlled shutdown."""

    def kill(self) -> None:
        """Ends the process as a crash would."""


class Launcher(Protocol):
    async def run(self) -> None:
        """Runs the launcher's background task. Start it before calling work()."""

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
        """Runs a process and returns its exit code. Raises OSError if it cannot be started.

        Its standard input is closed when this process exits or this call is cancelled. `on_output` and `on_errors` get
        each line of its standard output and standard error.
        """
