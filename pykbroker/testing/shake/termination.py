"""Lets pytest report its findings, and the tests that wait to be shaken, before SIGTERM ends it."""

import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from contextlib import suppress

from pykbroker.system.signal_pipe import SignalPipe, reset_after_fork
from pykbroker.testing.monkey_patching import Signal, native_lock, native_thread_id, start_native_thread

GRACE_SECONDS = 10.0  # A test may catch the KeyboardInterrupt, and a teardown may hang.
_HANDLER_SECONDS = 1.0
_STACK_FRAMES = 5


class Termination:
    """Turns SIGTERM into a KeyboardInterrupt. The signal still ends the process, at close() or after GRACE_SECONDS."""

    def __init__(self, save_findings: Callable[[], list[str]]) -> None:
        """The lines of `save_findings` are printed at the signal, because CI may not wait for pytest's report."""
        self._save_findings = save_findings
        self._stderr = os.dup(2)  # pytest redirects the original during a test
        self._is_terminated = Signal()
        self._reporting = native_lock()
        self._has_reported = self._is_child = False
        self._main_thread = native_thread_id()
        self._pipe = SignalPipe(signal.SIGTERM)
        start_native_thread(self._watch)  # tests that look for leaked threads must not see it
        reset_after_fork(signal.SIGTERM, self._reset_child)

    def install(self) -> None:
        """Installs the handler, also after a test has reset it. Does nothing while the project has its own."""
        is_free = signal.getsignal(signal.SIGTERM) in (signal.SIG_DFL, self._interrupt)
        is_main = threading.current_thread() is threading.main_thread() and not self._is_child
        if not (is_free and is_main) or self._is_terminated.is_set:
            return
        signal.signal(signal.SIGTERM, self._interrupt)
        self._pipe.connect()

    def close(self) -> None:
        self._uninstall()
        os.close(self._stderr)
        self._pipe.close()
        if self._is_terminated.is_set:
            sys.stdout.flush()
            signal.raise_signal(signal.SIGTERM)

    def _uninstall(self) -> None:
        if signal.getsignal(signal.SIGTERM) == self._interrupt:
            self._pipe.disconnect()
            signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def _reset_child(self) -> None:
        self._is_child = True
        self._uninstall()

    def _interrupt(self, *_: object) -> None:
        __tracebackhide__ = True
        self._is_terminated.set()
        self._uninstall()
        start_native_thread(_terminate_after_grace)  # Thread.start() blocks, which gevent's hub forbids
        self._report_once()
        raise KeyboardInterrupt("SIGTERM")

    def _watch(self) -> None:
        """Reports the findings and ends the process if the main thread does not handle the signal."""
        if not self._pipe.wait() or self._is_terminated.wait(_HANDLER_SECONDS):
            return
        self._report_once()
        frame = sys._current_frames()[self._main_thread]  # noqa: SLF001  # public API despite its underscore
        stack = "".join(traceback.format_stack(frame, _STACK_FRAMES))
        self._print("pytest cannot handle SIGTERM while it is blocked in C code:", stack)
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


def _terminate_after_grace() -> None:
    Signal().wait(GRACE_SECONDS)  # a test may have patched time.sleep()
    os.kill(os.getpid(), signal.SIGTERM)
