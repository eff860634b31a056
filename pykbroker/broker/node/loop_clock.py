"""Makes Trio use the broker's clock, so that deadlines need no conversion."""

from math import inf

import trio

from pykbroker.clock import SystemClock

# If one event loop iteration takes more than this many seconds, the process is assumed to have been suspended.
MAX_ITERATION_SECONDS = 1.0


class LoopClock(trio.abc.Clock):
    """Detects that the process was suspended, and excludes that time before any timeout can expire.

    Use it only on the event loop's thread.
    """

    def __init__(self) -> None:
        self._last_read_at = inf
        self._deadline = -inf  # the deadline of the loop's latest sleep

    def start_clock(self) -> None:
        return

    def current_time(self) -> float:
        now = SystemClock.monotonic()
        if now - self._last_read_at > MAX_ITERATION_SECONDS:
            now = self._after_a_pause(now)
        self._last_read_at = now
        return now

    def expect_jump(self, seconds: float) -> None:
        """Announces that a test advances the clock by `seconds`, so that the jump is not mistaken for a suspension."""
        self._last_read_at += seconds

    def _after_a_pause(self, now: float) -> float:
        """Excludes the time by which the loop overslept its deadline, and returns the corrected time."""
        latest = max(self._last_read_at, self._deadline) + MAX_ITERATION_SECONDS
        if now > latest:
            SystemClock.leave_out(now - latest)
        return min(now, latest)

    def deadline_to_sleep_time(self, deadline: float) -> float:
        self._deadline = deadline
        return deadline - SystemClock.monotonic()
