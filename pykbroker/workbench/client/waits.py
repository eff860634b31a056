"""Records what a client is waiting for, so that another thread can report a long wait."""

import time
from collections.abc import Hashable
from typing import NamedTuple

_THROTTLE_GAP_SECONDS = 1.0  # throttle times that follow each other this closely are one wait


class Wait(NamedTuple):
    """`purpose` completes "Waiting for ...". `error` is that of the latest attempt."""

    since: float
    purpose: str
    error: Exception | None


class Waits:
    """The current waits of a client and its clones. Any thread may call the methods.

    `throttled_until` is the end of the latest time for which a broker's quota has made the client wait.
    """

    def __init__(self) -> None:
        self._waits: dict[Hashable, Wait] = {}
        self._throttled_since = self.throttled_until = float("-inf")

    @property
    def is_throttled(self) -> bool:
        return time.monotonic() < self.throttled_until + _THROTTLE_GAP_SECONDS

    def note_throttle(self, until: float) -> None:
        if not self.is_throttled:
            self._throttled_since = time.monotonic()
        self.throttled_until = max(self.throttled_until, until)

    def note(self, key: Hashable, purpose: str, error: Exception | None = None) -> None:
        """Begins a wait, or updates it and keeps its start time."""
        earlier = self._waits.get(key)
        self._waits[key] = Wait(earlier.since if earlier else time.monotonic(), purpose, error)

    def end(self, key: Hashable) -> None:
        self._waits.pop(key, None)

    def longest(self) -> Wait | None:
        if self.is_throttled:  # the other waits are then only its effects
            return Wait(self._throttled_since, "the broker, which throttles this client because of a quota", None)
        return min(self._waits.copy().values(), key=lambda wait: wait.since, default=None)
