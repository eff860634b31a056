"""Finds the rebalances that wait for a member. A member that is busy causes the same wait as one that never polls."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Literal, NamedTuple

from pykbroker.broker.coordinator.group.classic.group import COMPLETING_REBALANCE, PREPARING_REBALANCE, ClassicGroup
from pykbroker.broker.coordinator.group.classic.rebalance import join_timer, sync_timer
from pykbroker.broker.coordinator.group.consumer.timers import REBALANCE as CONSUMER_REBALANCE
from pykbroker.broker.coordinator.group.group_types import SHARE, STREAMS
from pykbroker.broker.coordinator.group.streams.timers import REBALANCE as STREAMS_REBALANCE

if TYPE_CHECKING:
    from pykbroker.workbench.state.groups import GroupView


class Wait(NamedTuple):
    """`members` has the client ids by member id. `deadline` is in clock.monotonic seconds, and `timeout` in seconds."""

    step: Literal["join", "sync", "revoke"]
    members: dict[str, str]
    deadline: float
    timeout: float


def waits_of(view: GroupView) -> Iterator[Wait]:
    group, timers = view.group, view.shard.timers
    if isinstance(group, ClassicGroup):
        yield from _classic_wait(group, view)
    elif group.group_type != SHARE and not view.is_stable:
        prefix = STREAMS_REBALANCE if group.group_type == STREAMS else CONSUMER_REBALANCE
        for member_id, member in group.members.items():
            if (deadline := timers.deadline((prefix, view.name, member_id))) is not None:
                yield Wait("revoke", {member_id: member.client_id}, deadline, member.rebalance_timeout_ms / 1000)


def _classic_wait(group: ClassicGroup, view: GroupView) -> Iterator[Wait]:
    timeout, deadline_of = group.rebalance_timeout_ms / 1000, view.shard.timers.deadline
    if group.state == PREPARING_REBALANCE and (deadline := deadline_of(join_timer(view.name))) is not None:
        if late := {key: member.client_id for key, member in group.members.items() if member.awaiting_join is None}:
            yield Wait("join", late, deadline, timeout)
    elif group.state == COMPLETING_REBALANCE and (deadline := deadline_of(sync_timer(view.name))) is not None:
        leader = group.members.get(group.leader_id or "")
        if leader is not None and leader.awaiting_sync is None:
            yield Wait("sync", {leader.member_id: leader.client_id}, deadline, timeout)
