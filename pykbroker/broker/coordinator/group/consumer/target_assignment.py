"""Runs the assignor for a consumer group and finds the members whose target changed (TargetAssignmentBuilder)."""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.coordinator.group.assignor.range import assign_range
from pykbroker.broker.coordinator.group.assignor.spec import Assignor, GroupSpec, SpecMember
from pykbroker.broker.coordinator.group.assignor.uniform import assign_uniform
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember
from pykbroker.broker.coordinator.group.modern.delayed_assignments import MAX_INLINE_ASSIGNMENT_SIZE
from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.broker.metadata.topics import TopicsImage

ASSIGNORS: Final[Mapping[str, Assignor]] = {"uniform": assign_uniform, "range": assign_range}


class AssignorInput(NamedTuple):
    """The assignor's input for one member: its subscribed topic `names` and its current `target`.

    `stored` is the target recorded under this member id, or None.
    """

    member: ConsumerMember
    names: frozenset[str]
    target: Partitions
    stored: Partitions | None


def assignor_input(group: ConsumerGroup, members: Iterable[ConsumerMember]) -> list[AssignorInput]:
    return [
        AssignorInput(member, group.topics_of(member), group.target(member), group.targets.get(member.member_id))
        for member in members
    ]


def is_large(assignor_inputs: Iterable[AssignorInput], topics: TopicsImage) -> bool:
    """Returns whether computing the assignment would take more than a few milliseconds."""
    count = 0
    known: set[frozenset[str]] = set()
    for entry in assignor_inputs:
        count += len(entry.names)
        if count > MAX_INLINE_ASSIGNMENT_SIZE:
            return True
        if entry.names not in known:
            known.add(entry.names)
            count += sum(len(topics.by_name[name].partitions) for name in entry.names if name in topics)
    return count > MAX_INLINE_ASSIGNMENT_SIZE


def new_targets(
    assignor_inputs: Iterable[AssignorInput], assignor: Assignor, topics: TopicsImage
) -> dict[str, Partitions]:
    """Returns each member's new target assignment. Reads only immutable data, so it can run in a thread."""
    sizes: dict[Uuid, int] = {}
    entries: dict[str, SpecMember] = {}
    ids: dict[frozenset[str], frozenset[Uuid]] = {}
    for member, names, target, _ in assignor_inputs:
        if names not in ids:
            ids[names] = topic_ids(names, topics)
            sizes.update((topic_id, len(topics.ids[topic_id].partitions)) for topic_id in ids[names])
        entries[member.member_id] = SpecMember(ids[names], target, member.instance_id, member.rack_id)
    assignment = assignor(GroupSpec(entries, sizes))
    return {member_id: _frozen(assignment.get(member_id, {})) for member_id in entries}


def changed(
    assignor_inputs: Iterable[AssignorInput], targets: Mapping[str, Partitions]
) -> list[tuple[ConsumerMember, Partitions]]:
    """Returns the members whose new target assignment differs from the stored one, with the new target."""
    return [
        (entry.member, target)
        for entry in assignor_inputs
        if entry.stored != (target := targets[entry.member.member_id])
    ]


def topic_ids(names: frozenset[str], topics: TopicsImage) -> frozenset[Uuid]:
    """Returns the ids of the named topics that exist."""
    by_name = topics.by_name
    return frozenset([by_name[name].id for name in topics.existing(names)])


def _frozen(entries: Mapping[Uuid, set[int]]) -> dict[Uuid, frozenset[int]]:
    return {topic_id: frozenset(partitions) for topic_id, partitions in entries.items() if partitions}
