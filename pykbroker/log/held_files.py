"""Files that other programs hold: Windows lets nobody move, replace or delete them meanwhile.

A virus scanner is done in a moment, for which it is waited; a backup or an editor may take minutes. What was to be done
is then left for the next time, or made up for: nothing is wrong with the disk.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from logging import getLogger
from threading import local
from typing import TypeVar

from pykbroker import system

logger = getLogger(__name__)
# Seconds to wait where the event loop may be the one who does.
MOMENT = 0.25
LONG = 10.0
_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.01, 0.1
# Who is refused again so soon is refused by the same program: nobody waits for it, nor is told of it, twice.
_SAME = 150.0
_MAX_REPORTED_FILES = 1000

Result = TypeVar("Result")
_mood = local()
_refused: dict[str, float] = {}


class FileHeld(PermissionError):
    """Another program has the file open."""


class HeldForNow(FileHeld):
    """Nothing has changed yet: it may be tried again."""


class HeldTooLong(FileHeld):
    """It could not wait any longer."""


@contextmanager
def _waiting(seconds: float) -> Iterator[None]:
    before = getattr(_mood, "seconds", MOMENT)
    _mood.seconds = seconds
    try:
        yield
    finally:
        _mood.seconds = before


@contextmanager
def insisting() -> Iterator[None]:
    """This thread waits long for a held file and then fails: for starts, and for work that must not stay half done."""
    with _waiting(LONG):
        yield


def briefly() -> AbstractContextManager[None]:
    """This thread waits only a moment, also within insisting()."""
    return _waiting(MOMENT)


def without_waiting() -> AbstractContextManager[None]:
    """This thread neither waits for a held file nor warns: the caller has another way."""
    return _waiting(0)


def try_again(call: Callable[[], Result], path: str, error: OSError) -> Result:
    """`call` has met `error`: as soon as nobody holds `path` any more it is called again. Raises OSError: HeldForNow,
    HeldTooLong where somebody insists, and whatever else is wrong."""
    if not system.is_held(error):
        raise error
    seconds = getattr(_mood, "seconds", MOMENT)
    insists = seconds == LONG
    left = LONG if insists else 0.0 if _is_known(path) else seconds
    pause = _SHORTEST_PAUSE
    while left > 0:
        time.sleep(pause)
        left -= pause
        pause = min(2 * pause, _LONGEST_PAUSE)
        try:
            result = call()
        except OSError as again:
            if not system.is_held(again):
                raise
        else:
            _refused.pop(path, None)
            return result
    if seconds:
        report(path)
    raise (HeldTooLong if insists else HeldForNow)(error.errno, error.strerror, path) from error


def _is_known(path: str) -> bool:
    return time.monotonic() - _refused.get(path, -_SAME) < _SAME


def report(path: str) -> None:
    """Warns of a held file, once while the refusals go on."""
    is_known = _is_known(path)
    if len(_refused) >= _MAX_REPORTED_FILES:
        _refused.clear()
    _refused[path] = time.monotonic()
    if not is_known:
        logger.warning(
            "Another program has %s open, such as a virus scanner or a backup, so the file cannot be changed. The "
            "broker will retry later",
            path,
        )
