"""Limits the cleaner's I/O rate by computing how long its threads must sleep. (Throttler)"""

from threading import Lock

from pykbroker.clock import Clock

CHECK_INTERVAL = 0.3


class Throttler:
    """A thread-safe rate limiter. `rate` is in bytes per second."""

    def __init__(self, rate: float, clock: Clock) -> None:
        self.rate = rate
        self._clock = clock
        self._lock = Lock()
        self._begun = clock.monotonic()
        self._seen = 0.0

    def rest_after(self, units: float) -> float:
        """Records `units` bytes of work and returns the seconds to sleep, or 0 if the rate is not exceeded."""
        with self._lock:
            self._seen += units
            now = self._clock.monotonic()
            elapsed = now - self._begun
            if elapsed <= CHECK_INTERVAL or not self._seen:
                return 0.0
            rest = max(self._seen / max(self.rate, 1.0) - elapsed, 0.0)
            # The next interval begins after the sleep.
            self._begun = now + rest
            self._seen = 0.0
            return rest
