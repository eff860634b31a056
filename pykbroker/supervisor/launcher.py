"""What the console needs of its brokers' processes, be they forked or spawned."""

from collections.abc import Callable, Mapping, Sequence
from typing import Protocol


class Launched(Protocol):
    """A broker's process. Nothing happens to a process that has ended."""

    pid: int

    def stop(self) -> None:
        """Asks for a controlled shutdown."""

    def kill(self) -> None:
        """Ends the process as a crash would."""


class Launcher(Protocol):
    async def run(self) -> None:
        """The launcher's own task, to be started before work()."""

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
        """Runs a process; its exit code. Its standard input ends with this process, or when this is cancelled.

        `on_output`, `on_errors`: a line of its standard output or error. Raises OSError when it cannot be started.
        """
