"""Keeps an advance of the clock from expiring healthy group members.

A client schedules its heartbeats in real time, so the timers that wait for a healthy member are postponed.

In every type of group, a session expires if the member's connection is closed, cut off or blocked by a held request, or
if `hold`, `fail` or `disconnect` applies to all its heartbeats. A rebalance times out for a member that has sent two
heartbeats without taking part, or whose JoinGroup or SyncGroup a fault blocks.

A paused process with an open connection counts as healthy. So does a member that has not contacted the coordinator
since the coordinator restarted or moved.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.member_timers import rebalance_timers, session_timer
from pykbroker.broker.coordinator.timers import Timers
from pykbroker.broker.dispatch.session import Session
from pykbroker.protocol.apis import ApiKey
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.failing import Fail
from pykbroker.workbench.admin.faults.requests import Requests
from pykbroker.workbench.admin.faults.rules import Rule, Rules
from pykbroker.workbench.admin.faults.transport import CutOff, Delay, Disconnect
from pykbroker.workbench.admin.local.cluster import LocalCluster, Part
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.capture.entries import Place

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.groups import Group

HEARTBEATS = {
    "classic": ApiKey.HEARTBEAT,
    "consumer": ApiKey.CONSUMER_GROUP_HEARTBEAT,
    "share": ApiKey.SHARE_GROUP_HEARTBEAT,
    "streams": ApiKey.STREAMS_GROUP_HEARTBEAT,
}
_MEMBER_APIS = frozenset((*HEARTBEATS.values(), ApiKey.JOIN_GROUP, ApiKey.SYNC_GROUP))


@dataclass
class _Activity:
    """A member's connection and the times of its last two requests."""

    session: Session
    last: float
    before_last: float


class Members(Part):
    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self._activity: dict[Node, dict[tuple[str, str], _Activity]] = {}  # by group id and member id
        self._open: set[Session] = set()
        kit.part(Requests).observers.append(self._observe)

    def on_broker(self, node: Node) -> None:
        self._activity.pop(node, None)

    # Tracking requests

    def _observe(self, exchange: LoggedExchange) -> None:
        if exchange.key not in _MEMBER_APIS or exchange.ended is not None or (request := exchange.request) is None:
            return
        node, session, key = exchange.node, exchange.session, (request.group_id, request.member_id)
        if session not in self._open:
            self._open.add(session)
            session.add_close_listener(partial(self._closed, node, session))
        earlier = self._activity.setdefault(node, {}).get(key)
        for activity in self._activity.values():  # the coordinator may have moved
            activity.pop(key, None)
        self._activity[node][key] = _Activity(session, self.kit.clock.monotonic(), earlier.last if earlier else -inf)

    def _closed(self, node: Node, session: Session) -> None:
        self._open.discard(session)
        activity = self._activity.get(node, {})
        for key, member in list(activity.items()):
            if member.session not in self._open and not _is_member(node, *key):
                del activity[key]

    # Postponing timers

    def postpone(self, seconds: float) -> None:
        """Postpones the timers of healthy members. Call this right before advancing the clock by `seconds`."""
        for node in self.kit.nodes.serving():
            runtime = node.broker.groups.runtime
            for shard in map(runtime.shard, filter(runtime.is_active, runtime.partitions())):
                for group in shard.groups:
                    for timer in set(self._timers_of_healthy(node, shard.timers, group)):
                        shard.timers.postpone(timer, seconds)
            for activity in self._activity.get(node, {}).values():
                activity.last += seconds
                activity.before_last += seconds

    def _timers_of_healthy(self, node: Node, timers: Timers, group: Group) -> Iterator[tuple[str, ...]]:
        group_id = group.group_id
        for member_id, member in group.members.items():
            # A member that has sent no request to this broker is not treated as silent, because it may still be moving
            # here from the previous coordinator.
            activity = self._activity.get(node, {}).get((group_id, member_id))
            heartbeat = HEARTBEATS["classic" if getattr(member, "uses_classic", False) else group.group_type]
            if (activity and self._is_silent(activity)) or self._is_blocked(
                node, heartbeat, group_id, member.client_id
            ):
                continue
            yield session_timer(group, member_id)
            for timer, api, timeout_ms in rebalance_timers(group, member_id):
                if (deadline := timers.deadline(timer)) is None:
                    continue
                # A member learns of the rebalance from its first heartbeat. It is late if it sends a second request
                # instead of rejoining.
                is_late = activity is not None and activity.before_last >= deadline - timeout_ms / 1000
                if not is_late and not self._is_blocked(node, api, group_id, member.client_id):
                    yield timer
        if isinstance(group, ClassicGroup):
            yield from (session_timer(group, member_id) for member_id in group.pending_join)

    def _is_silent(self, activity: _Activity) -> bool:
        """Returns whether the connection is closed, or blocked by a request that a fault holds."""
        waiting = self.kit.part(Requests).unanswered.get(activity.session)
        faults = waiting.faults if waiting else []
        is_stuck = any(_holds(rule) and rule.description in faults for rule in self.kit.part(Rules).active)
        return is_stuck or activity.session not in self._open

    def _is_blocked(self, node: Node, api: int, group_id: str, client_id: str) -> bool:
        """Returns whether a fault would stop all of the client's requests of this API."""
        return any(
            _stops_all(rule)
            and api in rule.match.keys
            and rule.match.client_id in (None, client_id)
            and rule.match.broker in (None, node.number)
            and rule.match.place.covers(Place(group=group_id))
            for rule in self.kit.part(Rules).active
        )


def _holds(rule: Rule) -> bool:
    return isinstance(rule, CutOff) or (isinstance(rule, Delay) and rule.seconds == inf)


def _stops_all(rule: Rule) -> bool:
    rejects = isinstance(rule, Fail | Disconnect) and not rule.is_after
    return (rejects or _holds(rule)) and rule.match.times is None and rule.match.probability == 1


def _is_member(node: Node, group_id: str, member_id: str) -> bool:
    service = node.broker.groups
    partition = service.partition_for(group_id)
    group = service.runtime.shard(partition).groups.get(group_id) if service.runtime.is_active(partition) else None
    return group is not None and member_id in group.members
