"""Compares the streams assignor with StickyTaskAssignor of Apache Kafka 4.4.0, and checks its invariants.

`streams.record_assignments` recorded the assignments of 360 random groups with Kafka's own class. In them, members of
several processes join and leave, with and without previous tasks, local state and standby replicas.
"""

import gzip
import json
from pathlib import Path
from random import Random
from typing import Any

import pytest

from pykbroker.broker.coordinator.group.assignor.sticky import StreamsSpecMember, assign_sticky
from pykbroker.broker.coordinator.group.streams.configured_topology import (
    ConfiguredInternalTopic,
    ConfiguredSubtopology,
)
from pykbroker.broker.coordinator.group.streams.tasks import Tasks, TaskSet

ANSWERS = json.loads(gzip.decompress(Path(__file__).with_name("sticky_assignments.json.gz").read_bytes()))
CHANGELOG = ConfiguredInternalTopic("changelog", 1, 0, ())


def subtopology(tasks: int, *, stateful: bool) -> ConfiguredSubtopology:
    changelogs = {"changelog": CHANGELOG} if stateful else {}
    return ConfiguredSubtopology(tasks, frozenset({"t"}), {}, frozenset(), changelogs)


def sets(tasks: dict[str, list[int]]) -> TaskSet:
    return {key: frozenset(rows) for key, rows in tasks.items()}


def numbers(rows: dict[str, dict[str, int]]) -> dict[str, dict[int, int]]:
    return {key: {int(partition): number for partition, number in row.items()} for key, row in rows.items()}


def lists(tasks: TaskSet) -> dict[str, list[int]]:
    return {key: sorted(rows) for key, rows in tasks.items()}


def ours(row: dict[str, Any]) -> dict[str, list[dict[str, list[int]]]]:
    subtopologies = {key: subtopology(tasks, stateful=state) for key, (tasks, state) in sorted(row["tasks"].items())}
    members = {
        name: StreamsSpecMember(process, Tasks(sets(active), sets(standby)), numbers(offsets))
        for name, process, active, standby, offsets in row["members"]
    }
    answer = assign_sticky(members, subtopologies, row["replicas"])
    return {name: [lists(tasks.active), lists(tasks.standby)] for name, tasks in answer.items()}


@pytest.mark.slow
def test_assignments_match_kafka() -> None:
    assert len(ANSWERS) == 360
    for row in ANSWERS:
        assert ours(row) == row["answer"], row


def test_assignment_is_complete_balanced_and_sticky() -> None:
    for seed in range(40):
        random = Random(seed)
        subtopologies = {str(n): subtopology(random.randint(1, 5), stateful=True) for n in range(random.randint(1, 3))}
        members = {f"m{n}": StreamsSpecMember(f"p{n}", Tasks()) for n in range(random.randint(1, 6))}
        answer = assign_sticky(members, subtopologies, 1)
        active = [(key, p) for tasks in answer.values() for key, rows in tasks.active.items() for p in rows]
        assert sorted(active) == sorted((key, p) for key, row in subtopologies.items() for p in range(row.tasks))
        loads = [sum(map(len, tasks.active.values())) for tasks in answer.values()]
        assert max(loads) - min(loads) <= 1
        for tasks in answer.values():
            assert all(rows.isdisjoint(tasks.standby.get(key, ())) for key, rows in tasks.active.items())
        again = {name: StreamsSpecMember(f"p{name[1:]}", tasks) for name, tasks in answer.items()}
        kept = assign_sticky(again, subtopologies, 1)
        assert {name: tasks.active for name, tasks in kept.items()} == {
            name: row.active for name, row in answer.items()
        }


@pytest.mark.slow
def test_each_task_gets_one_owner_and_one_standby_despite_invalid_claims() -> None:
    """A task may be claimed by several members, as both active and standby, or may no longer exist."""
    for seed in range(200):
        random = Random(seed)
        subtopologies = {str(n): subtopology(random.randint(1, 5), stateful=True) for n in range(random.randint(1, 3))}

        def some(random: Random = random) -> TaskSet:
            return {str(n): frozenset(random.sample(range(7), random.randint(0, 4))) for n in range(4)}

        members = {f"m{n}": StreamsSpecMember(f"p{n}", Tasks(some(), some())) for n in range(random.randint(2, 6))}
        answer = assign_sticky(members, subtopologies, 1)
        every = sorted((key, p) for key, row in subtopologies.items() for p in range(row.tasks))
        for tasks in (
            [(key, p) for row in answer.values() for key, rows in row.active.items() for p in rows],
            [(key, p) for row in answer.values() for key, rows in row.standby.items() for p in rows],
        ):
            assert sorted(tasks) == every
        for row in answer.values():
            assert all(rows.isdisjoint(row.standby.get(key, ())) for key, rows in row.active.items())
