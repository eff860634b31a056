"""Interrupts the main thread after a time limit, by calling a function in it that raises an exception."""

import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from math import inf
from types import FrameType

_TICK_SECONDS = 0.1  # ticks are counted, because a test may freeze the clocks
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
    """Another thread calls `is_due_early` with the age of the current after() block, until that is interrupted."""

    def __init__(self, interrupt: Callable[[], None], is_due_early: Callable[[float], bool] = lambda _: False) -> None:
        self._interrupt, self._is_due_early = interrupt, is_due_early
        self._age = -inf
        self._lock = threading.Lock()
        self._left = inf
        self._is_due = False

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Makes after() work inside the block. Does nothing outside the main thread, which alone handles signals."""
        if threading.current_thread() is not threading.main_thread():
            yield
            return

        def on_signal(number: int, frame: FrameType | None) -> None:
            __tracebackhide__ = True
            if self._is_due:
                self._is_due = False
                if self._left < inf:
                    self._interrupt()
            elif callable(before):  # Ctrl-C on Windows, or the program's own alarm
                before(number, frame)

        before = signal.signal(_SIGNAL, on_signal)
        has_ended = threading.Event()
        watcher = threading.Thread(target=self._watch, args=(has_ended,), name="pykbroker time limit", daemon=True)
        watcher.start()
        try:
            yield
        finally:
            has_ended.set()
            watcher.join()
            if signal.getsignal(_SIGNAL) is on_signal:
                signal.signal(_SIGNAL, before)

    @contextmanager
    def after(self, seconds: float) -> Iterator[None]:
        """Interrupts the block when it has taken `seconds`, and then repeatedly."""
        with self._lock:
            self._left, self._age = seconds, 0.0
        try:
            yield
        finally:
            self.cancel()

    def cancel(self) -> None:
        with self._lock:
            self._left, self._age = inf, -inf

    def _watch(self, has_ended: threading.Event) -> None:
        while not has_ended.wait(_TICK_SECONDS):
            is_early = (age := self._age) > 0 and self._is_due_early(age)
            with self._lock:
                is_early &= age == self._age  # the block may have ended meanwhile
                self._left -= _TICK_SECONDS
                self._age += _TICK_SECONDS
                if self._left <= 0 or is_early:
                    self._left, self._age, self._is_due = _REPEAT_SECONDS, -inf, True
                    _send()
