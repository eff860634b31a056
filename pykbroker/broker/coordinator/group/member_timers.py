"""Finds the timers that wait for a group member, for every group type. The keys belong to GroupShard.timers."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.classic.member import heartbeat_timer
from pykbroker.broker.coordinator.group.classic.rebalance import join_timer, sync_timer
from pykbroker.broker.coordinator.group.consumer import timers as consumer
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.group_types import STREAMS
from pykbroker.protocol.apis import ApiKey

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.groups import Group


class RebalanceTimer(NamedTuple):
    key: tuple[str, ...]
    api: ApiKey  # the request that the member must send before the timer expires
    timeout_ms: int


def session_timer(group: Group, member_id: str) -> tuple[str, str, str]:
    """Returns the key of the timer that removes the member if it sends no heartbeat."""
    if isinstance(group, ClassicGroup):
        return heartbeat_timer(group.group_id, member_id)
    if isinstance(group, ConsumerGroup):
        return consumer.SESSION, group.group_id, member_id
    # Import lazily, so that the code of a group type is loaded only when such a group exists.
    if group.group_type == STREAMS:
        from pykbroker.broker.coordinator.group.streams.timers import SESSION

        return SESSION, group.group_id, member_id
    from pykbroker.broker.coordinator.group.share.heartbeat import SHARE_SESSION

    return SHARE_SESSION, group.group_id, member_id


def rebalance_timers(group: Group, member_id: str) -> Iterator[RebalanceTimer]:
    """Yields the rebalance timers that apply to the member, whether or not they are running. Share groups have none."""
    group_id = group.group_id
    if isinstance(group, ClassicGroup):
        if group.members[member_id].awaiting_join is None:
            yield RebalanceTimer(join_timer(group_id), ApiKey.JOIN_GROUP, group.rebalance_timeout_ms)
        if member_id in group.pending_sync:
            yield RebalanceTimer(sync_timer(group_id), ApiKey.SYNC_GROUP, group.rebalance_timeout_ms)
    elif isinstance(group, ConsumerGroup):
        timeout_ms = group.members[member_id].rebalance_timeout_ms
        yield RebalanceTimer((consumer.REBALANCE, group_id, member_id), ApiKey.CONSUMER_GROUP_HEARTBEAT, timeout_ms)
        yield RebalanceTimer((consumer.JOIN, group_id, member_id), ApiKey.JOIN_GROUP, timeout_ms)
        yield RebalanceTimer((consumer.SYNC, group_id, member_id), ApiKey.SYNC_GROUP, timeout_ms)
    elif group.group_type == STREAMS:
        from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
        from pykbroker.broker.coordinator.group.streams.timers import REBALANCE

        assert isinstance(group, StreamsGroup)
        timeout_ms = group.members[member_id].rebalance_timeout_ms
        yield RebalanceTimer((REBALANCE, group_id, member_id), ApiKey.STREAMS_GROUP_HEARTBEAT, timeout_ms)
