"""Lets pytest report its findings, and the tests that wait to be shaken, before SIGTERM ends it."""

import faulthandler
import os
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import suppress

from pykbroker.testing.monkey_patching import Signal, native_lock, start_native_thread

GRACE_SECONDS = 10.0  # A test may catch the KeyboardInterrupt, and a teardown may hang.
_HANDLER_SECONDS = 1.0
_STACK_LINES, _STACK_BYTES = 8, 8192


class Termination:
    """Turns SIGTERM into a KeyboardInterrupt. The signal still ends the process, at close() or after GRACE_SECONDS.

    Python runs no handler while the main thread is in C code, so faulthandler also wakes a thread through a pipe.
    signal.set_wakeup_fd() cannot do that, because the tests' event loops need it.
    """

    def __init__(self, save_findings: Callable[[], list[str]]) -> None:
        """The lines of `save_findings` are printed at the signal, because CI may not wait for pytest's report."""
        self._save_findings = save_findings
        self._stderr = os.dup(2)  # pytest redirects the original during a test
        self._stack_pipe: int | None = None
        self._is_terminated = Signal()
        self._reporting = native_lock()
        self._has_reported = False

    def install(self) -> None:
        """Does nothing if the project has installed a handler of its own."""
        if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
            signal.signal(signal.SIGTERM, self._interrupt)
            if sys.platform != "win32":
                reader, self._stack_pipe = os.pipe()
                os.set_blocking(self._stack_pipe, False)
                start_native_thread(lambda: self._watch(reader))  # tests that look for leaked threads must not see it
                self._arm()
                # A child that is terminated immediately must not write to the pipe.
                os.register_at_fork(before=self._disarm, after_in_parent=self._arm, after_in_child=self._uninstall)

    def close(self) -> None:
        self._uninstall()
        os.close(self._stderr)
        if (pipe := self._stack_pipe) is not None:
            self._stack_pipe = None
            os.close(pipe)
        if self._is_terminated.is_set:
            sys.stdout.flush()
            signal.raise_signal(signal.SIGTERM)

    def _is_installed(self) -> bool:
        return signal.getsignal(signal.SIGTERM) == self._interrupt

    def _arm(self) -> None:
        if sys.platform != "win32" and self._stack_pipe is not None and self._is_installed():
            faulthandler.register(signal.SIGTERM, self._stack_pipe, all_threads=False, chain=True)

    def _disarm(self) -> None:
        if sys.platform != "win32" and self._is_installed():
            faulthandler.unregister(signal.SIGTERM)

    def _uninstall(self) -> None:
        if self._is_installed():
            self._disarm()
            signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def _interrupt(self, *_: object) -> None:
        __tracebackhide__ = True
        self._is_terminated.set()
        self._uninstall()
        timer = threading.Timer(GRACE_SECONDS, os.kill, [os.getpid(), signal.SIGTERM])
        timer.daemon = True
        timer.start()
        self._report_once()
        raise KeyboardInterrupt("SIGTERM")

    def _watch(self, reader: int) -> None:
        """Reports the findings and ends the process if the main thread does not handle the signal."""
        with open(reader, "rb", buffering=0) as pipe:
            if not (first := pipe.read(1)) or self._is_terminated.wait(_HANDLER_SECONDS):
                return
            stack = (first + pipe.read(_STACK_BYTES)).decode(errors="replace").splitlines()[:_STACK_LINES]
        self._report_once()
        self._print("pytest cannot handle SIGTERM while it is blocked in C code.", *stack)
        if not self._is_terminated.wait(GRACE_SECONDS):
            os._exit(128 + signal.SIGTERM)  # only the main thread can restore the signal's default action

    def _report_once(self) -> None:
        with self._reporting:
            if not self._has_reported and (lines := self._save_findings()):
                self._print("Findings before SIGTERM:", *lines)
            self._has_reported = True

    def _print(self, *lines: str) -> None:
        with suppress(BrokenPipeError):  # the signal has also ended the reader, such as `tee`
            os.write(self._stderr, "\n".join(["", *lines, ""]).encode(errors="replace"))
