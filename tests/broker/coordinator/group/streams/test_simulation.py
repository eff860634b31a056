"""Seeded simulations of streams groups. `simulation` lists the general invariants.

Dynamic and static members of several processes join, stall, crash and leave. Responses get lost. Topics and the number
of standby replicas change. Warm-up tasks appear, as if assigned by a newer Kafka.

No active task has two owners, and no process has a task twice. At the end, every task has one owner and no warm-up
tasks remain. A member that missed a response rejoins before that check, because tasks are sent only when they change,
as in Kafka.
"""

from collections.abc import Iterator, Sequence
from random import Random
from typing import Any, ClassVar

import pytest

from pykbroker.broker.coordinator.context import ACTIVE
from pykbroker.broker.coordinator.group.streams.group import STABLE, StreamsGroup
from pykbroker.broker.coordinator.group.streams.member import MemberState, StreamsMember
from pykbroker.broker.coordinator.group.streams.records import current_assignment_record
from pykbroker.broker.coordinator.group.streams.tasks import NOTHING_HELD
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.streams_group_heartbeat import TaskOffset
from tests.broker.coordinator.group.plays import TP, Failure
from tests.broker.coordinator.group.simulation import Client, Event, GroupRun
from tests.broker.coordinator.group.streams.plays import StreamsPlay, Tasks, beat, keeps_state, task_lists
from tests.support.seeds import seeds

READS = {"0": "t", "1": "u"}
FATAL = (E.UNKNOWN_MEMBER_ID, E.FENCED_MEMBER_EPOCH, E.GROUP_ID_NOT_FOUND, E.INVALID_REQUEST)
FITTING = {"t": 4, "u": 3, "tc": 4}


class StreamsClient(Client):
    """A stream thread that applies each assignment immediately, and acknowledges it in a later heartbeat."""

    def __init__(self, base: str, random: Random) -> None:
        self.standby: Tasks = {}
        self.missed = False  # whether it missed a response, which may have contained tasks
        super().__init__(base, random)
        self.instance = f"i-{base}" if random.random() < 0.3 else None
        self.process = random.choice(["p1", "p2", "p3"])

    def abandon(self) -> None:
        super().abandon()
        self.member_id = self.name
        self.standby = {}
        self.missed = False
        self.sends_full_heartbeat = True

    @property
    def active(self) -> Tasks:
        return {key: self.owned[topic] for key, topic in READS.items() if topic in self.owned}

    def ask(self, run: GroupRun) -> Event:
        self.waiting = "beat"
        return self.request(self.name)

    def request(self, actor: str) -> Event:
        fields: dict[str, Any] = {"member_id": self.name, "instance_id": self.instance}
        if self.epoch == 0:
            fields |= {"rebalance_timeout_ms": 8_000, "topology": keeps_state(), "process_id": self.process}
        if self.random.random() < 0.2:
            fields["task_offsets"] = [
                TaskOffset(subtopology_id="0", partition=partition, offset=self.random.randint(0, 99))
                for partition in self.random.sample(range(4), 2)
            ]
        tells = self.epoch == 0 or self.sends_full_heartbeat or self.random.random() < 0.7
        return beat(actor, self.epoch, self.active if tells else None, self.standby, **fields)

    def on_responses(self, answers: Sequence[Any]) -> None:
        for answer in answers:
            self.on_response(answer)

    def on_response(self, answer: Any) -> None:
        self.waiting = None
        if isinstance(answer, Failure):
            # INVALID_REQUEST is fatal too: the client may hold a task that no longer exists because a topic shrank.
            if answer.error_code in FATAL:
                self.abandon()
            elif answer.error_code == E.FENCED_INSTANCE_ID:
                self.restart()
            else:
                self.sends_full_heartbeat = self.missed = True
            return
        response = answer.response
        self.epoch = response.member_epoch
        self.sends_full_heartbeat = False
        active = task_lists(response.active_tasks)
        if active is not None:
            self.owned = {READS[key]: partitions for key, partitions in active.items()}
            self.standby = task_lists(response.standby_tasks) or {}

    def forget_lost(self) -> None:
        super().forget_lost()
        self.sends_full_heartbeat = self.missed = True

    def leave(self, run: GroupRun) -> Event:
        away = -2 if self.instance is not None and self.random.random() < 0.7 else -1
        return beat("nobody", away, member_id=self.name, instance_id=self.instance)


