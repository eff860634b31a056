"""Updates a consumer group's target assignment: during a heartbeat, or in the background for a large group."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.coordinator.group.assignor.spec import Assignor
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember
from pykbroker.broker.coordinator.group.consumer.records import target_assignment_record, target_epoch_record
from pykbroker.broker.coordinator.group.consumer.target_assignment import (
    AssignorInput,
    assignor_input,
    changed,
    is_large,
    new_targets,
)
from pykbroker.broker.coordinator.group.modern.delayed_assignments import DelayedAssignments
from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.consumer.settings import ConsumerSettings
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.topics import TopicsImage
    from pykbroker.clock import Clock

ASSIGNMENT: Final = "consumer assignment"


class Targets:
    """Computes the target assignments of one shard's consumer groups."""

    __slots__ = ("_clock", "_groups", "_image", "_settings", "delayed")

    def __init__(
        self,
        settings: ConsumerSettings,
        clock: Clock,
        timers: Timers,
        groups: Groups,
        image: Callable[[], MetadataImage],
    ) -> None:
        self._settings = settings
        self._clock = clock
        self._groups = groups
        self._image = image
        self.delayed = DelayedAssignments(ASSIGNMENT, clock, timers, groups)

    def update(
        self, group: ConsumerGroup, member: ConsumerMember, epoch: int, out: Outcome[Any]
    ) -> tuple[int, Partitions]:
        """Computes a new target assignment if one is due. Returns (assignment epoch, the member's target).

        `epoch` is the group epoch.
        """
        epochs = group.epochs
        now_ms = self._clock.wall_ms()
        too_soon = self._settings.is_too_soon_to_assign(group, now_ms)
        if epoch <= epochs.assignment or too_soon or self.delayed.running(group.group_id) is not None:
            return epochs.assignment, group.target(member)
        assignor_inputs = assignor_input(group, group.with_member(member))
        topics = self._image().topics
        if is_large(assignor_inputs, topics):
            self.delayed.begin(group.group_id)
            return epochs.assignment, group.target(member)
        targets = new_targets(assignor_inputs, self._assignor(group, assignor_inputs), topics)
        for entry, target in changed(assignor_inputs, targets):
            out.records.append(target_assignment_record(group.group_id, entry.member_id, target))
        out.records.append(target_epoch_record(group.group_id, epoch, now_ms))
        return epoch, targets[member.member_id]

    def _assignor(self, group: ConsumerGroup, assignor_inputs: list[AssignorInput]) -> Assignor:
        name = group.preferred_assignor(entry.member for entry in assignor_inputs) or ""
        assignors = self._settings.assignors
        # Fall back to the default, because a member loaded from the log may name an assignor that is no longer
        # configured.
        return assignors.get(name) or assignors[self._settings.default_assignor]

    # -- background assignment of large groups

    def on_deadline(self, group_id: str, out: Outcome[Any]) -> None:
        """Starts the background assignment, unless the write of the new group epoch has failed."""
        group = self._groups.get(group_id)
        if not isinstance(group, ConsumerGroup) or group.epochs.group <= group.epochs.assignment:
            self.delayed.end(group_id, out)
            return
        assignor_inputs = assignor_input(group, (member for _, member in group.members.items()))
        compute = partial(_compute, assignor_inputs, self._assignor(group, assignor_inputs), self._image().topics)
        self.delayed.compute(group, compute, partial(self._records, group), out)

    def _records(
        self, group: ConsumerGroup, targets: list[tuple[ConsumerMember, Partitions]], epoch: int
    ) -> list[CoordinatorRecord]:
        """Builds the records of a background assignment. `targets` lists the members whose target changed."""
        records = []
        for member, target in targets:
            # A static member may have rejoined with a new member id.
            current = group.members.get(member.member_id) or group.static_member(member.instance_id)
            if current is not None:
                records.append(target_assignment_record(group.group_id, current.member_id, target))
        records.append(target_epoch_record(group.group_id, epoch, self._clock.wall_ms()))
        return records


def _compute(
    assignor_inputs: list[AssignorInput], assignor: Assignor, topics: TopicsImage
) -> list[tuple[ConsumerMember, Partitions]]:
    return changed(assignor_inputs, new_targets(assignor_inputs, assignor, topics))
