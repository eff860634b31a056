"""Interrupts the main thread after a time limit, by calling a function in it that raises an exception."""

import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

_REPEAT_SECONDS = 5.0  # the interrupted code may catch the exception, or hang again in a `finally` block

if sys.platform == "win32":
    _SIGNAL = signal.SIGINT  # no other signal ends a sleep there

    def _send() -> None:
        signal.raise_signal(_SIGNAL)

else:
    _SIGNAL = signal.SIGALRM

    def _send() -> None:
        signal.pthread_kill(threading.main_thread().ident or 0, _SIGNAL)


class Alarm:
    def __init__(self, interrupt: Callable[[], None]) -> None:
        self._interrupt = interrupt
        self._is_cancelled = threading.Event()

    def cancel(self) -> None:
        self._is_cancelled.set()

    @contextmanager
    def after(self, seconds: float | None) -> Iterator[None]:
        """Interrupts the block when it has taken `seconds`, and then repeatedly.

        Does nothing if `seconds` is None, or outside the main thread, which alone handles signals.
        """
        if seconds is None or threading.current_thread() is not threading.main_thread():
            yield
            return
        is_cancelled = self._is_cancelled = threading.Event()
        is_due = False

        def watch(timeout: float) -> None:
            nonlocal is_due
            while not is_cancelled.wait(timeout):
                is_due, timeout = True, _REPEAT_SECONDS
                _send()

        def on_signal(number: int, frame: FrameType | None) -> None:
            __tracebackhide__ = True
            nonlocal is_due
            if is_due:
                is_due = False
                if not is_cancelled.is_set():
                    self._interrupt()
            elif callable(before):  # Ctrl-C on Windows, or the program's own alarm
                before(number, frame)

        before = signal.signal(_SIGNAL, on_signal)
        watcher = threading.Thread(target=watch, args=(seconds,), name="pykbroker time limit", daemon=True)
        watcher.start()
        try:
            yield
        finally:
            is_cancelled.set()
            watcher.join()
            signal.signal(_SIGNAL, before)
