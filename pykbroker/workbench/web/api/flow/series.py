"""A time series of integers."""

from array import array
from bisect import bisect_right
from math import inf


class Series:
    """Keeps the changes of the last `seconds`, and the value before them."""

    __slots__ = ("_seconds", "_times", "_values")

    def __init__(self, seconds: float = 60.0) -> None:
        self._seconds = seconds
        self._times = array("d")
        self._values = array("q")

    @property
    def latest(self) -> int:
        return self._values[-1] if self._values else 0

    @property
    def latest_time(self) -> float:
        return self._times[-1] if self._times else -inf

    def add(self, time: float, value: int) -> bool:
        """Adds a value, unless it equals the latest one. Returns whether it was added."""
        if self._values and self._values[-1] == value:
            return False
        old = self._index(time - self._seconds)
        del self._times[:old], self._values[:old]
        self._times.append(time)
        self._values.append(value)
        return True

    def at(self, time: float) -> int | None:
        """Returns the value at `time`, or None if that is before the first value."""
        return self._values[self._index(time)] if self._times and self._times[0] <= time else None

    def between(self, first: float, last: float) -> list[int]:
        return self._values[self._index(first) : bisect_right(self._times, last)].tolist()

    def rate(self, since: float, now: float) -> float:
        """Returns the increase per second between `since` and `now`."""
        if not self._times or (seconds := now - max(since, self._times[0])) <= 0:
            return 0.0
        return max(self.latest - self._values[self._index(since)], 0) / seconds

    def stepped_rate(self, since: float, now: float) -> float:
        """Returns the increase per second of a total that grows in steps, or 0 if the next step is overdue.

        It measures from one step to another, because a fixed period contains sometimes more steps and sometimes fewer.
        """
        times, last = self._times, len(self._times) - 1
        if last < 1 or now - times[last] > max(now - since, 1.5 * (times[last] - times[last - 1])):
            return 0.0
        first = min(max(self._index(since), 1), last - 1)  # the first value is no step
        return (self.latest - self._values[first]) / (times[last] - times[first])

    def _index(self, time: float) -> int:
        return max(bisect_right(self._times, time) - 1, 0)
