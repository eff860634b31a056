"""Runs the assignor for a share group and finds the members whose target changed.

Kafka: TargetAssignmentBuilder.ShareTargetAssignmentBuilder.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash
from pykbroker.coordinator.group.assignor.simple import assign_simple
from pykbroker.coordinator.group.assignor.spec import GroupSpec, SpecMember
from pykbroker.coordinator.group.consumer.target_assignment import topic_ids
from pykbroker.coordinator.group.modern.delayed_assignments import MAX_INLINE_ASSIGNMENT_SIZE
from pykbroker.coordinator.group.modern.member import Partitions
from pykbroker.coordinator.group.share.group import ShareGroup
from pykbroker.coordinator.group.share.member import NOTHING, ShareMember
from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.metadata.topics import TopicsImage


class ShareAssignorInput(NamedTuple):
    """The assignor's input: members and their current targets by member id, and the assignable partitions."""

    members: Mapping[str, ShareMember]
    targets: Mapping[str, Partitions]
    initialized: Mapping[Uuid, frozenset[int]]


def assignor_input(group: ShareGroup, updated: ShareMember | None = None) -> ShareAssignorInput:
    """Returns the assignor's input for the group, using `updated` in place of that member's old version."""
    members = dict(group.members.items())
    if updated is not None:
        members[updated.member_id] = updated
    states = group.states
    initialized = {} if states is None else {key: state.partitions for key, state in states.initialized.items()}
    return ShareAssignorInput(members, dict(group.targets.items()), initialized)


def is_large(told: ShareAssignorInput) -> bool:
    """Returns whether computing the assignment would take more than a few milliseconds."""
    count = sum(map(len, told.initialized.values()))
    for member in told.members.values():
        count += len(member.topics)
        if count > MAX_INLINE_ASSIGNMENT_SIZE:
            return True
    return False


def new_targets(told: ShareAssignorInput, topics: "TopicsImage") -> dict[str, Partitions]:
    """Returns each member's new target assignment. Reads only immutable data, so it can run in a thread."""
    alike = len({member.topics for member in told.members.values()}) == 1
    assignment = assign_simple(_spec(told, topics), told.initialized, alike=alike)
    return {member_id: _frozen(rows) for member_id, rows in assignment.items()}


def changed(told: ShareAssignorInput, targets: Mapping[str, Partitions]) -> dict[str, Partitions]:
    """Returns the `targets` that differ from the stored ones."""
    return {member_id: target for member_id, target in targets.items() if told.targets.get(member_id) != target}


def _spec(told: ShareAssignorInput, topics: "TopicsImage") -> GroupSpec:
    members = told.members
    ordered = java_order(members, string_hash, grown_table(len(members)))
    ids: dict[frozenset[str], frozenset[Uuid]] = {}
    for member in members.values():
        if member.topics not in ids:
            ids[member.topics] = topic_ids(member.topics, topics)
    names = sorted(frozenset[str]().union(*ids))
    sizes = {
        topics.by_name[name].id: len(topics.by_name[name].partitions)
        for name in java_order(names, string_hash, grown_table(len(names)))
        if name in topics
    }
    rows = {key: SpecMember(ids[members[key].topics], told.targets.get(key) or NOTHING) for key in ordered}
    return GroupSpec(rows, sizes)


def _frozen(rows: dict[Uuid, set[int]]) -> dict[Uuid, frozenset[int]]:
    return {topic_id: frozenset(partitions) for topic_id, partitions in rows.items() if partitions}
