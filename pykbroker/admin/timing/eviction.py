"""Keeps a member out of its group, as the client itself would after max.poll.interval.ms."""

from functools import partial
from typing import Any

from pykbroker.admin.faults.exchange import Exchange
from pykbroker.admin.faults.failing import Fail
from pykbroker.admin.faults.registry import FaultState
from pykbroker.admin.faults.rows import Place
from pykbroker.admin.faults.rules import Match
from pykbroker.admin.groups import Groups
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.operation import operation
from pykbroker.admin.timing.advancing import settled
from pykbroker.admin.timing.members import HEARTBEATS
from pykbroker.coordinator.group.classic.group import ClassicGroup
from pykbroker.coordinator.group.group_shard import GroupShard
from pykbroker.coordinator.group.member_timers import session_timer
from pykbroker.coordinator.shard import Outcome
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest, MemberIdentity

_JOINS = frozenset({ApiKey.JOIN_GROUP, *HEARTBEATS.values()} - {ApiKey.HEARTBEAT})


class Eviction(Fail):
    """Refuses each join with an error that clients retry. Holding the join would hold up the client's commits too."""

    def __init__(self, kit: LocalCluster, group: str, client_id: str) -> None:
        match = Match(_JOINS, Place(group=group), client_id)
        description = f"evict({group!r}, {client_id!r})"
        super().__init__(kit, description, match, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, after=False)

    def applies_to(self, exchange: Exchange) -> bool:
        # Other heartbeats reach the broker, which tells the client that it is out.
        return super().applies_to(exchange) and getattr(exchange.request, "member_epoch", 0) == 0


@operation
async def evict(kit: LocalCluster, group: str, client_id: str) -> FaultState:
    """Removes the client from the group, and keeps it out until the fault is lifted."""
    found = Groups(kit.nodes).find(group)
    known = found[1].groups.get(group) if found else None
    clients = {member_id: member.client_id for member_id, member in known.members.items()} if known else {}
    member_ids = [member_id for member_id, client in clients.items() if client == client_id]
    if found is None or not member_ids:
        others = ", ".join(map(repr, sorted(set(clients.values())))) or "none: call wait_until_assigned() first"
        raise ValueError(f"group {group!r} has no member with client id {client_id!r}; it has {others}")
    service = found[0].broker.groups
    service.runtime.begin(service.partition_for(group), partial(_remove, group, member_ids, kit.clock.monotonic()))
    service.runtime.step()  # at once, or a heartbeat could renew the session
    fault = Eviction(kit, group, client_id)
    fault.fire()
    await settled()
    return fault.state


def _remove(group_id: str, member_ids: list[str], now: float, shard: GroupShard) -> Outcome[Any]:
    group = shard.groups.get(group_id)
    assert group is not None
    if isinstance(group, ClassicGroup):  # its sessions do not end while a member waits for a rebalance
        members = [MemberIdentity(member_id=member_id) for member_id in member_ids]
        return shard.classic.leave(LeaveGroupRequest(group_id=group_id, members=members))
    for member_id in member_ids:
        shard.timers.schedule(session_timer(group, member_id), now)
    return Outcome()
