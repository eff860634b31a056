"""Runs the assignor for a share group and finds the members whose target changed.

Kafka: TargetAssignmentBuilder.ShareTargetAssignmentBuilder.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash
from pykbroker.broker.coordinator.group.assignor.simple import assign_simple
from pykbroker.broker.coordinator.group.assignor.spec import GroupSpec, SpecMember
from pykbroker.broker.coordinator.group.consumer.target_assignment import topic_ids
from pykbroker.broker.coordinator.group.modern.delayed_assignments import MAX_INLINE_ASSIGNMENT_SIZE
from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.group.share.member import NOTHING, ShareMember
from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.broker.metadata.topics import TopicsImage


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


def is_large(inputs: ShareAssignorInput) -> bool:
    """Returns whether computing the assignment would take more than a few milliseconds."""
    count = sum(map(len, inputs.initialized.values()))
    for member in inputs.members.values():
        count += len(member.topics)
        if count > MAX_INLINE_ASSIGNMENT_SIZE:
            return True
    return False


def new_targets(inputs: ShareAssignorInput, topics: TopicsImage) -> dict[str, Partitions]:
    """Returns each member's new target assignment. Reads only immutable data, so it can run in a thread."""
    is_homogeneous = len({member.topics for member in inputs.members.values()}) == 1
    assignment = assign_simple(_spec(inputs, topics), inputs.initialized, alike=is_homogeneous)
    return {member_id: _frozen(entries) for member_id, entries in assignment.items()}


def changed(inputs: ShareAssignorInput, targets: Mapping[str, Partitions]) -> dict[str, Partitions]:
    """Returns the `targets` that differ from the stored ones."""
    return {member_id: target for member_id, target in targets.items() if inputs.targets.get(member_id) != target}


def _spec(inputs: ShareAssignorInput, topics: TopicsImage) -> GroupSpec:
    members = inputs.members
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
    entries = {key: SpecMember(ids[members[key].topics], inputs.targets.get(key) or NOTHING) for key in ordered}
    return GroupSpec(entries, sizes)


def _frozen(entries: dict[Uuid, set[int]]) -> dict[Uuid, frozenset[int]]:
    return {topic_id: frozenset(partitions) for topic_id, partitions in entries.items() if partitions}
