"""Raises the limit on file descriptors, and handles running out of them.

Segments keep their files open only for speed. When descriptors run low, those files are closed, and reopened on demand.
"""

import errno
import os
from functools import cache
from typing import Protocol
from weakref import WeakSet

from pykbroker import system
from pykbroker.isolation.kit import get_logger
from pykbroker.isolation.unpatched import real_os

logger = get_logger(__name__)
SHORTAGE = frozenset((errno.EMFILE, errno.ENFILE))
# The number of file descriptors that are reserved for briefly opened files, such as indexes and checkpoints. Segment
# files must leave this many descriptors free. Network connections must leave twice as many.
SPARE = 32


class Holder(Protocol):
    """An object with open files that it can close now and reopen on demand."""

    def close_files(self) -> None: ...


HOLDERS: WeakSet[Holder] = WeakSet()


def raise_limit(up_to: int | None = None) -> None:
    """Raises the limit on open files to `up_to`, or as far as this process may."""
    system.raise_open_files_limit(up_to)
    first_spare.cache_clear()


def lower_limit(limit: int) -> None:
    """Undoes raise_limit(), for the programs that this process starts later."""
    system.lower_open_files_limit(limit)
    first_spare.cache_clear()


@cache
def first_spare(kinds: int = 1) -> int:
    """Returns the lowest descriptor number that is reserved. Network connections pass `kinds=2` to double the reserve.

    A descriptor's number shows how many descriptors are in use, because the OS always assigns the lowest free number.
    """
    limit = system.open_files_limit()
    return limit - kinds * min(SPARE, limit // 8)


def open_descriptor(path: str, flags: int) -> int:
    """Opens a file. If descriptors have run out, closes segment files and retries once. Raises OSError."""
    try:
        return system.open_file(path, flags)
    except OSError as error:
        if error.errno not in SHORTAGE:
            raise
        make_room()
        return system.open_file(path, flags)


def make_room(below: int = 0) -> bool:
    """Closes the files of all logs, to free descriptors.

    Returns whether a descriptor with a number less than `below` is now free. `below` defaults to `first_spare()`.
    """
    _warn_of_low_limit()
    for holder in list(HOLDERS):
        holder.close_files()
    try:
        lowest = real_os.open(os.devnull, os.O_RDONLY)
    except OSError:
        return False
    real_os.close(lowest)
    return lowest < (below or first_spare())


@cache  # The cache makes the function run only once, so that its warning is not repeated.
def _warn_of_low_limit() -> None:
    logger.warning(
        "The limit of %d open files is too low: the broker must reopen segment files repeatedly and may refuse "
        "connections. Raise the limit with `ulimit -n 65536`, or LimitNOFILE= in the service file, and restart",
        system.open_files_limit(),
    )
