"""Limits the replication byte rate, measured over sliding windows. (ReplicationQuotaManager, SimpleRate)"""

from collections import deque


class ReplicationQuota:
    """A byte rate limit. `rate` is in bytes per second and may change at any time. Times are in seconds."""

    def __init__(self, rate: float, *, windows: int, window_seconds: float) -> None:
        """`windows` is the number of sample windows kept, including the current one."""
        self.rate = rate
        self._window_seconds = window_seconds
        # [start time, bytes] of each window, oldest first.
        self._windows: deque[list[float]] = deque(maxlen=windows)

    def record(self, count: int, now: float) -> None:
        """Records `count` replicated bytes."""
        if not self._windows or now - self._windows[-1][0] >= self._window_seconds:
            self._windows.append([now, 0])
        self._windows[-1][1] += count

    def rest(self, now: float) -> float:
        """Returns the seconds to wait before calling again, or 0 if the quota is not exceeded.

        The wait is at most one window long, because the rate may change meanwhile.
        """
        self._forget(now)
        total = sum(count for _, count in self._windows)
        if not total:
            return 0.0
        elapsed = max(now - self._windows[0][0], self._window_seconds)
        if total <= self.rate * elapsed:
            return 0.0
        missing = total / self.rate - elapsed if self.rate > 0 else self._window_seconds
        # Wait at least 1 ms, so that even a coarse clock advances.
        return max(min(missing, self._window_seconds), 0.001)

    def _forget(self, now: float) -> None:
        oldest = now - self._window_seconds * (self._windows.maxlen or 1)
        while self._windows and self._windows[0][0] <= oldest:
            self._windows.popleft()
