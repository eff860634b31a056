"""Runs the assignor for a streams group and finds the members whose target changed (TargetAssignmentBuilder)."""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple, TypeAlias

from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash
from pykbroker.broker.coordinator.group.assignor.sticky import StreamsSpecMember, assign_sticky
from pykbroker.broker.coordinator.group.modern.delayed_assignments import MAX_INLINE_ASSIGNMENT_SIZE
from pykbroker.broker.coordinator.group.streams.configured_topology import ConfiguredSubtopology, ConfiguredTopology
from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
from pykbroker.broker.coordinator.group.streams.member import StreamsMember
from pykbroker.broker.coordinator.group.streams.task_offsets import TaskOffsets
from pykbroker.broker.coordinator.group.streams.tasks import Tasks

# (members, subtopologies, standby replicas per task) → target tasks by member id
TaskAssignor: TypeAlias = Callable[
    [Mapping[str, StreamsSpecMember], Mapping[str, ConfiguredSubtopology], int], dict[str, Tasks]
]
ASSIGNORS: Final[Mapping[str, TaskAssignor]] = {"sticky": assign_sticky}


class StreamsAssignorInput(NamedTuple):
    """The assignor's input. `targets` holds each member's stored target, or None if it has none."""

    members: Mapping[str, StreamsMember]
    targets: Mapping[str, Tasks | None]
    offsets: Mapping[str, TaskOffsets]
    topology: ConfiguredTopology
    standby_replicas: int

    @property
    def is_large(self) -> bool:
        """Returns whether computing the assignment would take more than a few milliseconds."""
        subtopologies = (self.topology.subtopologies or {}).values()
        return (
            len(self.members) + sum(subtopology.tasks for subtopology in subtopologies) * (1 + self.standby_replicas)
            > MAX_INLINE_ASSIGNMENT_SIZE
        )


def assignor_input(
    group: StreamsGroup,
    updated: StreamsMember | None,
    topology: ConfiguredTopology,
    configs: tuple[tuple[str, str], ...],
) -> StreamsAssignorInput:
    """Returns the assignor's input for the group, using `updated` in place of that member's old version."""
    members = group.with_member(updated)
    targets = {member_id: group.target(member) for member_id, member in members.items()}
    standby_replicas = int(dict(configs).get("num.standby.replicas", 0))
    return StreamsAssignorInput(members, targets, dict(group.task_offsets), topology, standby_replicas)


def new_targets(inputs: StreamsAssignorInput, assignor: TaskAssignor) -> dict[str, Tasks]:
    """Returns each member's new target, which is empty while the topology is not ready. Safe to run in a thread."""
    members = inputs.members
    if not inputs.topology.is_ready:
        return dict.fromkeys(members, Tasks())
    spec = {
        member_id: StreamsSpecMember(
            member.process_id, member.held.without_epochs(), inputs.offsets.get(member_id, TaskOffsets()).current
        )
        for member_id, member in members.items()
    }
    return assignor(spec, inputs.topology.subtopologies or {}, inputs.standby_replicas)


def changed(inputs: StreamsAssignorInput, targets: Mapping[str, Tasks]) -> list[tuple[StreamsMember, Tasks]]:
    """Returns the members whose new target differs from the stored one, in the order in which Kafka writes them."""
    members = inputs.members
    return [
        (members[member_id], targets[member_id])
        for member_id in java_order(members, string_hash, grown_table(len(members)))
        if inputs.targets[member_id] != targets[member_id]
    ]
