"""Sets of active, standby and warm-up tasks, by subtopology (TasksTuple, TasksTupleWithEpochs).

A task is a partition of a subtopology. Active tasks also store the epoch in which they were assigned.
"""

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Final, NamedTuple, Protocol

from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash

# subtopology → partitions
TaskSet = Mapping[str, frozenset[int]]
# subtopology → partition → epoch in which the member got it
ActiveTasks = Mapping[str, Mapping[int, int]]
NO_TASKS: Final[TaskSet] = MappingProxyType({})
NO_ACTIVE_TASKS: Final[ActiveTasks] = MappingProxyType({})


class TaskEntry(Protocol):
    """The tasks of one subtopology in a request or record."""

    @property
    def subtopology_id(self) -> str: ...
    @property
    def partitions(self) -> list[int]: ...


class Tasks(NamedTuple):
    """The tasks in a member's target assignment, or those that it reports."""

    active: TaskSet = NO_TASKS
    standby: TaskSet = NO_TASKS
    warmup: TaskSet = NO_TASKS

    @property
    def is_empty(self) -> bool:
        return not (self.active or self.standby or self.warmup)

    def has_any_of(self, held: HeldTasks) -> bool:
        return (
            any(not entries.isdisjoint(held.active.get(key, {})) for key, entries in self.active.items())
            or any(not entries.isdisjoint(held.standby.get(key, ())) for key, entries in self.standby.items())
            or any(not entries.isdisjoint(held.warmup.get(key, ())) for key, entries in self.warmup.items())
        )


class HeldTasks(NamedTuple):
    """The tasks that a member holds or must revoke, with the assignment epochs of the active ones."""

    active: ActiveTasks = NO_ACTIVE_TASKS
    standby: TaskSet = NO_TASKS
    warmup: TaskSet = NO_TASKS

    @property
    def is_empty(self) -> bool:
        return not (self.active or self.standby or self.warmup)

    def without_epochs(self) -> Tasks:
        return Tasks({key: frozenset(entries) for key, entries in self.active.items()}, self.standby, self.warmup)


NOTHING_HELD: Final = HeldTasks()


def task_set(entries: Iterable[TaskEntry]) -> dict[str, frozenset[int]]:
    return {entry.subtopology_id: frozenset(entry.partitions) for entry in entries}


def in_heartbeat_order(subtopologies: Iterable[str]) -> list[str]:
    """Returns the subtopology ids in Java's HashMap order, as in Kafka's responses."""
    keys = list(subtopologies)
    return java_order(keys, string_hash, grown_table(len(keys)))
