"""Removes a client from its group and keeps it out, as if it had exceeded max.poll.interval.ms."""

from functools import partial
from typing import Any

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.group_shard import GroupShard
from pykbroker.broker.coordinator.group.member_timers import session_timer
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.broker.services import Services
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest, MemberIdentity
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.failing import Fail
from pykbroker.workbench.admin.faults.match import Match
from pykbroker.workbench.admin.faults.registry import ClusterFault, FaultState
from pykbroker.workbench.admin.groups import coordinator_hint
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.timing.advancing import settled
from pykbroker.workbench.admin.timing.members import HEARTBEATS
from pykbroker.workbench.state.groups import find_group

_JOINS = tuple(map(int, {ApiKey.JOIN_GROUP, *HEARTBEATS.values()} - {ApiKey.HEARTBEAT}))


class Eviction(Fail):
    """Rejects each join with a retriable error. Holding the join would block the client's commits too."""

    def applies_to(self, exchange: LoggedExchange) -> bool:
        # Only joins (epoch 0) are rejected. Ordinary heartbeats must reach the broker, so that the client learns that
        # it was removed.
        return super().applies_to(exchange) and getattr(exchange.request, "member_epoch", 0) == 0


@operation
async def evict(cluster: Cluster, group: str, client_id: str) -> FaultState:
    """Removes the client from the group, and keeps it out until the fault is lifted."""
    by_broker = await cluster.brokers.call_all(client_ids, group)
    clients = sorted({client for clients in by_broker.values() for client in clients})
    if client_id not in clients:
        if hint := await coordinator_hint(cluster, group):
            raise ValueError(hint)
        others = ", ".join(map(repr, clients)) or "none: call wait_until_assigned() first"
        raise ValueError(f"group {group!r} has no member with client id {client_id!r}; it has {others}")
    match, code = Match(_JOINS, group=group, client_id=client_id), int(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    fault = ClusterFault(cluster, Eviction, f"evict({group!r}, {client_id!r})", match, code=code)
    # The fault is injected before the client is removed, so that the client cannot rejoin in between.
    await fault.inject()
    fault.counters.add("fired")
    await cluster.brokers.call_all(remove_client, group, client_id)
    return fault.state


@broker_call
async def client_ids(local: LocalBroker, group: str) -> list[str]:
    """Returns the client ids of the group's members, or none if another broker is the coordinator."""
    view = find_group(local.broker, group)
    return [] if view is None else [member.client_id for _, member in view.group.members.items()]


@broker_call
async def remove_client(local: LocalBroker, group: str, client_id: str) -> None:
    """Removes the client's members from the group, if this broker is the coordinator."""
    if (view := find_group(local.broker, group)) is not None:
        member_ids = [member_id for member_id, member in view.group.members.items() if member.client_id == client_id]
        await remove_members(local.broker, group, member_ids)


async def remove_members(broker: Services, group: str, member_ids: list[str]) -> None:
    """Removes the members from the group, whose coordinator must be this broker. They may rejoin immediately."""
    service, now = broker.groups, broker.clock.monotonic()
    service.runtime.begin(service.partition_for(group), partial(_remove, group, member_ids, now))
    service.runtime.step()  # The expiry runs immediately, because otherwise a heartbeat could renew the session first.
    await settled()


def _remove(group_id: str, member_ids: list[str], now: float, shard: GroupShard) -> Outcome[Any]:
    group = shard.groups.get(group_id)
    if group is None:
        return Outcome()
    member_ids = [member_id for member_id in member_ids if member_id in group.members]
    # Classic sessions do not expire while a member waits for a rebalance, so the members leave instead.
    if isinstance(group, ClassicGroup):
        members = [MemberIdentity(member_id=member_id) for member_id in member_ids]
        return shard.classic.leave(LeaveGroupRequest(group_id=group_id, members=members))
    for member_id in member_ids:
        shard.timers.schedule(session_timer(group, member_id), now)
    return Outcome()
