"""A client does not reach a coordinator that the metadata names but that has not started yet."""

import threading

import pytest

from pykbroker.broker.coordinator import elections
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest
from pykbroker.testing import KafkaBroker
from tests.support.kit_client import Wire

JOIN = JoinGroupRequest("g", 10_000, protocol_type="any", protocols=[JoinGroupRequestProtocol("any", b"")])


@pytest.mark.parametrize(
    ("topic", "api", "sent", "version"),
    [
        ("__consumer_offsets", "FindCoordinator", FindCoordinatorRequest(key="g"), 3),
        ("__transaction_state", "FindCoordinator", FindCoordinatorRequest(key="t", key_type=1), 3),
        ("__consumer_offsets", "OffsetFetch", OffsetFetchRequest(group_id="g", topics=None), 5),
        ("__consumer_offsets", "JoinGroup", JOIN, 0),
    ],
)
def test_a_request_waits_until_the_coordinator_has_started(monkeypatch, topic, api, sent, version):
    is_starting, may_start = threading.Event(), threading.Event()
    monkeypatch.setattr(elections, "_import", lambda _: (is_starting.set(), may_start.wait(60)))
    with KafkaBroker() as kafka, Wire(kafka) as creator, Wire(kafka) as client:
        try:
            client.ask(OffsetFetchRequest(group_id="g", topics=None), 5)  # loads the coordinators' code
            creator.send(CreateTopicsRequest([CreatableTopic(topic, 1, 1)], timeout_ms=60_000), 5)
            assert is_starting.wait(60)
            client.send(sent, version)
            count = 2 if api == "OffsetFetch" else 1
            kafka.wait_for_request(api, count)
            assert not kafka.requests(api)[-1].is_answered
        finally:
            may_start.set()
        assert client.receive().error_code == 0
