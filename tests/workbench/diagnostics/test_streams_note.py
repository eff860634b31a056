"""The broker cannot see whether a Kafka Streams application is affected when one of its inputs grows."""

import pytest

from pykbroker.cli.main import main
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pykbroker.testing import KafkaBroker
from tests.broker.coordinator.group.classic.test_adaptive_delay import DELAY, assignment, subscription
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually


def join(client):
    protocols = [JoinGroupRequestProtocol(name="stream", metadata=subscription("t"))]
    timeouts = {"session_timeout_ms": 1_800_000, "rebalance_timeout_ms": 1_800_000}
    request = JoinGroupRequest(group_id="g", protocol_type="consumer", protocols=protocols, **timeouts)
    client.ask(FindCoordinatorRequest(key="g"), 2)
    member = eventually(lambda: client.ask(request, 3).member_id)
    rows = [SyncGroupRequestAssignment(member_id=member, assignment=assignment("t"))]
    assert not client.ask(SyncGroupRequest("g", 1, member, assignments=rows), 2).error_code


@pytest.mark.slow
def test_the_note_advises_no_reset():
    with (
        KafkaBroker(topics=["t", "g-store-changelog"], settings={DELAY: 0}) as kafka,
        RawClient(kafka.bootstrap_servers) as client,
    ):
        join(client)
        assert main(["topics", "alter", "t", "-p", "2", "-b", kafka.bootstrap_servers]) == 0
        kafka.events()
        kafka.clock.advance(seconds=6)
        [note] = kafka.events()
        assert (note.level, "has not taken yet" in note.text, "reset" in note.text) == ("info", True, False)
