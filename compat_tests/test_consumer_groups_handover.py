"""A consumer group (KIP-848) on a data directory that pykbroker and the real Kafka take over from each other."""

from pathlib import Path
from typing import Any

import pytest

from compat_tests.test_transactions_handover import THREE_STARTS, kafka_on, pykbroker_on
from pykbroker.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest, TopicPartitions
from tests.broker.handlers.broker.test_txn_offset_commit import new_group
from tests.support.requests.asker import Topic
from tests.support.requests.socket_asker import SocketAsker
from tests.support.requests.transactions import LATER
from tests.support.waiting import eventually

pytestmark = [pytest.mark.full, pytest.mark.java, pytest.mark.own_broker]


class Member:
    """A simulated consumer, whose state survives broker restarts."""

    def __init__(self, group: str, topic: Topic, name: str, **fields: Any) -> None:
        self.group = group
        self.topic = topic
        self.name = name
        self.fields = fields
        self.epoch = 0
        self.owned: list[int] = []

    def beat(self, asker: SocketAsker, epoch: int | None = None) -> int:
        """Sends a full heartbeat, and returns the error code. Retries until the coordinator is loaded."""
        rows = [TopicPartitions(topic_id=self.topic.id, partitions=self.owned)] if self.owned else []
        request = ConsumerGroupHeartbeatRequest(
            group_id=self.group,
            member_id=self.name,
            member_epoch=self.epoch if epoch is None else epoch,
            rebalance_timeout_ms=60_000,
            subscribed_topic_names=[self.topic.name],
            topic_partitions=rows,
            **self.fields,
        )
        answer = eventually(lambda: asker.ask(request, 1), lambda answer: answer.error_code not in LATER)
        if not answer.error_code:
            self.epoch = answer.member_epoch
            if answer.assignment is not None:
                self.owned = [p for row in answer.assignment.topic_partitions for p in row.partitions]
        return int(answer.error_code)


def described(asker: SocketAsker, group: str) -> dict[str, Any]:
    (row,) = asker.ask(ConsumerGroupDescribeRequest(group_ids=[group]), 1).groups
    members = {
        member.member_id: (
            member.member_epoch,
            member.instance_id,
            member.subscribed_topic_names,
            [p.partitions for p in member.assignment.topic_partitions],
            [p.partitions for p in member.target_assignment.topic_partitions],
        )
        for member in row.members
    }
    return {"state": row.group_state, "epochs": (row.group_epoch, row.assignment_epoch), "members": members}


def settled(asker: SocketAsker, *members: Member) -> None:
    """Sends heartbeats until the group is stable and all partitions are assigned."""

    def is_settled() -> bool:
        for member in members:
            assert member.beat(asker) == 0
        state = described(asker, members[0].group)["state"]
        return state == "Stable" and sum(len(member.owned) for member in members) == 4

    eventually(is_settled, describe=lambda: [vars(member) for member in members])


@pytest.mark.timeout(THREE_STARTS)
def test_consumer_group_survives_a_handover_to_kafka_and_back(tmp_path: Path) -> None:
    (tmp_path / "n1").mkdir()
    with pykbroker_on(tmp_path) as asker:
        topic, group = asker.create(4), new_group(asker)
        a, b = Member(group, topic, "a"), Member(group, topic, "b", instance_id="i")
        settled(asker, a)
        settled(asker, a, b)
        before = described(asker, group)
        assert before["state"] == "Stable"
    with kafka_on(tmp_path) as asker:
        epoch = a.epoch
        # Kafka would bump the epoch if our hash of the topics differed from its own.
        assert (a.beat(asker), b.beat(asker), a.epoch, b.epoch) == (0, 0, epoch, epoch)
        assert described(asker, group) == before
        c = Member(group, topic, "c", server_assignor="range")
        settled(asker, a, b, c)
        assert b.beat(asker, epoch=-2) == 0
        before = described(asker, group)
    with pykbroker_on(tmp_path) as asker:
        assert (a.beat(asker), c.beat(asker)) == (0, 0)
        assert described(asker, group) == before
        returned = Member(group, topic, "b2", instance_id="i")
        settled(asker, a, returned, c)
        assert returned.owned == b.owned
        for member in (a, returned, c):
            assert member.beat(asker, epoch=-1) == 0
        assert described(asker, group)["state"] == "Empty"
