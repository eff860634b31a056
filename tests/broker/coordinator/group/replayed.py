"""Extracts the persistent state of a shard, so that tests can compare it with a replay of the log."""

from collections.abc import Callable
from typing import Any

from pykbroker.broker.coordinator.group.classic.group import EMPTY, STABLE, ClassicGroup
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.group_shard import GroupShard
from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
from pykbroker.broker.coordinator.log_records import EndTransaction, decode_batches
from pykbroker.ids import TopicPartition
from tests.broker.coordinator.memory_log import MemoryLog


def replayed(log: MemoryLog, tp: TopicPartition, new_shard: Callable[[], GroupShard]) -> GroupShard:
    """Returns a new shard that has replayed the whole log."""
    shard = new_shard()
    for batch in log.batches.get(tp, ()):
        for entry in decode_batches("group", batch):
            shard.timeline.offset = entry.offset
            if isinstance(entry.content, EndTransaction):
                shard.replay_end_transaction(entry.producer_id, entry.content.committed)
            elif entry.content is not None:
                shard.replay(entry.offset, entry.producer_id, entry.content)
    return shard


def persistent_state(shard: GroupShard, live: GroupShard) -> dict[str, Any]:
    """Returns the state that the log must hold.

    A classic group that is rebalancing in `live` only has to exist, because its state is not written until it is
    stable.
    """
    groups: dict[str, Any] = {}
    for group in shard.groups:
        if isinstance(group, ConsumerGroup):
            groups[group.group_id] = consumer_state(group)
            continue
        if isinstance(group, StreamsGroup):
            groups[group.group_id] = streams_state(group)
            continue
        if isinstance(group, ShareGroup):
            groups[group.group_id] = share_state(group)
            continue
        if not isinstance(group, ClassicGroup):
            groups[group.group_id] = (group.group_type, group.is_empty)
            continue
        now = live.groups.get(group.group_id)
        settled = isinstance(now, ClassicGroup) and now.state in (EMPTY, STABLE)
        groups[group.group_id] = _group(group) if settled else "rebalancing"
    offsets = {group_id: dict(rows.items()) for group_id, rows in shard.offsets.offsets.groups()}
    return {"groups": groups, "offsets": offsets}


def consumer_state(group: ConsumerGroup) -> tuple[Any, ...]:
    """Returns the whole state of a consumer group, including its indexes."""
    return (
        group.epochs,
        dict(group.members.items()),
        dict(group.targets.items()),
        dict(group.patterns.items()),
        group.static_members,
        group.partition_epochs,
        group.regex_counts,
        group.classic_protocols,
        group.has_partition_metadata,
    )


def share_state(group: ShareGroup) -> tuple[Any, ...]:
    """Returns the state and indexes of a share group, without the initialization times, which a reload resets."""
    states = group.states
    topics: Any = None
    if states is not None:
        topics = [
            {key: (row.name, row.partitions) for key, row in rows.items()}
            for rows in (states.initializing, states.initialized)
        ]
    return (
        group.epochs,
        dict(group.members.items()),
        dict(group.targets.items()),
        group.subscribers,
        group.assigned(),
        topics,
        states and states.deleting,
    )


def streams_state(group: StreamsGroup) -> tuple[Any, ...]:
    """Returns the persistent state of a streams group, including its indexes."""
    return (
        group.epochs,
        group.topology,
        dict(group.members.items()),
        dict(group.targets.items()),
        group.active_processes,
        group.standby_processes,
        group.warmup_processes,
        group.static_members,
    )


def _group(group: ClassicGroup) -> tuple[Any, ...]:
    members = {
        member.member_id: (
            member.instance_id,
            member.client_id,
            member.client_host,
            member.session_timeout_ms,
            member.rebalance_timeout_ms,
            member.metadata(group.protocol_name),
            member.assignment,
        )
        for member in group.members.values()
    }
    return (
        group.state,
        group.generation_id,
        group.protocol_type,
        group.protocol_name,
        group.leader_id,
        group.subscribed_topics,
        members,
    )
