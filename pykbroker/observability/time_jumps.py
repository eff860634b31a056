"""Tells people that time has jumped: the machine slept, this process was stopped, somebody set the clock."""

import logging
import time
from collections.abc import Callable
from typing import NamedTuple

from pykbroker import system
from pykbroker.clock import SystemClock

LOG = logging.getLogger("pykbroker.time")
# Seconds that are worth a line. Time servers correct a clock by less, and busy machines hold a process up for less.
SHORTEST_SLEEP, SHORTEST_STOP, SMALLEST_CORRECTION = 2.0, 2.0, 10.0
_UNITS = (("d", 86_400), ("h", 3600), ("min", 60), ("s", 1))


class Times(NamedTuple):
    """Seconds by clocks that differ in what they leave out."""

    awake: float  # stands still while the machine sleeps
    since_boot: float  # runs on
    wall: float
    left_out: float  # while this process was stopped, or busy with one thing
    cpu: float  # that this process has used


def read_times() -> Times:
    return Times(
        system.seconds_awake(), system.seconds_since_boot(), time.time(), SystemClock.left_out, time.process_time()
    )


class TimeJumps:
    """Ask it once a second; what it has told it does not tell again."""

    def __init__(self, read: Callable[[], Times] = read_times) -> None:
        self._read = read
        self._seen = read()
        self._stood_still_at = float("-inf")

    def explain_delay(self) -> bool:
        """Logs what happened since the last time. Whether the process stood still, now or a moment ago: then it need
        not be looked for what has held it up."""
        seen, now = self._seen, self._read()
        self._seen = now
        slept = (now.since_boot - seen.since_boot) - (now.awake - seen.awake)
        stopped = now.left_out - seen.left_out
        corrected = (now.wall - seen.wall) - (now.since_boot - seen.since_boot)
        if slept >= SHORTEST_SLEEP:
            LOG.warning(
                "This machine slept for %s. That time does not count towards sessions and timeouts", spell(slept)
            )
        if stopped >= SHORTEST_STOP and _is_idle(seen, now, stopped):
            self._stood_still_at = now.awake
            LOG.warning(
                "This process was suspended for about %s: it was stopped, or it got no CPU time. "
                "That time does not count towards sessions and timeouts",
                spell(stopped),
            )
        if abs(corrected) >= SMALLEST_CORRECTION:
            way = "forward" if corrected > 0 else "back"
            LOG.warning(
                "The clock of this machine was set %s by %s. Timestamps follow it, timeouts do not",
                way,
                spell(abs(corrected)),
            )
        return now.awake - self._stood_still_at < SHORTEST_STOP

    def will_explain(self, seconds: float) -> bool:
        """Whether what seems to have taken so long just now has hardly worked: explain_delay() will tell why."""
        return seconds >= 2 * SHORTEST_STOP and _is_idle(self._seen, self._read(), seconds)


def _is_idle(since: Times, now: Times, seconds: float) -> bool:
    return now.cpu - since.cpu < seconds / 2


def spell(seconds: float) -> str:
    """The two largest units: `8 h 3 min`."""
    rest = round(seconds)
    counts: list[tuple[int, str]] = []
    for name, size in _UNITS:
        count, rest = divmod(rest, size)
        if count or counts:
            counts.append((count, name))
    return " ".join(f"{count} {name}" for count, name in counts[:2] if count) or "0 s"


# One for the process: each of its servers asks, and the first one that does tells.
OF_THIS_PROCESS = TimeJumps()
