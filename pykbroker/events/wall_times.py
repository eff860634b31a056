"""Converts past readings of the monotonic clock, which stops while the machine sleeps, into wall times."""

from collections import deque
from typing import Final

_MIN_PAUSE_SECONDS: Final = 2.0
_MAX_PAUSES: Final = 100


class WallTimes:
    """A pause is a time in which only the wall clock has advanced."""

    def __init__(self, monotonic: float, wall_ms: int) -> None:
        self._seen_at, self._shift = monotonic, wall_ms / 1000 - monotonic
        self._pauses: deque[tuple[float, float]] = deque(maxlen=_MAX_PAUSES)  # the monotonic time, and the seconds

    def observe(self, monotonic: float, wall_ms: int) -> None:
        shift = wall_ms / 1000 - monotonic
        if shift - self._shift >= _MIN_PAUSE_SECONDS:
            # The middle keeps the events that caused the two readings on their own sides of the pause.
            self._pauses.append(((self._seen_at + monotonic) / 2, shift - self._shift))
        self._seen_at, self._shift = monotonic, shift

    def of(self, monotonic: float) -> float:
        """Returns the seconds since 1970."""
        return monotonic + self._shift - sum(seconds for at, seconds in self._pauses if monotonic < at)
