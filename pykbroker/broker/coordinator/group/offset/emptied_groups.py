"""Deletes an empty group together with its last offset, as Kafka does before 4.0."""

from collections import defaultdict

from pykbroker.broker.coordinator.group.classic.records import classic_group_tombstone
from pykbroker.broker.coordinator.group.groups import Groups
from pykbroker.broker.coordinator.group.offset.offsets import GroupOffsetTable
from pykbroker.broker.coordinator.shard import CoordinatorRecord
from pykbroker.ids import TopicPartition
from pykbroker.protocol.persisted.group.offset_commit import OffsetCommitKey


def emptied_groups(
    groups: Groups, offsets: GroupOffsetTable, tombstones: list[CoordinatorRecord], *group_ids: str
) -> list[CoordinatorRecord]:
    """Returns the groups' tombstones that must follow the `tombstones` of offsets. Also looks at `group_ids`."""
    deleted = defaultdict[str, set[TopicPartition]](set, {group_id: set() for group_id in group_ids})
    for record in tombstones:
        if isinstance(key := record.key, OffsetCommitKey):
            deleted[key.group].add(TopicPartition(key.topic, key.partition))
    return [
        classic_group_tombstone(group_id)
        for group_id, partitions in deleted.items()
        if (group := groups.classic(group_id)) is not None
        and group.is_empty
        and partitions.issuperset(offsets.known_partitions(group_id))
    ]
