"""Which producer ids and which searches for a leader show that a client is older than the broker's data."""

from types import SimpleNamespace

import pytest

from pykbroker.broker.controller.producer_id_control import BLOCK_SIZE, MAX_SKIPPED_BLOCKS
from pykbroker.broker.metadata.image import ProducerIdsImage
from pykbroker.broker.replica.producer_ids import ProducerIdManager
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.workbench.diagnostics.requests import Peer
from pykbroker.workbench.diagnostics.rules.connections import earlier_cluster
from pykbroker.workbench.diagnostics.view import View


class Controller:
    async def allocate_producer_ids(self):
        return 10**12, 1000


@pytest.mark.parametrize(("distance", "findings"), [(0, 0), (-100 * MAX_SKIPPED_BLOCKS * BLOCK_SIZE, 0), (10**11, 1)])
async def test_only_a_foreign_id_is_reported_before_the_image_has_the_first_block(distance, findings, monkeypatch):
    ids = ProducerIdManager(Controller())
    sender = SimpleNamespace(producer_id=await ids.next() + distance)
    monkeypatch.setattr(earlier_cluster, "sender_of", lambda _: sender)
    image = SimpleNamespace(producer_ids=ProducerIdsImage(), brokers=[1])
    broker = SimpleNamespace(image=image, producer_ids=ids, logs=SimpleNamespace(began_empty=True))
    sampled = SimpleNamespace(sampled_request=SimpleNamespace(key=ApiKey.PRODUCE, peer=SimpleNamespace(client="app")))
    assert len(list(earlier_cluster.EarlierCluster().on_response(sampled, View(broker, 1, 0, -1)))) == findings


def levels_of_search(*, pause=0.3, software=b"librdkafka", leader=1, reads=(), is_member=True, opened=1):
    """Returns the levels of the findings about a client that asks 30 times for the leader of a topic."""
    history = SimpleNamespace(opened_at=opened, written={}, reads=reads)
    topic = SimpleNamespace(name="orders", partitions={0: SimpleNamespace(leader=leader)})
    image, logs = SimpleNamespace(topics={"orders": topic}), SimpleNamespace(began_empty=False)
    view = View(SimpleNamespace(node_id=1, image=image, logs=logs), opened, 0, -1)
    view.sessions = [SimpleNamespace(client_host="host", client_id="app", history=history, introduction=(3, software))]
    rule, peer = earlier_cluster.EarlierCluster(), Peer("app", "host", 1, "host", 2, "", "")

    def respond(request, response=None):
        view.now += pause
        sampled = SimpleNamespace(key=request.API_KEY, request=request, peer=peer, history=history, at=view.now)
        return rule.on_response(SimpleNamespace(key=sampled.key, sampled_request=sampled, response=response), view)

    if is_member:
        respond(HeartbeatRequest("group", 3), SimpleNamespace(error_code=ErrorCode.UNKNOWN_MEMBER_ID))
    request = MetadataRequest([MetadataRequestTopic(name="orders")], False)
    return {finding.level for _ in range(30) for finding in respond(request)}


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, {"warning"}),
        ({"leader": 2}, {"warning"}),
        ({"is_member": False}, set()),
        ({"leader": -1}, set()),
        ({"reads": [("orders", 0)]}, set()),
        ({"pause": 1}, set()),
        ({"pause": 0.01}, set()),
        ({"opened": 100}, set()),
        ({"software": b"apache-kafka-java"}, set()),
    ],
)
def test_a_search_for_a_leader_that_exists(options, expected):
    assert levels_of_search(**options) == expected