class Run(GroupRun):
    ACTIONS: ClassVar = {
        "speak": 40,
        "commit": 10,
        "lose": 4,
        "pass_time": 14,
        "crash": 2,
        "go": 3,
        "refuse": 1,
        "lag": 1,
        "catch_up": 1,
        "move": 2,
        "alter": 2,
        "configure": 2,
        "warm_up": 1,
    }  # fmt: skip
    PAUSES = (0.1, 0.5, 1, 3, 5, 12)

    play: StreamsPlay
    streams_epoch = 0
    is_settling = False

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.counts = dict(FITTING)
        self.play = StreamsPlay(
            self.counts,
            group_streams_assignment_interval_ms=self.random.choice([0, 1000]),
            group_streams_initial_rebalance_delay_ms=self.random.choice([0, 3000]),
            group_streams_num_standby_replicas=self.random.randint(0, 2),
            group_streams_session_timeout_ms=12_000,
            group_streams_max_size=self.random.choice([3, 2**31 - 1]),
        )
        self.clients = [StreamsClient(name, self.random) for name in "abcde"[: self.random.randint(1, 5)]]

    def lose(self) -> None:
        """Drops a response, so the client retries with a full heartbeat."""
        client = self.some_client()
        if client.waiting is None:
            client.request("nobody")(self.play)
            client.sends_full_heartbeat = client.missed = True

    def alter(self) -> None:
        """Deletes or expands a topic, or restores partition counts that match the topology."""
        name = self.random.choice(["t", "u", "tc", "tc", "v"])
        if name in self.counts and self.random.random() < 0.3:
            del self.counts[name]
        elif self.random.random() < 0.5:
            self.counts = {**FITTING, "t": self.counts.get("tc", 4)}
        else:
            self.counts[name] = self.counts.get(name, 0) + self.random.randint(1, 2)
        self.play.set_topics(self.counts)

    def configure(self) -> None:
        self.play.config.group_streams_num_standby_replicas = self.random.randint(0, 2)

    def warm_up(self) -> None:
        """Gives a member a warm-up task, as a newer Kafka might have done."""
        group = self.play.group
        if self.play.context.state != ACTIVE or not isinstance(group, StreamsGroup) or group.is_empty:
            return
        member = self.random.choice([member for _, member in group.members.items()])
        task = "0", self.random.randint(0, 3)
        others = [row for _, row in group.members.items() if row.process_id == member.process_id]
        if member.state == MemberState.STABLE and not any(
            task == row for other in others for _, row in tasks_of(other)
        ):
            warmup = {task[0]: member.held.warmup.get(task[0], frozenset()) | {task[1]}}
            given = member._replace(held=member.held._replace(warmup=warmup))
            records = [current_assignment_record(group.group_id, given)]
            self.play.run("nobody", lambda shard: Outcome(records=records))

    def check(self) -> None:
        super().check()
        group = self.play.group
        if self.play.context.state != ACTIVE or not isinstance(group, StreamsGroup):
            return
        self.check_tasks(group)
        epochs = group.epochs
        assert epochs.group >= epochs.assignment
        if self.play.log.watermarks.get(TP, 0) == self.play.log.end(TP):
            assert epochs.group >= self.streams_epoch or epochs.group <= 2, "the group's epoch went back"
            self.streams_epoch = epochs.group

    def check_tasks(self, group: StreamsGroup) -> None:
        """Checks task ownership. A task that changes its role may be held in the new one while the old is revoked."""
        owners: dict[tuple[str, int], str] = {}
        by_process: dict[tuple[str, str, int], str] = {}
        for _, member in group.members.items():
            for kind, task in tasks_of(member):
                name = member.member_id
                if kind == "active":
                    assert owners.setdefault(task, name) == name, "two owners by our word"
                assert by_process.setdefault((member.process_id, *task), name) == name, "a process has a task twice"
            held = [task for _, task in tasks_of(member._replace(revoking=NOTHING_HELD))]
            assert len(held) == len(set(held)), "a task of two kinds"

    def settle(self) -> None:
        self.play.config.group_streams_max_size = 2**31 - 1
        self.is_settling = True
        self.counts = dict(FITTING)
        self.play.set_topics(self.counts)
        super().settle()

    def send_request(self, client: StreamsClient) -> None:
        if client.missed and self.is_settling:
            client.abandon()
        super().send_request(client)

    def is_settled(self) -> bool:
        group = self.play.group
        return (
            isinstance(group, StreamsGroup)
            and group.state == STABLE
            and set(group.members) == {client.name for client in self.clients}
            and all(client.epoch == group.epochs.group for client in self.clients)
        )

    def check_end(self) -> None:
        wanted = [(topic, partition) for topic in READS.values() for partition in range(FITTING[topic])]
        assert sorted(key for client in self.clients for key in client.partitions) == sorted(wanted)
        assert not any(member.held.warmup for _, member in self.play.streams.members.items())
        loads = [len(client.partitions) for client in self.clients]
        if not self.play.config.group_streams_num_standby_replicas:
            assert max(loads) - min(loads) <= len(self.clients), loads


def tasks_of(member: StreamsMember) -> Iterator[tuple[str, tuple[str, int]]]:
    for tasks in (member.held, member.revoking):
        for kind, rows in (("active", tasks.active), ("standby", tasks.standby), ("warmup", tasks.warmup)):
            yield from ((kind, (key, partition)) for key, partitions in rows.items() for partition in partitions)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(15))
def test_random_run_keeps_the_invariants(seed: int) -> None:
    Run(seed).run()
