"""How threads that compute share the interpreter with the event loop."""

import sys
import threading
from types import TracebackType
from typing import Final

# Seconds after which such a thread lets the loop go on. Python's usual ones are for threads that do not share the
# interpreter with a server: each of its wake-ups would wait so long.
BUSY_SWITCH_INTERVAL: Final = 0.0005


class ShortTurns:
    """`with SHORT_TURNS:` around what a thread does; the last one to leave restores what was before the first."""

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


SHORT_TURNS: Final = ShortTurns()
