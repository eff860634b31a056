"""Moves a member one step towards its target assignment (streams.CurrentAssignmentBuilder, KIP-1071).

The member first revokes tasks, and stays in its epoch until it acknowledges that. Then it moves to the target epoch and
receives the tasks that other processes have released. A process holds a task in only one role (active, standby,
warm-up). A task that only changes its role within a member stays there, because the member already has its state.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from pykbroker.broker.coordinator.group.streams.group import StreamsGroup, Task
from pykbroker.broker.coordinator.group.streams.member import MemberState, StreamsMember
from pykbroker.broker.coordinator.group.streams.tasks import NOTHING_HELD, ActiveTasks, HeldTasks, Tasks, TaskSet
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

IsTaken = Callable[[Task], bool]


class Step(NamedTuple):
    """The input of one reconciliation step. `reported` holds the tasks in the heartbeat, or None if omitted."""

    target_epoch: int
    target: Tasks
    reported: Tasks | None


class _Difference:
    """Compares a member's held and target tasks of one role (active, standby or warm-up).

    The member keeps the tasks in `kept`, revokes those in `surplus` and receives those in `free`. `waits` is true if
    other members must still release tasks.
    """

    __slots__ = ("free", "held", "kept", "surplus", "waits")

    def __init__(self, held: set[Task], target: set[Task], is_taken: IsTaken) -> None:
        missing = target - held
        self.held = held
        self.kept = held & target
        self.surplus = held - target
        self.free = {task for task in missing if not is_taken(task)}
        self.waits = len(self.free) < len(missing)

    def grant(self, tasks: set[Task]) -> None:
        """Gives the member `tasks` immediately, because it already holds them in another role."""
        self.free -= tasks
        self.kept |= tasks


def reconcile(member: StreamsMember, step: Step, group: StreamsGroup) -> StreamsMember:
    """Returns the member after one step, unchanged if it cannot advance. Raises KafkaError FENCED_MEMBER_EPOCH."""
    reported = step.reported
    if member.state == MemberState.STABLE:
        return member if member.epoch == step.target_epoch else _with_next_assignment(member, member.epoch, step, group)
    if member.state == MemberState.UNREVOKED_TASKS:
        if _is_unrevoked(member.revoking, reported):
            return member
        return _with_next_assignment(member, member.epoch + 1, step, group)
    if member.state == MemberState.UNRELEASED_TASKS:
        return _with_next_assignment(member, member.epoch, step, group)
    if reported is None or not reported.is_empty:
        raise KafkaError(
            ErrorCode.FENCED_MEMBER_EPOCH,
            "The streams group member is in a unknown state. The member must abandon all its tasks and rejoin.",
        )
    return _with_next_assignment(member, step.target_epoch, step, group)


def _is_unrevoked(revoking: HeldTasks, reported: Tasks | None) -> bool:
    return reported is None or reported.has_any_of(revoking)


def _with_next_assignment(member: StreamsMember, epoch: int, step: Step, group: StreamsGroup) -> StreamsMember:
    """Returns the member with its next assignment. It stays in `epoch` if it must revoke tasks first."""
    held, target = member.held, step.target
    since = {(key, partition): epoch for key, entries in held.active.items() for partition, epoch in entries.items()}
    has_active, has_standby, has_warmup = set(since), _tasks(held.standby), _tasks(held.warmup)
    to_be_active = _tasks(target.active)
    taken = _Taken(group, member.process_id, has_active, has_standby, has_warmup)
    active = _Difference(has_active, to_be_active, taken.for_active)
    standby = _Difference(has_standby, _tasks(target.standby), taken.for_standby)
    warmup = _Difference(has_warmup, _tasks(target.warmup), taken.for_warmup)

    standby.grant(standby.free & has_active)
    for old, new in ((standby, warmup), (warmup, standby)):
        converted = new.free & old.held
        new.grant(converted)
        old.surplus -= converted
    standby.surplus -= to_be_active
    warmup.surplus -= to_be_active

    revoking = _held({task: since[task] for task in active.surplus}, standby.surplus, warmup.surplus)
    must_revoke = not revoking.is_empty and _is_unrevoked(revoking, step.reported)
    # A standby or warm-up task keeps its role until it can be promoted to active.
    staying = to_be_active if must_revoke else to_be_active - active.free
    standby.kept |= has_standby & staying
    warmup.kept |= has_warmup & staying
    kept = {task: since[task] for task in active.kept}
    if must_revoke:
        moved = member.moved_to(epoch)
        state = MemberState.UNREVOKED_TASKS
        return moved._replace(state=state, held=_held(kept, standby.kept, warmup.kept), revoking=revoking)
    waits = active.waits or standby.waits or warmup.waits
    kept |= dict.fromkeys(active.free, step.target_epoch)
    return member.moved_to(step.target_epoch)._replace(
        state=MemberState.UNRELEASED_TASKS if waits else MemberState.STABLE,
        held=_held(kept, standby.kept | standby.free, warmup.kept | warmup.free),
        revoking=NOTHING_HELD,
    )


class _Taken:
    """Checks whether a task in the member's target is blocked because it is still held elsewhere.

    A task that the member itself holds in another role is not blocked. The exception is that the member cannot warm up
    a task that it holds as active.
    """

    __slots__ = ("_active", "_group", "_process", "_standby", "_warmup")

    def __init__(
        self, group: StreamsGroup, process_id: str, active: set[Task], standby: set[Task], warmup: set[Task]
    ) -> None:
        """`active`, `standby` and `warmup` are the tasks that the member holds."""
        self._group = group
        self._process = process_id
        self._active = active
        self._standby = standby
        self._warmup = warmup

    def for_active(self, task: Task) -> bool:
        return task in self._group.active_processes or self._has_standby(task) or self._has_warmup(task)

    def for_standby(self, task: Task) -> bool:
        group, process = self._group, self._process
        runs_here = group.active_processes.get(task) == process and task not in self._active
        return runs_here or group.has_standby(task, process) or self._has_warmup(task)

    def for_warmup(self, task: Task) -> bool:
        group, process = self._group, self._process
        runs_here = group.active_processes.get(task) == process
        return runs_here or self._has_standby(task) or group.has_warmup(task, process)

    def _has_standby(self, task: Task) -> bool:
        """Returns whether another member of the same process holds `task` as a standby."""
        return task not in self._standby and self._group.has_standby(task, self._process)

    def _has_warmup(self, task: Task) -> bool:
        return task not in self._warmup and self._group.has_warmup(task, self._process)


def _tasks(entries: TaskSet) -> set[Task]:
    return {(key, partition) for key, partitions in entries.items() for partition in partitions}


def _held(active: dict[Task, int], standby: Iterable[Task], warmup: Iterable[Task]) -> HeldTasks:
    return HeldTasks(_by_subtopology(active), _as_sets(standby), _as_sets(warmup))


def _by_subtopology(tasks: dict[Task, int]) -> ActiveTasks:
    entries: dict[str, dict[int, int]] = {}
    for (key, partition), epoch in tasks.items():
        entries.setdefault(key, {})[partition] = epoch
    return entries


def _as_sets(tasks: Iterable[Task]) -> TaskSet:
    return {key: frozenset(entries) for key, entries in _by_subtopology(dict.fromkeys(tasks, 0)).items()}
