"""What has happened in one broker since the rules last looked."""

from collections import deque
from contextvars import ContextVar

from pykbroker.clock import Clock

MOST_HAPPENINGS = 2000
MOST_BYTES = 2 * 1024 * 1024


class Journal:
    """`incomplete_at`: when something was last left out; rules that conclude from an absence must mind it."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._size = 0
        self.entries: deque[tuple[float, object]] = deque()
        self.incomplete_at = float("-inf")

    def note(self, happening: object, size: int = 0) -> None:
        """`size`: the bytes of clients that the happening holds."""
        now = self._clock.monotonic()
        if len(self.entries) < MOST_HAPPENINGS and self._size + size <= MOST_BYTES:
            self._size += size
            self.entries.append((now, happening))
        else:
            self.incomplete_at = now

    def take(self) -> deque[tuple[float, object]]:
        taken, self.entries, self._size = self.entries, deque(), 0
        return taken


# All tasks of a broker inherit its journal, so that several brokers can share a loop and no layer has to pass it on.
JOURNAL: ContextVar[Journal | None] = ContextVar("journal", default=None)


def note(happening: object) -> None:
    """For errors, joins, leaves and timers, never for every request. Outside of a broker nothing is noted."""
    if (journal := JOURNAL.get()) is not None:
        journal.note(happening)
