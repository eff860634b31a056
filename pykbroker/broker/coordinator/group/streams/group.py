"""The state of a streams group: members, topology, target assignment and epochs (StreamsGroup, KIP-1071).

Only replay changes it (`replay.py`), from the records that `heartbeat.py` builds.
"""

from collections.abc import Iterable, Mapping
from typing import Final, Literal, NamedTuple

from pykbroker.broker.coordinator.group.group_types import NOT_READY, STREAMS
from pykbroker.broker.coordinator.group.streams.configured_topology import ConfiguredTopology
from pykbroker.broker.coordinator.group.streams.member import StreamsMember
from pykbroker.broker.coordinator.group.streams.task_offsets import TaskOffsets
from pykbroker.broker.coordinator.group.streams.tasks import HeldTasks, Tasks
from pykbroker.broker.coordinator.group.streams.topology import Topology
from pykbroker.broker.coordinator.timeline import Timeline, TimelineDict
from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

EMPTY: Final = "Empty"
ASSIGNING: Final = "Assigning"
RECONCILING: Final = "Reconciling"
STABLE: Final = "Stable"

Task = tuple[str, int]
_NO_MEMBERS: Final[frozenset[str]] = frozenset()


class StreamsEpochs(NamedTuple):
    """The epochs of a streams group.

    `assigned_at` is in wall-clock milliseconds. `validated` is the epoch of the topology whose topics are ready, or -1.
    `configs` holds the configs of the last target assignment. `description` is the topology epoch whose description a
    Kafka plugin stored, and `failed_description` the one that it rejected, or -1. This broker does not use these last
    two fields.
    """

    group: int = 1
    metadata_hash: int = 0
    validated: int = -1
    configs: tuple[tuple[str, str], ...] = ()
    assignment: int = 1
    assigned_at: int = 0
    description: int = -1
    failed_description: int = -1


class Configured(NamedTuple):
    """A cached configured topology (`result`), with the topics image and topology that it was computed from."""

    topics: TopicsImage
    topology: Topology
    metadata_hash: int
    result: ConfiguredTopology


