"""File descriptors: as many as the system allows, and what becomes of a broker that has few.

Segments keep their files open to save time only. Who takes one of the last descriptors has them closed: they open again
when they are needed.
"""

import errno
import os
from functools import cache
from logging import getLogger
from typing import Protocol
from weakref import WeakSet

from pykbroker import system

logger = getLogger(__name__)
SHORTAGE = frozenset((errno.EMFILE, errno.ENFILE))
# Segments don't keep one of the last: they are for what is open for a moment only, such as indexes and checkpoints.
# As many again are not for connections.
SPARE = 32


class Holder(Protocol):
    """Who has files open that can be opened again."""

    def close_files(self) -> None: ...


HOLDERS: WeakSet[Holder] = WeakSet()


def raise_limit() -> None:
    """To what this process may give itself."""
    system.raise_open_files_limit()
    first_spare.cache_clear()


@cache
def first_spare(kinds: int = 1) -> int:
    """From here on descriptors are not to be kept; connections have to leave two kinds of them. The system always gives
    the lowest that is free."""
    limit = system.open_files_limit()
    return limit - kinds * min(SPARE, limit // 8)


def open_descriptor(path: str, flags: int) -> int:
    """system.open_file, for which room is made where there is none. Raises OSError."""
    try:
        return system.open_file(path, flags)
    except OSError as error:
        if error.errno not in SHORTAGE:
            raise
        make_room()
        return system.open_file(path, flags)


def make_room(below: int = 0) -> bool:
    """False: others than the logs have all descriptors, or all `below` a number."""
    _tell()
    for holder in list(HOLDERS):
        holder.close_files()
    try:
        lowest = os.open(os.devnull, os.O_RDONLY)
    except OSError:
        return False
    os.close(lowest)
    return lowest < (below or first_spare())


@cache  # once is enough
def _tell() -> None:
    logger.warning(
        "The limit of %d open files is too low: the broker must reopen segment files repeatedly and may refuse "
        "connections. Raise the limit with `ulimit -n 65536`, or LimitNOFILE= in the service file, and restart",
        system.open_files_limit(),
    )
