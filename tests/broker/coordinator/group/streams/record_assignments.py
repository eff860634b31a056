"""Records target assignments and reconciliation steps of streams groups from Kafka's own classes.

Usage: python -m tests.broker.coordinator.group.streams.record_assignments
"""

import gzip
import json
import subprocess
import sys
from pathlib import Path
from random import Random
from typing import Any

from tools.oracle.jars import java

HERE = Path(__file__).parent
ASSIGNMENTS = HERE.parent / "assignor" / "sticky_assignments.json.gz"
STEPS = HERE / "steps.json.gz"
GROUPS, ROUNDS = 60, 6
PROCESSES = ("p", "q", "r")
KEYS = ("0", "1")


class Kafka:
    """A JVM that runs Answers.java, which calls Kafka's classes."""

    def __init__(self) -> None:
        command = java(str(HERE / "Answers.java"))
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ask(self, question: dict[str, Any]) -> Any:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        print(json.dumps(question), file=self._process.stdin, flush=True)
        return json.loads(self._process.stdout.readline())

    def close(self) -> None:
        self._process.communicate()


# -- target assignments of groups whose members join and leave


def assignments(kafka: Kafka, random: Random) -> list[dict[str, Any]]:
    tasks = {str(key): [random.randint(1, 6), random.random() < 0.7] for key in range(random.choice([1, 2, 3, 5, 13]))}
    processes = [f"process-{random.randint(0, 99)}" for _ in range(random.randint(1, 5))]
    members: list[list[Any]] = []
    rows = []
    for number in range(ROUNDS):
        random.shuffle(members)
        del members[: random.randint(0, len(members) // 2)]
        for _ in range(random.randint(not members, 3)):
            name = random.choice([f"member-{number}-{len(members)}", f"{random.getrandbits(128):032x}"])
            members.append([name, random.choice(processes), {}, {}, {}])
        for member in members:
            member[4] = offsets(random, tasks) if random.random() < 0.5 else {}
        row = {"replicas": random.choice([0, 0, 1, 1, 2]), "tasks": tasks, "members": members}
        answer = kafka.ask(row)
        rows.append(json.loads(json.dumps(row | {"answer": answer})))
        for member in members:
            if random.random() < 0.8:  # the other members have not received the new assignment yet
                member[2], member[3] = answer[member[0]]
    return rows


def offsets(random: Random, tasks: dict[str, list[Any]]) -> dict[str, dict[str, int]]:
    some = random.sample(sorted(tasks), random.randint(0, len(tasks)))
    return {
        key: {str(partition): random.randint(0, 3) for partition in range(tasks[key][0]) if random.random() < 0.5}
        for key in some
    }


# -- reconciliation steps of members in random states, with other processes holding some of the tasks


def step(random: Random) -> dict[str, Any]:
    everything = [(key, partition) for key in KEYS for partition in range(3)]
    held = [random.choice((0, 1, 2, 3, 3)) for _ in everything]  # 0: active, 1: standby, 2: warm-up, 3: not held
    revoking = [random.choice((0, 1, 2, 3, 3, 3, 3)) if kind == 3 else 3 for kind in held]
    target = [random.choice((0, 0, 1, 2, 3)) for _ in everything]
    member = {
        "state": random.choice((1, 2, 2, 3, 3, 127)),
        "epoch": random.randint(0, 5),
        "previous": random.randint(0, 5),
        "held": of_kinds(everything, held, random),
        "revoking": of_kinds(everything, revoking, random),
    }
    indexes: tuple[dict[str, Any], ...] = ({}, {}, {})
    for task, *kinds in zip(everything, held, revoking, strict=True):
        name = f"{task[0]}-{task[1]}"
        for kind in (0, 1, 2):
            owners = {process for process in PROCESSES if random.random() < 0.15} | ({"p"} if kind in kinds else set())
            if owners:
                indexes[kind][name] = sorted(owners) if kind else min(owners)
    reported: Any = None
    if random.random() < 0.8:
        reported = [of_set(everything, held, 0), of_set(everything, held, 1), of_set(everything, held, 2)]
        reported = random.choice([reported, [{}, {}, {}], [of_set(everything, revoking, 0), {}, {}]])
    return {
        "member": member,
        "epoch": random.randint(1, 6),
        "target": [of_set(everything, target, kind) for kind in (0, 1, 2)],
        "reported": reported,
        "active": indexes[0],
        "standby": indexes[1],
        "warmup": indexes[2],
    }


def of_set(tasks: list[tuple[str, int]], kinds: list[int], wanted: int) -> dict[str, list[int]]:
    rows: dict[str, list[int]] = {}
    for (key, partition), kind in zip(tasks, kinds, strict=True):
        if kind == wanted:
            rows.setdefault(key, []).append(partition)
    return rows


def of_kinds(tasks: list[tuple[str, int]], kinds: list[int], random: Random) -> list[Any]:
    active = {
        key: {str(partition): random.randint(0, 5) for partition in rows}
        for key, rows in of_set(tasks, kinds, 0).items()
    }
    return [active, of_set(tasks, kinds, 1), of_set(tasks, kinds, 2)]


def main() -> None:
    kafka = Kafka()
    chains = [assignments(kafka, Random(seed)) for seed in range(GROUPS)]
    questions = [step(Random(seed)) for seed in range(1500)]
    steps = [question | {"answer": kafka.ask(question)} for question in questions]
    kafka.close()
    for path, rows in ((ASSIGNMENTS, [row for chain in chains for row in chain]), (STEPS, steps)):
        path.write_bytes(gzip.compress(json.dumps(rows).encode(), mtime=0))
        print(path, len(rows), file=sys.stderr)


if __name__ == "__main__":
    main()
