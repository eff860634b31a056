"""The queue of events that a broker has recorded since the rules last ran."""

from collections import deque
from contextvars import ContextVar
from typing import NamedTuple

from pykbroker.clock import Clock, WallTimes

MAX_EVENTS = 2000
MAX_BYTES = 2 * 1024 * 1024
MAX_BUGS = 20


class Bug(NamedTuple):
    """An unexpected exception that was logged. All occurrences of one bug have the same `key`."""

    key: str
    message: str
    exception: str
    is_in_broker: bool  # false for a separate controller or a supervisor
    is_import_error: bool = False


class Journal:
    """A bounded event queue. `incomplete_at` is when it last dropped an event.

    A rule that draws conclusions from the absence of an event must check `incomplete_at`.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._size = 0
        self.entries: deque[tuple[float, object]] = deque()
        self.incomplete_at = float("-inf")
        self.bugs: dict[str, Bug] = {}  # kept apart, so that a full queue hides no bug
        self.is_closed = False  # true once the rules no longer run
        self.wall_times = WallTimes(clock.monotonic(), clock.wall_ms())

    def note(self, event: object, size: int = 0) -> None:
        """Adds an event, or drops it if the journal is full. `size` is the bytes of client data that it holds."""
        now = self._clock.monotonic()
        if len(self.entries) < MAX_EVENTS and self._size + size <= MAX_BYTES:
            self._size += size
            self.entries.append((now, event))
            self.wall_times.observe(now, self._clock.wall_ms())
        else:
            self.incomplete_at = now

    def note_bug(self, bug: Bug) -> None:
        """Adds a bug. A worker thread may call this too."""
        if len(self.bugs) < MAX_BUGS:
            self.bugs[bug.key] = bug

    def take_bugs(self) -> list[Bug]:
        return [self.bugs.pop(key) for key in list(self.bugs)]

    def take(self) -> deque[tuple[float, object]]:
        self.wall_times.observe(self._clock.monotonic(), self._clock.wall_ms())
        taken, self.entries, self._size = self.entries, deque(), 0
        return taken


# The current broker's journal. It is a context variable, so that brokers on one event loop each have their own.
JOURNAL: ContextVar[Journal | None] = ContextVar("journal", default=None)


def note(event: object) -> None:
    """Records an event in the current broker's journal, if any. Use it for rare events, not for every request."""
    if (journal := JOURNAL.get()) is not None:
        journal.note(event)
