"""Lets pytest report its findings, and the tests that wait to be shaken, before SIGTERM ends it."""

import os
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import suppress

GRACE_SECONDS = 10.0  # A test may catch the KeyboardInterrupt, and a teardown may hang.


class Termination:
    """Turns SIGTERM into a KeyboardInterrupt. The signal still ends the process, at close() or after GRACE_SECONDS."""

    def __init__(self, save_findings: Callable[[], list[str]]) -> None:
        """The lines of `save_findings` are printed at the signal, because CI may not wait for pytest's report."""
        self._save_findings = save_findings
        self._stderr = os.dup(2)  # pytest redirects the original during a test
        self._is_terminated = False

    def install(self) -> None:
        """Does nothing if the project has installed a handler of its own."""
        if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
            signal.signal(signal.SIGTERM, self._interrupt)
            if hasattr(os, "register_at_fork"):
                os.register_at_fork(after_in_child=self._uninstall)

    def close(self) -> None:
        self._uninstall()
        os.close(self._stderr)
        if self._is_terminated:
            sys.stdout.flush()
            signal.raise_signal(signal.SIGTERM)

    def _uninstall(self) -> None:
        if signal.getsignal(signal.SIGTERM) == self._interrupt:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def _interrupt(self, *_: object) -> None:
        __tracebackhide__ = True
        self._is_terminated = True
        self._uninstall()
        timer = threading.Timer(GRACE_SECONDS, os.kill, [os.getpid(), signal.SIGTERM])
        timer.daemon = True
        timer.start()
        if lines := self._save_findings():
            with suppress(BrokenPipeError):  # the signal has also ended the reader, such as `tee`
                os.write(self._stderr, "\n".join(["", "Findings before SIGTERM:", *lines, ""]).encode(errors="replace"))
        raise KeyboardInterrupt("SIGTERM")
