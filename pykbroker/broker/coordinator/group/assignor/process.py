"""Tracks the members and load of one Kafka Streams process during task assignment (ProcessState)."""

from typing import NamedTuple

from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash
from pykbroker.broker.coordinator.group.assignor.java_queue import JavaQueue


class TaskId(NamedTuple):
    subtopology_id: str
    partition: int


class ProcessState:
    """The tasks of one process. `counts` maps each member to its task count. `load` is the average per member."""

    __slots__ = ("_by_load", "_tasks", "active", "counts", "process_id", "standby")

    def __init__(self, process_id: str) -> None:
        self.process_id = process_id
        self.counts: dict[str, int] = {}
        self.active: dict[str, set[TaskId]] = {}
        self.standby: dict[str, set[TaskId]] = {}
        self._tasks: set[TaskId] = set()
        self._by_load: JavaQueue[tuple[int, str]] | None = None

    @property
    def load(self) -> float:
        return sum(self.counts.values()) / len(self.counts)

    def has(self, task: TaskId) -> bool:
        return task in self._tasks

    def add_member(self, member_id: str) -> None:
        self.counts[member_id] = 0
        self.active[member_id] = set()
        self.standby[member_id] = set()

    def add(self, member_id: str, task: TaskId, *, active: bool) -> int:
        """Assigns `task` to the member, and returns the member's new task count."""
        self._by_load = None
        return self._add(member_id, task, active)

    def add_to_least_loaded(self, task: TaskId, *, active: bool) -> int:
        """Assigns `task` to the least loaded member, and returns that member's new task count."""
        queue = self._by_load
        if queue is None:
            members = java_order(self.counts, string_hash, grown_table(len(self.counts)))
            queue = JavaQueue(lambda entry: entry[0], ((self.counts[member_id], member_id) for member_id in members))
            self._by_load = queue
        least = queue.poll()
        if least is None:
            raise RuntimeError(f"process {self.process_id} has no member")
        count = self._add(least[1], task, active)
        queue.add((count, least[1]))
        return count

    def _add(self, member_id: str, task: TaskId, active: bool) -> int:
        self._tasks.add(task)
        (self.active if active else self.standby)[member_id].add(task)
        self.counts[member_id] += 1
        return self.counts[member_id]
