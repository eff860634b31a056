"""What is used per second, over the last windows of time or out of a bucket. Times in seconds of any one clock.

Kafka: SampledStat, Rate, TokenBucket, QuotaUtils.throttleTime.
"""

import math
from collections import deque
from typing import Final, NamedTuple

_MIN_ELAPSED_SECONDS: Final = 0.001  # seconds that a rate is measured over
_MAX_THROTTLE_MS: Final = 2**31 - 1


class Windows(NamedTuple):
    """How many are remembered, the present one included, and their length (quota.window.num, .size.seconds)."""

    number: int = 11
    seconds: float = 1


def milliseconds(seconds: float) -> int:
    """For an answer, where no more than some weeks can be told."""
    return min(round(1000 * seconds), _MAX_THROTTLE_MS)


class Rate:
    """Who has been silent may use what all windows but the last allow at once, then waits until they are over."""

    __slots__ = ("_samples", "_total", "_windows")

    def __init__(self, windows: Windows) -> None:
        self._windows = windows
        self._total = 0.0
        # Begin, last use, and sum of each; the oldest first.
        self._samples: deque[list[float]] = deque()

    def record(self, value: float, now: float) -> None:
        """A negative one takes back what was recorded."""
        samples = self._samples
        self._total += value
        if samples and now - samples[-1][0] < self._windows.seconds:
            sample = samples[-1]
            sample[1] = now
            sample[2] += value
        else:
            samples.append([now, now, value])

    def throttle_time(self, limit: float, now: float) -> float:
        """Seconds without any use after which the rate is down at `limit`."""
        samples, (number, seconds) = self._samples, self._windows
        while samples and now - samples[0][1] >= number * seconds:
            self._total -= samples.popleft()[2]
        elapsed = now - samples[0][0] if samples else 0.0
        # A window that nothing was used in counts as well: the first use is no rate of its own.
        elapsed += max(number - 1 - elapsed // seconds, 0) * seconds
        return max(self._total / limit - max(elapsed, _MIN_ELAPSED_SECONDS), 0.0)

    def is_idle(self, limit: float, now: float) -> bool:
        """Whether a fresh one would say the same."""
        return not self._samples or now - self._samples[-1][1] >= self._windows.number * self._windows.seconds


class TokenBucket:
    """Holds what all windows together allow, and is filled again at the rate allowed. It may be overdrawn."""

    __slots__ = ("_filled_at", "_tokens", "_windows")

    def __init__(self, windows: Windows) -> None:
        self._windows = windows
        self._tokens = math.inf  # full, whatever the limit
        self._filled_at = 0.0

    def tokens(self, limit: float, now: float) -> float:
        """Negative: so much is owed."""
        full = self._windows.number * self._windows.seconds * limit
        self._tokens = min(full, self._tokens + limit * (now - self._filled_at))
        self._filled_at = now
        return self._tokens

    def take(self, count: float, limit: float, now: float) -> float:
        """The tokens that are left."""
        self._tokens = self.tokens(limit, now) - count
        return self._tokens

    def is_idle(self, limit: float, now: float) -> bool:
        """Whether a fresh one would say the same."""
        return self.tokens(limit, now) >= self._windows.number * self._windows.seconds * limit
