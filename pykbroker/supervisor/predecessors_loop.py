"""Brokers that outlive their console. They stop by themselves, and only then can others take their places."""

from collections.abc import Callable

import trio

from pykbroker.log.directory.log_dir import LogDirError
from pykbroker.log.inspection.lock import ReadLock

# Seconds: brokers without a console end sooner, and whoever is there still was started by somebody else.
PREDECESSOR_TIMEOUT = 15.0
_INTERVAL = 0.1


def is_served(directory: str) -> bool:
    """By a process that lives: its lock ends with it, however it ends."""
    try:
        with ReadLock(directory):
            return False
    except LogDirError:
        return True
    except OSError:  # the broker that is started there says what is wrong
        return False


async def wait_for_end(directory: str, is_needed: Callable[[], bool], on_wait: Callable[[], None]) -> bool:
    """Whether nobody serves `directory`: at once, or within PREDECESSOR_TIMEOUT while it `is_needed`."""
    if not is_served(directory):
        return True
    on_wait()
    with trio.move_on_after(PREDECESSOR_TIMEOUT):
        while is_needed():
            await trio.sleep(_INTERVAL)
            if not is_served(directory):
                return True
    return False
