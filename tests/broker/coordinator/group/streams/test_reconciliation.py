"""Compares reconciliation with CurrentAssignmentBuilder of Apache Kafka 4.4.0, for 1500 members in random states.

`record_assignments` recorded the expected results with Kafka's own class.
"""

import gzip
import json
from pathlib import Path
from typing import Any

from pykbroker.broker.coordinator.group.streams.group import StreamsGroup, Task
from pykbroker.broker.coordinator.group.streams.member import MemberState, StreamsMember
from pykbroker.broker.coordinator.group.streams.reconciliation import Step, reconcile
from pykbroker.broker.coordinator.group.streams.tasks import HeldTasks, Tasks, TaskSet
from pykbroker.broker.coordinator.timeline import Timeline
from pykbroker.errors import KafkaError

STEPS = json.loads(gzip.decompress(Path(__file__).with_name("steps.json.gz").read_bytes()))


def sets(tasks: dict[str, list[int]]) -> TaskSet:
    return {key: frozenset(rows) for key, rows in tasks.items()}


def held(rows: list[Any]) -> HeldTasks:
    active = {key: {int(partition): epoch for partition, epoch in tasks.items()} for key, tasks in rows[0].items()}
    return HeldTasks(active, sets(rows[1]), sets(rows[2]))


def member(row: dict[str, Any]) -> StreamsMember:
    return StreamsMember(
        "m",
        epoch=row["epoch"],
        previous_epoch=row["previous"],
        state=MemberState(row["state"]),
        process_id="p",
        held=held(row["held"]),
        revoking=held(row["revoking"]),
    )


def task(name: str) -> Task:
    key, _, partition = name.partition("-")
    return key, int(partition)


def ours(row: dict[str, Any]) -> StreamsMember | None:
    group = StreamsGroup("g", Timeline())
    group.active_processes = {task(name): process for name, process in row["active"].items()}
    group.standby_processes = {task(name): frozenset(processes) for name, processes in row["standby"].items()}
    group.warmup_processes = {task(name): frozenset(processes) for name, processes in row["warmup"].items()}
    target, reported = (None if rows is None else Tasks(*map(sets, rows)) for rows in (row["target"], row["reported"]))
    try:
        return reconcile(member(row["member"]), Step(row["epoch"], target or Tasks(), reported), group)
    except KafkaError:
        return None


def test_reconciliation_steps_match_kafka() -> None:
    assert len(STEPS) == 1500
    for row in STEPS:
        assert ours(row) == (row["answer"] and member(row["answer"])), row
