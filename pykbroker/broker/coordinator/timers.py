"""Keyed timers for one shard (EventBasedCoordinatorTimer).

Postponing a timer takes constant time, which matters because every heartbeat postpones one.
"""

from collections.abc import Hashable
from heapq import heapify, heappop, heappush
from itertools import count
from math import inf

_SLACK = 64


class Timers:
    """Timers in a heap. A cancelled timer's entry is dropped when it reaches the top.

    Deadlines are seconds of clock.monotonic.
    """

    __slots__ = ("_deadlines", "_heap", "_queued", "_sequence")

    def __init__(self) -> None:
        self._deadlines: dict[Hashable, float] = {}
        # key → time of its earliest heap entry. If a timer was postponed, its old entry is popped before the deadline
        # and is then pushed again with the new deadline.
        self._queued: dict[Hashable, float] = {}
        self._heap: list[tuple[float, int, Hashable]] = []
        self._sequence = count()

    def schedule(self, key: Hashable, deadline: float) -> None:
        """Sets the deadline of `key`, replacing any previous one."""
        self._deadlines[key] = deadline
        queued = self._queued.get(key)
        if queued is None or deadline < queued:
            self._push(key, deadline)
            self._maybe_compact()

    def cancel(self, key: Hashable) -> None:
        """Cancels the timer of `key`, if there is one."""
        if self._deadlines.pop(key, None) is not None:
            self._maybe_compact()

    def next_deadline(self) -> float:
        """Returns when to call `pop_due` next, or infinity without timers.

        The time may be too early, but never late.
        """
        return self._heap[0][0] if self._heap else inf

    def pop_due(self, now: float) -> Hashable | None:
        """Removes and returns one key whose deadline has passed, or None."""
        heap = self._heap
        while heap and heap[0][0] <= now:
            queued, _, key = heappop(heap)
            if self._queued.get(key) != queued:
                continue
            del self._queued[key]
            deadline = self._deadlines.get(key)
            if deadline is None:
                continue
            if deadline <= now:
                del self._deadlines[key]
                return key
            self._push(key, deadline)
        return None

    def _push(self, key: Hashable, deadline: float) -> None:
        self._queued[key] = deadline
        heappush(self._heap, (deadline, next(self._sequence), key))

    def _maybe_compact(self) -> None:
        if len(self._heap) <= 2 * len(self._deadlines) + _SLACK:
            return
        self._heap = [(deadline, next(self._sequence), key) for key, deadline in self._deadlines.items()]
        self._queued = dict(self._deadlines)
        heapify(self._heap)

    def deadline(self, key: Hashable) -> float | None:
        return self._deadlines.get(key)

    def postpone(self, key: Hashable, seconds: float) -> None:
        """Delays the timer of `key` by `seconds`, if there is one."""
        if key in self._deadlines:
            self._deadlines[key] += seconds

    def __len__(self) -> int:
        return len(self._deadlines)