class StreamsGroup:
    """A streams group. Reads and indexes include uncommitted changes, except through `committed_*`.

    `configured`, `shutdown_requested_by`, `endpoints_epoch` and `task_offsets` (by member id) are kept only in memory,
    as in Kafka. `static_members` maps instance ids to member ids.
    """

    __slots__ = (
        "_state",
        "active_processes",
        "configured",
        "endpoints_epoch",
        "group_id",
        "members",
        "shutdown_requested_by",
        "standby_processes",
        "static_members",
        "targets",
        "task_offsets",
        "warmup_processes",
    )
    group_type: Literal["streams"] = STREAMS
    protocol_type = STREAMS

    def __init__(self, group_id: str, timeline: Timeline) -> None:
        self.group_id = group_id
        self.members: TimelineDict[str, StreamsMember] = TimelineDict(timeline)
        self.targets: TimelineDict[str, Tasks] = TimelineDict(timeline)
        self._state: TimelineDict[str, tuple[StreamsEpochs, Topology | None]] = TimelineDict(timeline)
        self.active_processes: dict[Task, str] = {}
        self.standby_processes: dict[Task, frozenset[str]] = {}
        self.warmup_processes: dict[Task, frozenset[str]] = {}
        self.static_members: dict[str, str] = {}
        self.task_offsets: dict[str, TaskOffsets] = {}
        self.configured: Configured | None = None
        self.shutdown_requested_by: str | None = None
        self.endpoints_epoch = 0

    # -- queries

    @property
    def epochs(self) -> StreamsEpochs:
        return self._both(committed=False)[0]

    @epochs.setter
    def epochs(self, epochs: StreamsEpochs) -> None:
        self._state[""] = epochs, self.topology

    @property
    def topology(self) -> Topology | None:
        return self._both(committed=False)[1]

    @topology.setter
    def topology(self, topology: Topology | None) -> None:
        self._state[""] = self.epochs, topology

    @property
    def committed_epochs(self) -> StreamsEpochs:
        return self._both(committed=True)[0]

    @property
    def committed_topology(self) -> Topology | None:
        return self._both(committed=True)[1]

    def _both(self, *, committed: bool) -> tuple[StreamsEpochs, Topology | None]:
        return (self._state.committed_get("") if committed else self._state.get("")) or (StreamsEpochs(), None)

    def committed_members(self) -> list[StreamsMember]:
        return [member for _, member in self.members.committed_items()]

    @property
    def state(self) -> str:
        return _state(self.epochs, self.topology, [member for _, member in self.members.items()])

    @property
    def committed_state(self) -> str:
        return _state(self.committed_epochs, self.committed_topology, self.committed_members())

    @property
    def is_empty(self) -> bool:
        return not len(self.members)

    def is_subscribed_to(self, topic: str) -> bool:
        topology = self.topology
        return not self.is_empty and topology is not None and topology.reader_of(topic) is not None

    def member(self, member_id: str) -> StreamsMember:
        """Returns the member. Raises KafkaError UNKNOWN_MEMBER_ID."""
        member = self.members.get(member_id)
        if member is None:
            raise KafkaError(
                ErrorCode.UNKNOWN_MEMBER_ID, f"Member {member_id} is not a member of group {self.group_id}."
            )
        return member

    def static_member(self, instance_id: str | None) -> StreamsMember | None:
        member_id = self.static_members.get(instance_id) if instance_id is not None else None
        return self.members.get(member_id) if member_id is not None else None

    def replaced_by(self, member: StreamsMember) -> str | None:
        """Returns the id of the static member that `member` replaces, or None."""
        member_id = self.static_members.get(member.instance_id) if member.instance_id is not None else None
        return None if member_id == member.member_id else member_id

    def target(self, member: StreamsMember) -> Tasks | None:
        """Returns the member's target assignment, or that of the static member it replaces."""
        return self.targets.get(self.replaced_by(member) or member.member_id)

    def with_member(self, updated: StreamsMember | None) -> dict[str, StreamsMember]:
        """Returns all members, with `updated` in place of its old version.

        `updated` also replaces a static member with the same instance id.
        """
        entries = dict(self.members.items())
        if updated is not None:
            entries[updated.member_id] = updated
            entries.pop(self.replaced_by(updated) or "", None)
        return entries

    def configured_topology(self) -> ConfiguredTopology | None:
        return None if self.configured is None else self.configured.result

    # -- which process has a task

    def has_standby(self, task: Task, process_id: str) -> bool:
        return process_id in self.standby_processes.get(task, _NO_MEMBERS)

    def has_warmup(self, task: Task, process_id: str) -> bool:
        return process_id in self.warmup_processes.get(task, _NO_MEMBERS)

    # -- replay

    def put_member(self, member: StreamsMember) -> None:
        old = self.members.get(member.member_id)
        self.members[member.member_id] = member
        if old is not None:
            self._forget(old)
        if member.instance_id is not None:
            self.static_members[member.instance_id] = member.member_id
        for tasks in (member.held, member.revoking):
            self._remember(tasks, member.process_id)

    def remove_member(self, member_id: str) -> None:
        member = self.members.pop(member_id)
        self.task_offsets.pop(member_id, None)
        if member is not None:
            self._forget(member)
        if self.is_empty:
            self.shutdown_requested_by = None

    def _remember(self, tasks: HeldTasks, process_id: str) -> None:
        for task in _pairs(tasks.active):
            self.active_processes[task] = process_id
        for index, entries in ((self.standby_processes, tasks.standby), (self.warmup_processes, tasks.warmup)):
            for task in _pairs(entries):
                index[task] = index.get(task, _NO_MEMBERS) | {process_id}

    def _forget(self, member: StreamsMember) -> None:
        """Removes the member from the lookup tables, except for entries that another member or process now has."""
        if self.static_members.get(member.instance_id or "") == member.member_id:
            del self.static_members[member.instance_id or ""]
        for tasks in (member.held, member.revoking):
            for task in _pairs(tasks.active):
                if self.active_processes.get(task) == member.process_id:
                    del self.active_processes[task]
            for index, entries in ((self.standby_processes, tasks.standby), (self.warmup_processes, tasks.warmup)):
                for task in _pairs(entries):
                    _discard(index, task, member.process_id)

    def __repr__(self) -> str:
        return f"<StreamsGroup {self.group_id} {self.state} {self.epochs}, {len(self.members)} members>"


def _state(epochs: StreamsEpochs, topology: Topology | None, members: list[StreamsMember]) -> str:
    if not members:
        return EMPTY
    if topology is None or topology.epoch != epochs.validated:
        return NOT_READY
    if epochs.group > epochs.assignment:
        return ASSIGNING
    if all(member.is_reconciled_to(epochs.assignment) for member in members):
        return STABLE
    return RECONCILING


def _pairs(tasks: Mapping[str, Iterable[int]]) -> list[Task]:
    return [(key, partition) for key, entries in tasks.items() for partition in entries]


def _discard(index: dict[Task, frozenset[str]], task: Task, process_id: str) -> None:
    left = index.get(task, _NO_MEMBERS) - {process_id}
    if left:
        index[task] = left
    else:
        index.pop(task, None)
