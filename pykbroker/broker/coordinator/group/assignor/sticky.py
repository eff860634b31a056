"""The sticky assignor of streams groups (StickyTaskAssignor).

Balances tasks, preferring members that already have the task or its state. Follows Kafka's order of steps, so that the
results are identical.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash
from pykbroker.broker.coordinator.group.assignor.java_queue import JavaQueue
from pykbroker.broker.coordinator.group.assignor.process import ProcessState, TaskId
from pykbroker.broker.coordinator.group.streams.configured_topology import ConfiguredSubtopology
from pykbroker.broker.coordinator.group.streams.task_offsets import NO_OFFSETS, Offsets
from pykbroker.broker.coordinator.group.streams.tasks import Tasks, TaskSet
from pykbroker.isolation.kit import get_logger

logger = get_logger(__name__)


class StreamsSpecMember(NamedTuple):
    """The assignor's input for one member: its tasks, and the state offsets of its current and former tasks."""

    process_id: str
    held: Tasks
    offsets: Offsets = NO_OFFSETS


class _Member(NamedTuple):
    process: ProcessState
    member_id: str

    @property
    def tasks(self) -> int:
        return self.process.counts[self.member_id]


def assign_sticky(
    members: Mapping[str, StreamsSpecMember], subtopologies: Mapping[str, ConfiguredSubtopology], standby_replicas: int
) -> dict[str, Tasks]:
    """Returns the target tasks of each member. `subtopologies` must be sorted by id."""
    ordered = java_order(members, string_hash, grown_table(len(members)))
    assignment = _Assignment({name: members[name] for name in ordered}, subtopologies, standby_replicas)
    assignment.assign_active()
    if standby_replicas > 0:
        assignment.assign_standby()
    return assignment.result()


class _Quota:
    """Computes a member's quota, which is the number of tasks that it may keep in a balanced assignment."""

    def __init__(self, tasks: int, members: int) -> None:
        self._tasks = tasks
        self._members = members
        self.per_member = 0
        self._divide()

    def used(self, count: int) -> None:
        """Notes that a member now has `count` tasks.

        If that fills its quota, recomputes the quota of the other members.
        """
        if count == self.per_member:
            self._members -= 1
            self._tasks -= count
            self._divide()

    def _divide(self) -> None:
        # Uses Java's integer division (truncation towards zero), plus one if there is a positive remainder.
        if self._members == 0:
            self.per_member = 0
            return
        quotient = int(self._tasks / self._members)
        self.per_member = quotient + (self._tasks - quotient * self._members > 0)


