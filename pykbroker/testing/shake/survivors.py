"""Finds the threads that outlive a shaken run. Their clients keep reconnecting, and can disturb later runs."""

import threading
import traceback
from collections.abc import Collection
from weakref import WeakSet

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.text.words import names

_EXIT_TIMEOUT = 0.5  # seconds for threads that were told to stop, but were not joined
_HARMLESS = ("Trio thread", "Dummy-")  # idle workers of Trio, and threads of C libraries that once called Python


class Survivors:
    def __init__(self) -> None:
        self._threads: WeakSet[threading.Thread] = WeakSet()
        self.crash: str | None = None  # the type and the place of the first exception in any other thread
        self._report_exception = threading.excepthook

    def install(self) -> None:
        """Keeps pytest from blaming a later test for a survivor's exception, which its closed broker has caused."""
        self._report_exception, threading.excepthook = threading.excepthook, self._on_exception

    def uninstall(self) -> None:
        threading.excepthook = self._report_exception

    def _on_exception(self, arguments: threading.ExceptHookArgs) -> None:
        if arguments.thread not in self._threads:
            if self.crash is None and (frames := traceback.extract_tb(arguments.exc_traceback)):
                self.crash = f"{arguments.exc_type.__name__} at {frames[-1].filename}:{frames[-1].lineno}"
            self._report_exception(arguments)

    def check(self, before: Collection[threading.Thread], *, is_port_fixed: bool) -> str | None:
        """Returns a warning if a thread that is not in `before` is still running and can do harm."""
        new = [each for each in threading.enumerate() if each not in before and not each.name.startswith(_HARMLESS)]
        self._threads.update(new)
        harmful = [thread for thread in new if thread.is_alive() and (is_port_fixed or not thread.daemon)]
        deadline = MACHINE.monotonic() + _EXIT_TIMEOUT
        for thread in harmful:
            thread.join(max(deadline - MACHINE.monotonic(), 0))
        if not (running := [thread.name for thread in harmful if thread.is_alive()]):
            return None
        harm = "reach the brokers of later runs, which have the same port" if is_port_fixed else "keep pytest running"
        return f"threads outlived a run and can {harm}: {names(running)}. Stop them in a fixture or a `finally` block"
