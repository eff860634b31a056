"""A share request to the wrong broker returns the leader's id, address and rack (KIP-951)."""

from typing import Any

import pytest

from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest
from tests.support.requests.asker import Topic
from tests.support.requests.cluster_asker import ShareAsker
from tests.support.requests.share_member import ACCEPT, Shared


@pytest.fixture
def shared(sharing: ShareAsker) -> Shared:
    return Shared(sharing)


@pytest.fixture
def elsewhere(shared: Shared, sharing: ShareAsker) -> Topic:
    """Returns a topic that broker 2 leads and this broker follows."""
    sharing.stand.add_broker(2, rack="east")
    assignment = CreatableReplicaAssignment(partition_index=0, broker_ids=[2, 1])
    topic = CreatableTopic(name="far", num_partitions=-1, replication_factor=-1, assignments=[assignment])
    (row,) = sharing.ask(CreateTopicsRequest(topics=[topic], timeout_ms=1000), 7).topics
    return Topic("far", row.topic_id)


def reports_the_leader(response: Any) -> bool:
    ((partition,),) = (topic.partitions for topic in response.responses)
    assert partition.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    nodes = [(node.node_id, node.host, node.rack) for node in response.node_endpoints]
    return bool(partition.current_leader.leader_id == 2 and nodes == [(2, "broker-2", "east")])


def test_share_fetch_returns_the_current_leader(shared: Shared, elsewhere: Topic) -> None:
    assert reports_the_leader(shared.member().fetch(topic=elsewhere))


def test_share_acknowledge_returns_the_current_leader(
    shared: Shared, elsewhere: Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The partition has moved since the records were fetched."""
    ann = shared.member()
    ann.fetch()
    moved: Pending[None] = Pending()
    moved.fail(KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER))
    asker: Any = shared.asker
    monkeypatch.setattr(asker.stand.share_partitions, "acknowledge", lambda *_: moved)
    assert reports_the_leader(ann.acknowledge((0, 0, [ACCEPT]), topic=elsewhere))
