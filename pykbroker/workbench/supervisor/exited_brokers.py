"""Keeps the problems of broker processes that have exited, for GET /api/events with `--brokers N`."""

from collections import deque
from collections.abc import Iterable
from itertools import count

from pykbroker.workbench.diagnostics.event import Event

MAX_EVENTS = 500  # of each broker


class ExitedBrokers:
    """A part of a Cluster. `events` has the ended events of each broker's earlier processes."""

    def __init__(self, _cluster: object) -> None:
        self.events: dict[int, deque[Event]] = {}
        self._ids = count(-1, -1)  # negative, because the broker's next process counts from 1 again

    def keep(self, broker: int, events: Iterable[Event]) -> None:
        kept = self.events.setdefault(broker, deque(maxlen=MAX_EVENTS))
        kept.extend(event._replace(id=next(self._ids), ended=True) for event in events)
