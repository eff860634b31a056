"""Remembers recent FindCoordinator requests, which show that members are about to join a group."""

from collections.abc import Hashable
from math import inf
from typing import Final

MAX_GROUPS: Final = 32
MAX_CONNECTIONS: Final = 200
MAX_AGE_SECONDS: Final = 1.0
_CONNECTIONS_PER_CLIENT: Final = 2  # librdkafka asks its bootstrap server, and then a broker from the metadata


class Lookups:
    """The connections that have recently looked up the groups of one shard. Times are monotonic seconds."""

    __slots__ = ("_groups",)

    def __init__(self) -> None:
        self._groups: dict[str, tuple[float, set[Hashable]]] = {}  # group id → (latest new connection, all of them)

    def note(self, group_id: str, connection: Hashable, now: float) -> None:
        """Records a lookup. Repeated lookups are ignored, because admin clients send them when they poll a group."""
        latest, connections = self._groups.pop(group_id, (now, set()))
        if now - latest > MAX_AGE_SECONDS:
            connections.clear()
        if connection not in connections and len(connections) < MAX_CONNECTIONS:
            connections.add(connection)
            latest = now
        self._groups[group_id] = latest, connections
        if len(self._groups) > MAX_GROUPS:
            del self._groups[next(iter(self._groups))]

    def latest_of_others(self, group_id: str, first_join: float) -> float:
        """Returns the time of the latest lookup, or -inf if all lookups may come from the member that joined first."""
        latest, connections = self._groups.get(group_id, (-inf, set()))
        return latest if latest > first_join or len(connections) > _CONNECTIONS_PER_CLIENT else -inf
