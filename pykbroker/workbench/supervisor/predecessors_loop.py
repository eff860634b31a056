"""Waits for the brokers of an earlier supervisor to stop, so that new brokers can use their directories."""

from collections.abc import Callable

import trio

from pykbroker.broker.log.directory.log_dir import LogDirError
from pykbroker.broker.log.inspection.lock import ReadLock

# In seconds. The brokers of a dead supervisor exit within this time, so a broker that runs longer was not started by a
# supervisor.
PREDECESSOR_TIMEOUT = 15.0
_INTERVAL = 0.1


def is_served(directory: str) -> bool:
    """Returns whether a running process holds the directory's lock."""
    try:
        with ReadLock(directory):
            return False
    except LogDirError:
        return True
    except OSError:  # the broker that starts in this directory will report the error
        return False


async def wait_for_end(directory: str, is_needed: Callable[[], bool], on_wait: Callable[[], None]) -> bool:
    """Waits for `directory` to be unlocked, and returns whether it is.

    Gives up after PREDECESSOR_TIMEOUT, or when `is_needed()` returns false.
    """
    if not is_served(directory):
        return True
    on_wait()
    with trio.move_on_after(PREDECESSOR_TIMEOUT):
        while is_needed():
            await trio.sleep(_INTERVAL)
            if not is_served(directory):
                return True
    return False
