"""Deletes an empty group together with its last offset, as Kafka does before 4.0."""

from collections import defaultdict

from pykbroker.config.releases.tolerance import Tolerance, tolerance_for
from pykbroker.config.values import BrokerValues
from pykbroker.coordinator.group.classic.records import classic_group_tombstone
from pykbroker.coordinator.group.groups import Groups
from pykbroker.coordinator.group.offset.offsets import GroupOffsetTable
from pykbroker.coordinator.shard import CoordinatorRecord
from pykbroker.ids import TopicPartition
from pykbroker.protocol.persisted.group.offset_commit import OffsetCommitKey
from pykbroker.text import words


class EmptiedGroups:
    """Unless the node is strict, the group stays, so that a later DeleteGroups succeeds and is only reported."""

    def __init__(self, tolerance: Tolerance, groups: Groups, offsets: GroupOffsetTable) -> None:
        self._tolerance = tolerance
        self._groups = groups
        self._offsets = offsets
        self._kept: dict[str, int] = {}  # the generation of each group that Kafka would have deleted

    def after(self, tombstones: list[CoordinatorRecord], *group_ids: str) -> list[CoordinatorRecord]:
        """Returns the records that must follow the `tombstones` of offsets. Also looks at `group_ids`."""
        deleted = defaultdict[str, set[TopicPartition]](set, {group_id: set() for group_id in group_ids})
        for record in tombstones:
            if isinstance(key := record.key, OffsetCommitKey):
                deleted[key.group].add(TopicPartition(key.topic, key.partition))
        records = []
        for group_id, partitions in deleted.items():
            if (generation := self._generation_if_emptied(group_id, partitions)) is None:
                continue
            if self._tolerance.is_strict:
                records.append(classic_group_tombstone(group_id))
            else:
                self._kept[group_id] = generation
        return records

    def on_delete_request(self, group_id: str) -> None:
        """Reports the request if Kafka would not have found the group."""
        if group_id in self._kept and self._kept[group_id] == self._generation_if_emptied(group_id, set()):
            what = "DeleteGroups for a group that was deleted with its last offset or topic"
            self._tolerance.note(what, f"group {words.name(group_id)}")

    def forget(self, group_id: str) -> None:
        self._kept.pop(group_id, None)

    def _generation_if_emptied(self, group_id: str, deleted: set[TopicPartition]) -> int | None:
        group = self._groups.classic(group_id)
        if group is None or not group.is_empty or not deleted.issuperset(self._offsets.known_partitions(group_id)):
            return None
        return group.generation_id


def for_release(config: BrokerValues, groups: Groups, offsets: GroupOffsetTable) -> EmptiedGroups | None:
    """Returns None if the node's release keeps such groups."""
    tolerance = tolerance_for(config, "groups_end_with_offsets")
    return None if tolerance is None else EmptiedGroups(tolerance, groups, offsets)
