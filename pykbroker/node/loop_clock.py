"""Trio's time is the broker's time, so that deadlines need no conversion."""

from math import inf

import trio

from pykbroker.clock import SystemClock

# Seconds of this clock that a turn of the loop takes at the most, whatever the process has missed meanwhile.
LONGEST_TURN = 1.0


class LoopClock(trio.abc.Clock):
    """Sees that the process was stopped, before anything runs out because of it, and leaves that time out.

    That it is the loop's clock makes it the first to know. For the event loop's thread alone.
    """

    def __init__(self) -> None:
        self._asked_at = inf
        self._deadline = -inf  # of the latest sleep

    def start_clock(self) -> None:
        return

    def current_time(self) -> float:
        now = SystemClock.monotonic()
        if now - self._asked_at > LONGEST_TURN:
            now = self._after_a_pause(now)
        self._asked_at = now
        return now

    def expect_jump(self, seconds: float) -> None:
        """Announces that a test advances the clock by `seconds`, so that this is not taken for a suspension."""
        self._asked_at += seconds

    def _after_a_pause(self, now: float) -> float:
        """The loop was not stopped as long as it wanted to sleep."""
        latest = max(self._asked_at, self._deadline) + LONGEST_TURN
        if now > latest:
            SystemClock.leave_out(now - latest)
        return min(now, latest)

    def deadline_to_sleep_time(self, deadline: float) -> float:
        self._deadline = deadline
        return deadline - SystemClock.monotonic()
