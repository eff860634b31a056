"""Keeps CPU-bound threads from holding the GIL for long while the event loop waits."""

import sys
import threading
from types import TracebackType
from typing import Final

# The GIL switch interval, in seconds, while a CPU-bound thread runs. Python's default would delay the event loop.
BUSY_SWITCH_INTERVAL: Final = 0.0005


class ShortSwitchInterval:
    """A context manager that shortens the GIL switch interval. The last thread to exit restores the old interval."""

    __slots__ = ("_count", "_lock", "_usual")

    def __init__(self) -> None:
        self._count = 0
        self._usual = 0.0
        self._lock = threading.RLock()  # test kits run several brokers, each in its own thread

    def __enter__(self) -> None:
        with self._lock:
            if not self._count:
                self._usual = sys.getswitchinterval()
                sys.setswitchinterval(BUSY_SWITCH_INTERVAL)
            self._count += 1

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        with self._lock:
            self._count -= 1
            if not self._count:
                sys.setswitchinterval(self._usual)


SHORT_TURNS: Final = ShortSwitchInterval()
