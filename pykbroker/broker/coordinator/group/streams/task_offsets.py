"""The changelog offsets that a member periodically reports for its tasks (MemberTaskOffsets)."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.coordinator.group.modern.heartbeat_checks import invalid

if TYPE_CHECKING:
    from pykbroker.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest, TaskOffset

# subtopology → partition → sum of the offsets in its changelogs
Offsets = Mapping[str, Mapping[int, int]]
NO_OFFSETS: Final[Offsets] = MappingProxyType({})


class TaskOffsets(NamedTuple):
    """A member's task offsets. `current` is the position of the local state, and `end` is the changelog end."""

    current: Offsets = NO_OFFSETS
    end: Offsets = NO_OFFSETS

    def updated(self, request: StreamsGroupHeartbeatRequest) -> TaskOffsets:
        """Applies the request, keeping omitted fields. Raises KafkaError INVALID_REQUEST for a duplicate task."""
        return TaskOffsets(
            self.current if request.task_offsets is None else _by_task(request.task_offsets),
            self.end if request.task_end_offsets is None else _by_task(request.task_end_offsets),
        )


def _by_task(entries: list[TaskOffset]) -> Offsets:
    offsets: dict[str, dict[int, int]] = {}
    for entry in entries:
        partitions = offsets.setdefault(entry.subtopology_id, {})
        if entry.partition in partitions:
            invalid(
                f"Task offsets contain a duplicate entry for subtopology {entry.subtopology_id} and partition "
                f"{entry.partition}."
            )
        partitions[entry.partition] = entry.offset
    return offsets
