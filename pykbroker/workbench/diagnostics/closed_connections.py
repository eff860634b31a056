"""The histories of the connections that have closed most recently, within fixed limits."""

from collections.abc import Iterator
from typing import Final

from pykbroker.events.history import ConnectionHistory

MAX_CLOSED: Final = 1000
# A program that connects again and again must not displace the other clients.
MAX_CLOSED_OF_A_NAME: Final = 100
MAX_CLOSED_ENTRIES: Final = 20_000
_MAX_DROPPED_NAMES: Final = 1000

Name = tuple[str, str]  # client id and host


class ClosedConnections:
    """`dropped_at` is when the latest forgotten connection closed.

    `work_dropped_at` has the same for each name, but only of connections that did more than look something up.
    """

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        self._sizes: dict[ConnectionHistory, int] = {}  # the oldest first
        self._total_size = 0
        self._by_name: dict[Name, dict[ConnectionHistory, None]] = {}
        self.dropped_at: float | None = None
        self.work_dropped_at: dict[Name, float] = {}

    def __iter__(self) -> Iterator[ConnectionHistory]:
        return iter(self._sizes)

    def take_over(self, earlier: ClosedConnections) -> None:
        self.dropped_at, self.work_dropped_at = earlier.dropped_at, earlier.work_dropped_at
        for history in earlier:
            self.add(history)
            for read in history.reads.values():
                read.compactions = -1  # a log counts them only since it was opened

    def add(self, history: ConnectionHistory) -> None:
        self._sizes[history] = history.size
        self._total_size += self._sizes[history]
        namesakes = self._by_name.setdefault((history.client, history.host), {})
        namesakes[history] = None
        if len(namesakes) > MAX_CLOSED_OF_A_NAME:
            self._drop(next(iter(namesakes)))
        while len(self._sizes) > MAX_CLOSED or self._total_size > MAX_CLOSED_ENTRIES:
            self._drop(next(iter(self._sizes)))

    def _drop(self, history: ConnectionHistory) -> None:
        assert history.closed_at is not None
        name = history.client, history.host
        self._total_size -= self._sizes.pop(history)
        del self._by_name[name][history]
        if not self._by_name[name]:
            del self._by_name[name]
        self.dropped_at = max(history.closed_at, self.dropped_at or history.closed_at)
        if not history.has_only_looked:
            self.work_dropped_at.pop(name, None)
            self.work_dropped_at[name] = history.closed_at
            if len(self.work_dropped_at) > _MAX_DROPPED_NAMES:
                del self.work_dropped_at[next(iter(self.work_dropped_at))]
