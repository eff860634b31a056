"""Updates a streams group's target assignment: during a heartbeat, or in the background for a large group."""

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.coordinator.group.modern.delayed_assignments import DelayedAssignments
from pykbroker.broker.coordinator.group.streams.configured_topology import ConfiguredTopology, Status
from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
from pykbroker.broker.coordinator.group.streams.member import StreamsMember
from pykbroker.broker.coordinator.group.streams.records import target_assignment_record, target_epoch_record
from pykbroker.broker.coordinator.group.streams.target_assignment import (
    ASSIGNORS,
    StreamsAssignorInput,
    TaskAssignor,
    assignor_input,
    changed,
    new_targets,
)
from pykbroker.broker.coordinator.group.streams.tasks import Tasks
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.group.streams.response import Statuses
    from pykbroker.broker.coordinator.group.streams.settings import StreamsSettings
    from pykbroker.broker.coordinator.group.streams.timers import StreamsTimers
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.clock import Clock

STREAMS_ASSIGNMENT: Final = "streams assignment"


class StreamsTargets:
    """Computes the target assignments of one shard's streams groups."""

    __slots__ = ("_clock", "_groups", "_member_timers", "_settings", "_topologies", "delayed")

    def __init__(
        self,
        settings: StreamsSettings,
        clock: Clock,
        timers: Timers,
        member_timers: StreamsTimers,
        groups: Groups,
    ) -> None:
        self._settings = settings
        self._clock = clock
        self._member_timers = member_timers
        self._groups = groups
        self._topologies: dict[str, ConfiguredTopology] = {}  # group id → topology awaiting a background assignment
        self.delayed = DelayedAssignments(STREAMS_ASSIGNMENT, clock, timers, groups)

    def update(
        self,
        group: StreamsGroup,
        updated: StreamsMember,
        epochs: tuple[int, int],
        topology: ConfiguredTopology,
        statuses: Statuses,
        out: Outcome[Any],
    ) -> tuple[int, Tasks]:
        """Computes a new target assignment if one is due. Returns (assignment epoch, the member's target).

        `epochs` is the current (group epoch, assignment epoch).
        """
        epoch, assigned = epochs
        if self._member_timers.is_waiting(group.group_id):
            reason = "Assignment delayed due to the configured initial rebalance delay."
            statuses.append((Status.ASSIGNMENT_DELAYED, reason))
            return assigned, Tasks()
        if assigned < epoch and not self._settings.is_too_soon_to_assign(group, self._clock.wall_ms()):
            targets = self._assign(
                group, updated, epoch, topology, self._settings.assignment_configs(group.group_id), out
            )
            if targets is not None:
                return epoch, targets[updated.member_id]
        elif assigned < epoch:
            reason = "Assignment delayed due to the configured assignment interval."
            statuses.append((Status.ASSIGNMENT_DELAYED, reason))
        return assigned, group.target(updated) or Tasks()

    def first(self, group_id: str, out: Outcome[Any]) -> None:
        """Computes the first assignment when the initial rebalance delay ends."""
        group = self._groups.get(group_id)
        if not isinstance(group, StreamsGroup) or group.is_empty or group.configured is None:
            return  # The next heartbeat computes the first assignment instead.
        epochs = group.epochs
        if epochs.group <= epochs.assignment or self._settings.is_too_soon_to_assign(group, self._clock.wall_ms()):
            return
        self._assign(group, None, epochs.group, group.configured.result, epochs.configs, out)

    def _assign(
        self,
        group: StreamsGroup,
        updated: StreamsMember | None,
        epoch: int,
        topology: ConfiguredTopology,
        configs: tuple[tuple[str, str], ...],
        out: Outcome[Any],
    ) -> dict[str, Tasks] | None:
        """Computes and writes every member's target. Returns None if the computation continues in the background."""
        if self.delayed.running(group.group_id) is not None:
            return None
        inputs = assignor_input(group, updated, topology, configs)
        if inputs.is_large:
            self._topologies[group.group_id] = topology
            self.delayed.begin(group.group_id)
            return None
        targets = new_targets(inputs, self._assignor(group))
        for member, target in changed(inputs, targets):
            out.records.append(target_assignment_record(group.group_id, member.member_id, target))
        out.records.append(target_epoch_record(group.group_id, epoch, self._clock.wall_ms()))
        return targets

    def _assignor(self, group: StreamsGroup) -> TaskAssignor:
        return ASSIGNORS[self._settings.assignor(group.group_id)]

    # -- background assignment of large groups

    def on_deadline(self, group_id: str, out: Outcome[Any]) -> None:
        """Starts the background assignment, unless the write of the new group epoch has failed."""
        group = self._groups.get(group_id)
        topology = self._topologies.pop(group_id)
        if not isinstance(group, StreamsGroup) or group.epochs.group <= group.epochs.assignment:
            self.delayed.end(group_id, out)
            return
        inputs = assignor_input(group, None, topology, group.epochs.configs)
        self.delayed.compute(
            group, partial(_compute, inputs, self._assignor(group)), partial(self._records, group), out
        )

    def _records(
        self, group: StreamsGroup, targets: list[tuple[StreamsMember, Tasks]], epoch: int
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


def _compute(inputs: StreamsAssignorInput, assignor: TaskAssignor) -> list[tuple[StreamsMember, Tasks]]:
    return changed(inputs, new_targets(inputs, assignor))
