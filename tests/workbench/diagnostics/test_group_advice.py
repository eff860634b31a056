"""`pykbroker why` names the option that makes a group behave as on the user's Kafka."""

import sys

import pytest

from pykbroker.broker.handlers.large_messages import with_entries
from pykbroker.cli.main import main
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pykbroker.testing import KafkaBroker
from tests.broker.coordinator.group.classic.test_adaptive_delay import DELAY, assignment, subscription
from tests.support import http_broker
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

JOIN = JoinGroupRequest(
    group_id="g",
    session_timeout_ms=1_800_000,
    rebalance_timeout_ms=1_800_000,
    protocol_type="consumer",
    protocols=[JoinGroupRequestProtocol(name="range", metadata=subscription("t"))],
)


def form_group(client, assigned):
    client.ask(FindCoordinatorRequest(key="g"), 2)
    member = eventually(lambda: client.ask(JOIN, 3).member_id)
    rows = [SyncGroupRequestAssignment(member_id=member, assignment=assigned)]
    request = SyncGroupRequest(group_id="g", generation_id=1, member_id=member, assignments=rows)
    assert client.ask(request, 2).error_code == 0
    return member


@pytest.mark.parametrize(
    ("settings", "is_named"),
    [({}, True), ({"auto.create.topics.enable": False}, False), ({"pykbroker.kafka.version": "2.8"}, False)],
)
def test_zookeeper_mode_is_named_for_a_group_without_partitions_if_it_can_help(settings, is_named, caplog):
    with KafkaBroker(settings={DELAY: 0, **settings}) as kafka, RawClient(kafka.bootstrap_servers) as client:
        address = kafka.bootstrap_servers
        form_group(client, assignment())
        kafka.produce(kafka.create_topic("t"), "x")
        kafka.events()
        kafka.clock.advance(seconds=6)
        (event,) = [event for event in kafka.events() if event.rule == "unnoticed_topic"]
    assert ("--kafka-version 3.9-zookeeper" in event.text) == is_named
    assert event.text in caplog.text.replace(f" -b {address}", "")
    assert "its own group.id" not in event.text


def test_different_subscriptions_are_named_as_a_cause_of_an_unassigned_topic():
    with (
        KafkaBroker(topics=["t", "other"], settings={DELAY: 0}) as kafka,
        RawClient(kafka.bootstrap_servers) as leader,
        RawClient(kafka.bootstrap_servers) as second,
    ):
        member = form_group(leader, assignment("t"))
        second.send(with_entries(JOIN, protocols=[JoinGroupRequestProtocol("range", subscription("other"))]), 3)
        eventually(lambda: "PreparingRebalance" in kafka.report())
        leader.ask(JoinGroupRequest("g", 60_000, 60_000, member, None, "consumer", JOIN.protocols), 3)
        rows = [SyncGroupRequestAssignment(member_id=member, assignment=assignment("t"))]
        leader.ask(SyncGroupRequest(group_id="g", generation_id=2, member_id=member, assignments=rows), 2)
        kafka.produce("other", "x")
        kafka.events()
        kafka.clock.advance(seconds=6)
        (event,) = [event for event in kafka.events() if event.rule == "unnoticed_topic"]
    assert "Give each subscription its own group.id." in event.text


@pytest.mark.slow
def test_an_early_rebalance_gives_a_note_only_after_a_rejected_commit(monkeypatch, capsys):
    # The broker assumes a long delay for Kafka, so that the second member is early even on a busy machine.
    program = (
        "import runpy; from pykbroker.broker.coordinator.group.classic import rebalance; "
        "rebalance.KAFKAS_DELAY_MS = 600_000; runpy.run_module('pykbroker', run_name='__main__')"
    )
    monkeypatch.setattr(http_broker, "COMMAND", [sys.executable, "-c", program, *http_broker.COMMAND[3:]])

    def why(*name):
        return main(["why", "--url", api.url, *name]), *capsys.readouterr()

    with http_broker.served() as api, RawClient(api.bootstrap) as first, RawClient(api.bootstrap) as second:
        for topic in ("t", "other"):
            api.call("create_topic", name=topic)
        member = form_group(first, assignment("t"))
        second.send(JOIN, 3)
        waiting = eventually(why, lambda result: "has waited" in result[1])
        assert (waiting[0], waiting[2]) == (0, "")
        first.ask(with_entries(JOIN, member_id=member), 3)
        assert not why()[2]
        topics = [OffsetCommitRequestTopic("t", partitions=[OffsetCommitRequestPartition(0, 0)])]
        assert first.ask(OffsetCommitRequest("g", 1, member, topics=topics), 8).topics[0].partitions[0].error_code
        first.ask(SyncGroupRequest(group_id="g", generation_id=2, member_id=member), 2)
        code, text, note = why()
        assert (code, "But see the 1 note on standard error." in text) == (0, True)
        assert note.startswith("Group g rebalanced again")
        assert "--kafka-timing" in note
        assert [bool(why(name)[2]) for name in ("g", "t", "other")] == [True, True, False]
