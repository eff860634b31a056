"""Logs a warning when time jumps, because the machine slept, the process was suspended, or the clock was set."""

import time
from collections.abc import Callable
from typing import NamedTuple

from pykbroker import system
from pykbroker.clock import SystemClock
from pykbroker.isolation.kit import get_logger

LOG = get_logger("pykbroker.time")
# The smallest jumps to log, in seconds. NTP corrections and the delays of a busy machine are smaller.
SHORTEST_SLEEP, SHORTEST_STOP, SMALLEST_CORRECTION = 2.0, 2.0, 10.0
_UNITS = (("d", 86_400), ("h", 3600), ("min", 60), ("s", 1))


class Times(NamedTuple):
    """Readings, in seconds, of several clocks that count different kinds of time."""

    awake: float  # excludes the time that the machine slept
    since_boot: float  # includes the time that the machine slept
    wall: float
    left_out: float  # time that SystemClock skipped while the process was suspended or its event loop was blocked
    cpu: float  # CPU time of this process


def read_times() -> Times:
    return Times(
        system.seconds_awake(), system.seconds_since_boot(), time.time(), SystemClock.left_out, time.process_time()
    )


class TimeJumps:
    """Detects time jumps, and logs each one once. Call explain_delay() every second."""

    def __init__(self, read: Callable[[], Times] = read_times) -> None:
        self._read = read
        self._seen = read()
        self._suspended_at = float("-inf")

    def explain_delay(self) -> bool:
        """Logs any time jump since the last call.

        Returns whether the process was just suspended. If so, that explains any delay that the caller noticed.
        """
        seen, now = self._seen, self._read()
        self._seen = now
        slept = (now.since_boot - seen.since_boot) - (now.awake - seen.awake)
        stopped = now.left_out - seen.left_out
        corrected = (now.wall - seen.wall) - (now.since_boot - seen.since_boot)
        if slept >= SHORTEST_SLEEP:
            LOG.warning(
                "This machine slept for %s. That time does not count towards sessions and timeouts",
                format_duration(slept),
            )
        if stopped >= SHORTEST_STOP and _is_idle(seen, now, stopped):
            self._suspended_at = now.awake
            LOG.warning(
                "This process was suspended for about %s: it was stopped, or it got no CPU time. "
                "That time does not count towards sessions and timeouts",
                format_duration(stopped),
            )
        if abs(corrected) >= SMALLEST_CORRECTION:
            way = "forward" if corrected > 0 else "back"
            LOG.warning(
                "The clock of this machine was set %s by %s. Timestamps follow it, timeouts do not",
                way,
                format_duration(abs(corrected)),
            )
        return now.awake - self._suspended_at < SHORTEST_STOP

    def will_explain(self, seconds: float) -> bool:
        """Returns whether explain_delay() will report a delay of `seconds`, with little CPU use, as a suspension."""
        return seconds >= 2 * SHORTEST_STOP and _is_idle(self._seen, self._read(), seconds)


def _is_idle(since: Times, now: Times, seconds: float) -> bool:
    return now.cpu - since.cpu < seconds / 2


def format_duration(seconds: float) -> str:
    """Formats a duration with its two largest units, such as `8 h 3 min`."""
    rest = round(seconds)
    counts: list[tuple[int, str]] = []
    for name, size in _UNITS:
        count, rest = divmod(rest, size)
        if count or counts:
            counts.append((count, name))
    return " ".join(f"{count} {name}" for count, name in counts[:2] if count) or "0 s"


# Shared by all servers in the process, so that each time jump is logged only once.
OF_THIS_PROCESS = TimeJumps()
