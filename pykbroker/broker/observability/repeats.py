"""Rate-limits log lines about rejected clients, some of which retry every 100 ms.

A line with `extra=once(host, reason)` is logged at most once a minute per host and reason, with the number of repeats.
"""

import logging
from typing import Final

from pykbroker.clock import Clock

QUIET: Final = 60.0  # minimum seconds between two lines with the same host and reason
MAX_TRACKED: Final = 1000  # maximum (host, reason) pairs to track; lines for further pairs are dropped
_KEY: Final = "once"


def once(host: str, reason: str) -> dict[str, tuple[str, str]]:
    return {_KEY: (host, reason)}


class _LoggedMessage:
    __slots__ = ("at", "left_out")

    def __init__(self, at: float) -> None:
        self.at = at
        self.left_out = 0


class Repeats(logging.Filter):
    """A handler filter that drops a line if the same host and reason were logged within the last QUIET seconds."""

    def __init__(self, clock: Clock) -> None:
        super().__init__()
        self._clock = clock
        self._logged: dict[tuple[str, str], _LoggedMessage] = {}

    def filter(self, record: logging.LogRecord) -> bool:
        key: tuple[str, str] | None = getattr(record, _KEY, None)
        if key is None:
            return True
        now = self._clock.monotonic()
        entry = self._logged.get(key)
        if entry is not None and now - entry.at < QUIET:
            entry.left_out += 1
            return False
        if entry is None and len(self._logged) >= MAX_TRACKED:
            self._logged = {key: entry for key, entry in self._logged.items() if now - entry.at < QUIET}
            if len(self._logged) >= MAX_TRACKED:
                return False
        if entry is not None and entry.left_out:
            record.msg = f"{record.getMessage()}; {entry.left_out} more times in the last {round(now - entry.at)} s"
            record.args = ()
        self._logged[key] = _LoggedMessage(now)
        return True
