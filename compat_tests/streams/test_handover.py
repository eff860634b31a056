"""A streams group (KIP-1071) on a data directory that pykbroker and the real Kafka take over from each other."""

from pathlib import Path
from typing import Any

import pytest

from compat_tests.test_transactions_handover import THREE_STARTS, kafka_on, pykbroker_on
from pykbroker.protocol.messages.streams_group_describe import StreamsGroupDescribeRequest
from pykbroker.protocol.messages.streams_group_heartbeat import (
    Endpoint,
    KeyValue,
    StreamsGroupHeartbeatRequest,
    Subtopology,
    TaskIds,
    TopicInfo,
    Topology,
)
from tests.broker.handlers.broker.test_txn_offset_commit import new_group
from tests.support.requests.asker import Topic
from tests.support.requests.socket_asker import SocketAsker
from tests.support.requests.transactions import LATER
from tests.support.waiting import eventually

pytestmark = [pytest.mark.full, pytest.mark.java, pytest.mark.own_broker]

TASKS = 4


class Member:
    """A simulated Streams instance, whose state survives broker restarts."""

    def __init__(self, group: str, topic: Topic, name: str, instance: str | None = None) -> None:
        self.group = group
        self.name = name
        self.instance = instance
        changelog = TopicInfo(
            name=f"{group}-changelog", topic_configs=[KeyValue(key="cleanup.policy", value="compact")]
        )
        row = Subtopology(subtopology_id="0", source_topics=[topic.name], state_changelog_topics=[changelog])
        self.topology = Topology(subtopologies=[row])
        self.epoch = 0
        self.tasks: list[int] = []

    def beat(self, asker: SocketAsker, epoch: int | None = None) -> int:
        """Sends a heartbeat with its tasks, and returns the error code. Retries until the coordinator is loaded."""
        request = StreamsGroupHeartbeatRequest(
            group_id=self.group,
            member_id=self.name,
            member_epoch=self.epoch if epoch is None else epoch,
            instance_id=self.instance,
            rebalance_timeout_ms=60_000,
            active_tasks=[TaskIds(subtopology_id="0", partitions=self.tasks)] if self.tasks else [],
            standby_tasks=[],
            warmup_tasks=[],
            process_id=f"process of {self.instance or self.name}",
            user_endpoint=Endpoint(host=f"{self.name}.example", port=80),
            client_tags=[KeyValue(key="zone", value="z")],
            topology=self.topology if self.epoch == 0 else None,
        )
        answer = eventually(lambda: asker.ask(request, 0), lambda answer: answer.error_code not in LATER)
        if not answer.error_code:
            self.epoch = answer.member_epoch
            if answer.active_tasks is not None:
                self.tasks = [p for row in answer.active_tasks for p in row.partitions]
        return int(answer.error_code)

    def return_as(self, asker: SocketAsker, name: str) -> None:
        """Rejoins with a new member id, and asserts that the epoch and tasks are unchanged."""
        had = self.epoch, self.tasks
        self.name, self.epoch, self.tasks = name, 0, []
        assert self.beat(asker) == 0
        assert (self.epoch, self.tasks) == had


def described(asker: SocketAsker, group: str) -> dict[str, Any]:
    """Returns the group's description without the topology, whose partition counts differ until the first heartbeat."""
    (row,) = asker.ask(StreamsGroupDescribeRequest(group_ids=[group]), 0).groups
    members = {
        member.member_id: (
            (member.member_epoch, member.topology_epoch, member.process_id, member.user_endpoint.host),
            [(tag.key, tag.value) for tag in member.client_tags],
            [(tasks.subtopology_id, tasks.partitions) for tasks in member.assignment.active_tasks],
            [(tasks.subtopology_id, tasks.partitions) for tasks in member.target_assignment.active_tasks],
        )
        for member in row.members
    }
    return {"state": row.group_state, "epochs": (row.group_epoch, row.assignment_epoch), "members": members}


def settled(asker: SocketAsker, *members: Member) -> None:
    """Sends heartbeats until the group is stable and all tasks are assigned."""

    def is_settled() -> bool:
        for member in members:
            assert member.beat(asker) == 0
        state = described(asker, members[0].group)["state"]
        return state == "Stable" and sorted(task for member in members for task in member.tasks) == list(range(TASKS))

    eventually(is_settled, describe=lambda: [vars(member) for member in members])


@pytest.mark.timeout(THREE_STARTS)
def test_streams_group_survives_a_handover_to_kafka_and_back(tmp_path: Path) -> None:
    (tmp_path / "n1").mkdir()
    with pykbroker_on(tmp_path) as asker:
        topic, group = asker.create(TASKS), new_group(asker)
        a, b = Member(group, topic, "a"), Member(group, topic, "b")
        settled(asker, a)
        settled(asker, a, b)
        before = described(asker, group)
    with kafka_on(tmp_path) as asker:
        epoch = a.epoch
        # Kafka would bump the epoch if our hash of the topics differed from its own.
        assert (a.beat(asker), b.beat(asker), a.epoch, b.epoch) == (0, 0, epoch, epoch)
        assert described(asker, group) == before
        c = Member(group, topic, "c")
        settled(asker, a, b, c)
        before = described(asker, group)
    with pykbroker_on(tmp_path) as asker:
        epoch = a.epoch
        assert (a.beat(asker), b.beat(asker), c.beat(asker), c.epoch) == (0, 0, 0, epoch)
        assert described(asker, group) == before
        assert b.beat(asker, epoch=-1) == 0
        settled(asker, a, c)
        for member in (a, c):
            assert member.beat(asker, epoch=-1) == 0
        assert described(asker, group)["state"] == "Empty"


@pytest.mark.since_4_4
def test_static_member_rejoins_after_a_handover_without_a_rebalance(tmp_path: Path) -> None:
    (tmp_path / "n1").mkdir()
    with pykbroker_on(tmp_path) as asker:
        topic, group = asker.create(TASKS), new_group(asker)
        a, b = Member(group, topic, "a", "i"), Member(group, topic, "b")
        settled(asker, a, b)
        epochs = described(asker, group)["epochs"]
        had = a.epoch
        assert a.beat(asker, epoch=-2) == 0
        a.epoch = had
    for number, node in enumerate((kafka_on, pykbroker_on)):
        with node(tmp_path) as asker:
            assert b.beat(asker) == 0
            a.return_as(asker, f"a{number}")
            assert described(asker, group)["epochs"] == epochs
            assert a.beat(asker, epoch=-2) == 0
            a.epoch = had
