"""Updates a share group's target assignment: during a heartbeat, or in the background for a large group."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.coordinator.group.modern.delayed_assignments import DelayedAssignments
from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.group.share.member import NOTHING, ShareMember
from pykbroker.broker.coordinator.group.share.records import target_assignment_record, target_epoch_record
from pykbroker.broker.coordinator.group.share.target_assignment import (
    ShareAssignorInput,
    assignor_input,
    changed,
    is_large,
    new_targets,
)
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.group.share.settings import ShareSettings
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.topics import TopicsImage
    from pykbroker.clock import Clock

SHARE_ASSIGNMENT: Final = "share assignment"


class ShareTargets:
    """Computes the target assignments of one shard's share groups."""

    __slots__ = ("_clock", "_groups", "_image", "_settings", "delayed")

    def __init__(
        self,
        settings: ShareSettings,
        clock: Clock,
        timers: Timers,
        groups: Groups,
        image: Callable[[], MetadataImage],
    ) -> None:
        self._settings = settings
        self._clock = clock
        self._groups = groups
        self._image = image
        self.delayed = DelayedAssignments(SHARE_ASSIGNMENT, clock, timers, groups)

    def update(self, group: ShareGroup, member: ShareMember, epoch: int, out: Outcome[Any]) -> tuple[int, Partitions]:
        """Computes a new target assignment if one is due. Returns (assignment epoch, the member's target).

        `epoch` is the group epoch.
        """
        epochs = group.epochs
        too_soon = self._settings.is_too_soon_to_assign(group, self._clock.wall_ms())
        current = epochs.assignment, group.targets.get(member.member_id) or NOTHING
        if epoch <= epochs.assignment or too_soon or self.delayed.running(group.group_id) is not None:
            return current
        inputs = assignor_input(group, member)
        if is_large(inputs):
            self.delayed.begin(group.group_id)
            return current
        targets = new_targets(inputs, self._image().topics)
        out.records.extend(self._records(group, changed(inputs, targets), epoch))
        return epoch, targets[member.member_id]

    def on_deadline(self, group_id: str, out: Outcome[Any]) -> None:
        """Starts the background assignment, unless the write of the new group epoch has failed."""
        group = self._groups.get(group_id)
        if not isinstance(group, ShareGroup) or group.epochs.group <= group.epochs.assignment:
            self.delayed.end(group_id, out)
            return
        compute = partial(_compute, assignor_input(group), self._image().topics)
        self.delayed.compute(group, compute, partial(self._present_records, group), out)

    def _present_records(
        self, group: ShareGroup, targets: Mapping[str, Partitions], epoch: int
    ) -> list[CoordinatorRecord]:
        """Builds the records of a background assignment, skipping members that have left meanwhile."""
        return self._records(group, {key: target for key, target in targets.items() if key in group.members}, epoch)

    def _records(self, group: ShareGroup, targets: Mapping[str, Partitions], epoch: int) -> list[CoordinatorRecord]:
        records = [target_assignment_record(group.group_id, member_id, target) for member_id, target in targets.items()]
        return [*records, target_epoch_record(group.group_id, epoch, self._clock.wall_ms())]


def _compute(inputs: ShareAssignorInput, topics: TopicsImage) -> dict[str, Partitions]:
    return changed(inputs, new_targets(inputs, topics))