class _Assignment:
    def __init__(
        self,
        members: Mapping[str, StreamsSpecMember],
        subtopologies: Mapping[str, ConfiguredSubtopology],
        standby_replicas: int,
    ) -> None:
        self._replicas = standby_replicas
        self._active = [TaskId(key, index) for key, entry in subtopologies.items() for index in range(entry.tasks)]
        self._stateful = [task for task in self._active if subtopologies[task.subtopology_id].changelogs]
        self._active_quota = _Quota(len(self._active), len(members))
        self._total_quota = _Quota(len(self._active) + len(self._stateful) * standby_replicas, len(members))
        self._processes: dict[str, ProcessState] = {}
        processes_before = 0
        self._had_active: dict[TaskId, _Member] = {}
        with_state: dict[TaskId, list[tuple[tuple[bool, int], _Member]]] = {}
        for member_id, entry in members.items():
            processes_before = len(self._processes)
            process = self._processes.setdefault(entry.process_id, ProcessState(entry.process_id))
            process.add_member(member_id)
            member = _Member(process, member_id)
            self._had_active.update((task, member) for task in _ids(entry.held.active))
            for task, rank in _standby_ranks(entry).items():
                with_state.setdefault(task, []).append((rank, member))
        self._had_standby = {task: _by_rank(candidates) for task, candidates in with_state.items()}
        # Order the processes as Kafka's HashMap does. Java's HashMap.computeIfAbsent inserts at the head of a bucket,
        # and resizes the table only on the next insertion.
        table = grown_table(processes_before, _table_for(len(members)))
        latest_first = list(reversed(self._processes))
        self._ordered = [self._processes[key] for key in java_order(latest_first, string_hash, table)]

    # -- active tasks

    def assign_active(self) -> None:
        """Assigns each active task, preferably to its previous owner.

        The second choice is a member that has the task's state, and the third is the least loaded member.
        """
        tasks = sorted(self._active, key=_by_partition)
        tasks = [task for task in tasks if not self._keep_active(task, self._had_active.get(task))]
        tasks = [task for task in tasks if not self._keep_active(task, _least_loaded(self._had_standby.get(task)))]
        queue = self._by_load()
        for task in sorted(tasks):
            process = queue.poll()
            if process is None:
                raise RuntimeError(f"no process is available for task {task}")
            self._added_active(process.add_to_least_loaded(task, active=True))
            queue.add(process)

    def _keep_active(self, task: TaskId, member: _Member | None) -> bool:
        if member is None or member.tasks >= self._active_quota.per_member:
            return False
        self._added_active(member.process.add(member.member_id, task, active=True))
        return True

    def _added_active(self, count: int) -> None:
        self._active_quota.used(count)
        self._total_quota.used(count)

    # -- standby tasks

    def assign_standby(self) -> None:
        left = []
        for task in sorted(self._stateful, key=_by_partition, reverse=True):
            kept = 0
            while kept < self._replicas and self._keep_standby(task):
                kept += 1
            if kept < self._replicas:
                left.append((task, self._replicas - kept))
        queue = self._by_load()
        for task, replicas in sorted(left, reverse=True):
            for number in range(replicas):
                if not self._to_least_loaded(queue, task):
                    logger.warning(
                        "No process has room for %d of %d standby replicas of task %s_%d",
                        self._replicas - number,
                        self._replicas,
                        task.subtopology_id,
                        task.partition,
                    )
                    break

    def _keep_standby(self, task: TaskId) -> bool:
        """Tries to assign a standby to the task's previous owner, or else to a member that has the task's state.

        Returns whether the standby was assigned.
        """
        member = self._had_active.get(task)
        if member is None or member.process.has(task) or not self._has_room(member):
            member = _least_loaded(self._had_standby.get(task), without=task)
            if member is None or not self._has_room(member):
                return False
        self._total_quota.used(member.process.add(member.member_id, task, active=False))
        return True

    def _has_room(self, member: _Member) -> bool:
        return member.tasks < self._total_quota.per_member

    def _to_least_loaded(self, queue: JavaQueue[ProcessState], task: TaskId) -> bool:
        process = queue.poll()
        if process is None:
            return False
        is_assigned = False
        if not process.has(task):
            self._total_quota.used(process.add_to_least_loaded(task, active=False))
            is_assigned = True
        elif len(queue):
            is_assigned = self._to_least_loaded(queue, task)
        queue.add(process)
        return is_assigned

    # -- load order and result

    def _by_load(self) -> JavaQueue[ProcessState]:
        return JavaQueue(lambda process: process.load, self._ordered)

    def result(self) -> dict[str, Tasks]:
        return {
            member_id: Tasks(_by_subtopology(process.active[member_id]), _by_subtopology(process.standby[member_id]))
            for process in self._processes.values()
            for member_id in process.counts
        }


def _standby_ranks(member: StreamsSpecMember) -> dict[TaskId, tuple[bool, int]]:
    """Returns the member's rank for each task whose state it has. The lowest rank is preferred.

    A member that holds the task as a standby ranks first. Among equals, a higher state offset ranks first.
    """
    ranks = {}
    for task in _ids(member.held.standby):
        ranks[task] = False, -member.offsets.get(task.subtopology_id, {}).get(task.partition, 0)
    for key, entries in member.offsets.items():
        for partition, offset in entries.items():
            ranks.setdefault(TaskId(key, partition), (True, -offset))
    return ranks


def _by_rank(candidates: list[tuple[tuple[bool, int], _Member]]) -> list[_Member]:
    return [member for _, member in sorted(candidates, key=lambda entry: entry[0])]


def _least_loaded(members: list[_Member] | None, without: TaskId | None = None) -> _Member | None:
    """Returns the least loaded member, skipping processes that already have the task `without`.

    A later member in the list is preferred only if both its process load and its own task count are lower.
    """
    least = None
    for member in members or ():
        if without is not None and member.process.has(without):
            continue
        if least is None or (member.process.load < least.process.load and member.tasks < least.tasks):
            least = member
    return least


def _ids(tasks: TaskSet) -> Iterable[TaskId]:
    return (TaskId(key, partition) for key, entries in tasks.items() for partition in entries)


def _by_partition(task: TaskId) -> tuple[int, str]:
    return task.partition, task.subtopology_id


def _by_subtopology(tasks: Iterable[TaskId]) -> dict[str, frozenset[int]]:
    entries: dict[str, set[int]] = {}
    for task in tasks:
        entries.setdefault(task.subtopology_id, set()).add(task.partition)
    return {key: frozenset(entries[key]) for key in sorted(entries)}


def _table_for(expected: int) -> int:
    """Returns the bucket count of a HashMap with the initial capacity `expected` (HashMap.tableSizeFor)."""
    return 1 << max(expected - 1, 0).bit_length()
