"""Handles files that another program has open. On Windows such a file cannot be moved, replaced or deleted.

The broker waits briefly, which is enough for a virus scanner. A backup or an editor may take minutes, so the operation
is then retried later. This does not count as a disk failure.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from threading import local

from pykbroker import system
from pykbroker.isolation.kit import get_logger

logger = get_logger(__name__)
# The default wait for a locked file, in seconds. It is short because it may block the event loop.
SHORT_WAIT_SECONDS = 0.25
LONG_WAIT_SECONDS = 10.0
_MIN_PAUSE, _MAX_PAUSE = 0.01, 0.1
# If a file is found locked again within this many seconds, the broker neither waits nor warns again.
_REPORT_INTERVAL_SECONDS = 150.0
_MAX_REPORTED_FILES = 1000

_thread_wait = local()
_refused: dict[str, float] = {}


class FileHeld(PermissionError):
    """Another program has the file open."""


class HeldForNow(FileHeld):
    """The file is locked by another program. Nothing was changed, so the operation can be retried."""


class HeldTooLong(FileHeld):
    """The file was still locked by another program when the wait in waiting_for_held_files() timed out."""


@contextmanager
def _waiting(seconds: float) -> Iterator[None]:
    before = getattr(_thread_wait, "seconds", SHORT_WAIT_SECONDS)
    _thread_wait.seconds = seconds
    try:
        yield
    finally:
        _thread_wait.seconds = before


@contextmanager
def waiting_for_held_files() -> Iterator[None]:
    """Makes this thread wait up to LONG_WAIT_SECONDS for a locked file.

    Use it for work that cannot be retried later.
    """
    with _waiting(LONG_WAIT_SECONDS):
        yield


def briefly() -> AbstractContextManager[None]:
    """Makes this thread wait only SHORT_WAIT_SECONDS for a locked file, even inside waiting_for_held_files()."""
    return _waiting(SHORT_WAIT_SECONDS)


def without_waiting() -> AbstractContextManager[None]:
    """Makes this thread neither wait for a locked file nor warn about it. Use it if the caller has a fallback."""
    return _waiting(0)


def try_again[Result](call: Callable[[], Result], path: str, error: OSError) -> Result:
    """Retries `call`, which failed with `error`, until `path` is unlocked or the wait times out.

    A timeout raises HeldForNow, or HeldTooLong inside waiting_for_held_files(). Any other OSError is re-raised.
    """
    if not system.is_held(error):
        raise error
    seconds = getattr(_thread_wait, "seconds", SHORT_WAIT_SECONDS)
    is_long_wait = seconds == LONG_WAIT_SECONDS
    left = LONG_WAIT_SECONDS if is_long_wait else 0.0 if _is_known(path) else seconds
    pause = _MIN_PAUSE
    while left > 0:
        time.sleep(pause)
        left -= pause
        pause = min(2 * pause, _MAX_PAUSE)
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
    raise (HeldTooLong if is_long_wait else HeldForNow)(error.errno, error.strerror, path) from error


def _is_known(path: str) -> bool:
    return time.monotonic() - _refused.get(path, -_REPORT_INTERVAL_SECONDS) < _REPORT_INTERVAL_SECONDS


def report(path: str) -> None:
    """Logs a warning about a locked file, only once for as long as it stays locked."""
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
