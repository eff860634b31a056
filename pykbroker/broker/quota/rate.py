"""Measures usage per second, over sliding windows or with a token bucket. Times are in seconds.

Kafka: SampledStat, Rate, TokenBucket, QuotaUtils.throttleTime.
"""

import math
from collections import deque
from typing import Final, NamedTuple

_MIN_ELAPSED_SECONDS: Final = 0.001  # shortest period that a rate is measured over
_MAX_THROTTLE_MS: Final = 2**31 - 1


class Windows(NamedTuple):
    """The number of sample windows, including the current one, and the length of each.

    The values come from quota.window.num and quota.window.size.seconds.
    """

    number: int = 11
    seconds: float = 1


def milliseconds(seconds: float) -> int:
    """Converts a throttle time to milliseconds, capped to fit the int32 field of a response."""
    return min(round(1000 * seconds), _MAX_THROTTLE_MS)


class Rate:
    """Measures a rate over sliding windows.

    An idle client may use a burst of up to the rate limit × the window length × (the number of windows - 1).
    """

    __slots__ = ("_samples", "_total", "_windows")

    def __init__(self, windows: Windows) -> None:
        self._windows = windows
        self._total = 0.0
        # [start time, time of last use, total] of each window, oldest first.
        self._samples: deque[list[float]] = deque()

    def record(self, value: float, now: float) -> None:
        """Adds `value` to the current window. A negative value undoes an earlier one."""
        samples = self._samples
        self._total += value
        if samples and now - samples[-1][0] < self._windows.seconds:
            sample = samples[-1]
            sample[1] = now
            sample[2] += value
        else:
            samples.append([now, now, value])

    def throttle_time(self, limit: float, now: float) -> float:
        """Returns for how many seconds the client must pause until its rate drops to `limit`."""
        samples, (number, seconds) = self._samples, self._windows
        while samples and now - samples[0][1] >= number * seconds:
            self._total -= samples.popleft()[2]
        elapsed = now - samples[0][0] if samples else 0.0
        # Pad with empty windows, so that a client's first usage does not look like a very high rate.
        elapsed += max(number - 1 - elapsed // seconds, 0) * seconds
        return max(self._total / limit - max(elapsed, _MIN_ELAPSED_SECONDS), 0.0)

    def is_idle(self, limit: float, now: float) -> bool:
        """Returns whether all samples have expired."""
        return not self._samples or now - self._samples[-1][1] >= self._windows.number * self._windows.seconds


class TokenBucket:
    """A token bucket that refills at the quota's rate. Its balance may be negative.

    It holds at most as many tokens as that rate adds during all sample windows together.
    """

    __slots__ = ("_filled_at", "_tokens", "_windows")

    def __init__(self, windows: Windows) -> None:
        self._windows = windows
        self._tokens = math.inf  # Infinity makes the bucket start full, whatever its limit is.
        self._filled_at = 0.0

    def tokens(self, limit: float, now: float) -> float:
        """Refills the bucket and returns its tokens, which are negative if it is overdrawn."""
        full = self._windows.number * self._windows.seconds * limit
        self._tokens = min(full, self._tokens + limit * (now - self._filled_at))
        self._filled_at = now
        return self._tokens

    def take(self, count: float, limit: float, now: float) -> float:
        """Takes `count` tokens and returns how many are left."""
        self._tokens = self.tokens(limit, now) - count
        return self._tokens

    def is_idle(self, limit: float, now: float) -> bool:
        """Returns whether the bucket is full again, and so is the same as a new one."""
        return self.tokens(limit, now) >= self._windows.number * self._windows.seconds * limit
