"""Reports a signal to a thread, and keeps its handler out of forked children. Windows needs neither."""

import faulthandler
import os
import signal
import sys
import threading
from collections.abc import Callable


class SignalPipe:
    """Writes to a pipe at the signal, even while the main thread is in C code and Python runs no handler.

    It uses faulthandler, because event loops need signal.set_wakeup_fd() for themselves.
    """

    def __init__(self, number: int) -> None:
        self._number = number
        self._reader, self._writer = os.pipe()

    def connect(self) -> None:
        """Starts to report the signal. It must be called again after each signal.signal()."""
        self.disconnect()  # faulthandler does not notice that its handler was replaced
        if sys.platform != "win32":
            os.set_blocking(self._writer, False)
            faulthandler.register(self._number, self._writer, all_threads=False, chain=True)

    def disconnect(self) -> None:
        if sys.platform != "win32":
            faulthandler.unregister(self._number)

    def wait(self) -> bool:
        """Returns True at the first signal, or False after close(). It can be called only once."""
        # eventlet patches os.read(), but not a file object.
        with open(self._reader, "rb", buffering=0, closefd=False) as pipe:
            if sys.platform != "win32" and pipe.read(1):
                return True  # The pipe stays open, because faulthandler is still writing.
        os.close(self._reader)
        return False

    def close(self) -> None:
        os.close(self._writer)


def reset_after_fork(number: int, reset: Callable[[], None]) -> None:
    """Calls `reset` in each forked child. The signal stays pending until then, so that the child does not lose it."""
    if sys.platform != "win32":
        forking = threading.local()

        def block() -> None:
            forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, [number])

        def unblock() -> None:
            signal.pthread_sigmask(signal.SIG_SETMASK, forking.mask)

        os.register_at_fork(after_in_child=reset)
        os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=unblock)
