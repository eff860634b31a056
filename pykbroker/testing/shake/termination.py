"""Lets pytest report its findings, and the tests that wait to be shaken, before SIGTERM ends it."""

import faulthandler
import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from contextlib import suppress

from pykbroker.testing.monkey_patching import Signal, native_lock, native_thread_id, start_native_thread

GRACE_SECONDS = 10.0  # A test may catch the KeyboardInterrupt, and a teardown may hang.
_HANDLER_SECONDS = 1.0
_STACK_FRAMES = 5


class Termination:
    """Turns SIGTERM into a KeyboardInterrupt. The signal still ends the process, at close() or after GRACE_SECONDS.

    Python runs no handler while the main thread is in C code, so faulthandler also wakes a thread through a pipe.
    signal.set_wakeup_fd() cannot do that, because the tests' event loops need it.
    """

    def __init__(self, save_findings: Callable[[], list[str]]) -> None:
        """The lines of `save_findings` are printed at the signal, because CI may not wait for pytest's report."""
        self._save_findings = save_findings
        self._stderr = os.dup(2)  # pytest redirects the original during a test
        self._wakeup_pipe: int | None = None
        self._is_terminated = Signal()
        self._reporting = native_lock()
        self._has_reported = self._is_child = False
        self._main_thread = native_thread_id()
        self._forking = threading.local()

    def install(self) -> None:
        """Installs the handler, also after a test has reset it. Does nothing while the project has its own."""
        is_free = signal.getsignal(signal.SIGTERM) in (signal.SIG_DFL, self._interrupt)
        is_main = threading.current_thread() is threading.main_thread() and not self._is_child
        if not (is_free and is_main) or self._is_terminated.is_set:
            return
        signal.signal(signal.SIGTERM, self._interrupt)
        if sys.platform != "win32":
            if self._wakeup_pipe is None:
                reader, self._wakeup_pipe = os.pipe()
                os.set_blocking(self._wakeup_pipe, False)
                start_native_thread(lambda: self._watch(reader))  # tests that look for leaked threads must not see it
                os.register_at_fork(before=self._block, after_in_parent=self._unblock, after_in_child=self._reset_child)
            faulthandler.unregister(signal.SIGTERM)  # it does not notice that signal() has replaced its handler
            faulthandler.register(signal.SIGTERM, self._wakeup_pipe, all_threads=False, chain=True)

    def close(self) -> None:
        self._uninstall()
        os.close(self._stderr)
        if (pipe := self._wakeup_pipe) is not None:
            self._wakeup_pipe = None
            os.close(pipe)
        if self._is_terminated.is_set:
            sys.stdout.flush()
            signal.raise_signal(signal.SIGTERM)

    def _uninstall(self) -> None:
        if signal.getsignal(signal.SIGTERM) == self._interrupt:
            if sys.platform != "win32":
                faulthandler.unregister(signal.SIGTERM)
            signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def _block(self) -> None:
        """Keeps the signal pending during a fork, because the child must not run the parent's handler."""
        if sys.platform != "win32":
            self._forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])

    def _unblock(self) -> None:
        if sys.platform != "win32":
            signal.pthread_sigmask(signal.SIG_SETMASK, self._forking.mask)

    def _reset_child(self) -> None:
        self._is_child = True
        self._uninstall()
        self._unblock()

    def _interrupt(self, *_: object) -> None:
        __tracebackhide__ = True
        self._is_terminated.set()
        self._uninstall()
        start_native_thread(_terminate_after_grace)  # Thread.start() blocks, which gevent's hub forbids
        self._report_once()
        raise KeyboardInterrupt("SIGTERM")

    def _watch(self, reader: int) -> None:
        """Reports the findings and ends the process if the main thread does not handle the signal."""
        with open(reader, "rb", buffering=0) as pipe:
            if not pipe.read(1) or self._is_terminated.wait(_HANDLER_SECONDS):
                return
        self._report_once()
        # faulthandler writes the stack of whichever thread has received the signal.
        frame = sys._current_frames()[self._main_thread]  # noqa: SLF001  # documented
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
