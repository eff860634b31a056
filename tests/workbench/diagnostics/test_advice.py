"""A diagnosis says what the broker has seen, and its advice works."""

import re
import shlex
from contextlib import closing

import pytest

from pykbroker.cli.main import main
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestTopic
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pykbroker.protocol.sentinels import EARLIEST, LATEST
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client, admin
from tests.broker.coordinator.group.classic.test_adaptive_delay import DELAY, assignment, subscription
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tests.workbench.diagnostics.stepped_consumers import Processes, SteppedConsumer
from tests.workbench.diagnostics.test_group_advice import form_group

pytestmark = pytest.mark.slow


def add_partitions(kafka, topic, total):
    with Client([kafka.bootstrap_servers], {}) as client:
        admin.add_partitions(client, {topic: admin.NewPartitions(total)})
    eventually(lambda: kafka.describe_topic(topic).partitions == total)


def open_events_after(kafka, seconds):
    kafka.events()
    kafka.clock.advance(seconds=seconds)
    return [event for event in kafka.events() if not event.ended]


def test_the_note_about_a_killed_consumer_has_its_time_and_is_not_about_the_successor(monkeypatch):
    processes = Processes(monkeypatch)
    with KafkaBroker(topics=["t"], settings={"pykbroker.kafka.sessions": False}) as kafka:
        SteppedConsumer(kafka, "g", "app", "t").kill(processes)
        [note] = eventually(kafka.events)
    assert re.match(r"A consumer with the client id app ended without leaving .* at \d\d:\d\d:\d\d UTC\.", note.text)
    assert (note.level, note.group, note.client) == ("info", "g", None)


def test_the_advised_reset_moves_only_the_unnoticed_partitions():
    with KafkaBroker(topics=["t"], settings={DELAY: 0}) as kafka, RawClient(kafka.bootstrap_servers) as client:
        member = form_group(client, assignment("t"))
        add_partitions(kafka, "t", 3)
        kafka.produce("t", "x", partition=2)
        [event] = open_events_after(kafka, 6)
        assert "it skips them as soon as it notices the change" in event.text
        client.ask(LeaveGroupRequest("g", member), 1)
        advised = shlex.split(re.findall(r"`pykbroker (.*?)`", event.text)[0])
        assert main([*advised, "--yes", "-b", kafka.bootstrap_servers]) == 0
        assert kafka.committed("g", "t") == {1: 0, 2: 0}


@pytest.mark.parametrize(("listed", "is_advised"), [([EARLIEST], False), ([LATEST], True), ([EARLIEST, LATEST], True)])
def test_a_group_that_has_started_at_the_beginning_is_not_advised_to_reset(listed, is_advised):
    with KafkaBroker(topics=["t"], settings={DELAY: 0}) as kafka, RawClient(kafka.bootstrap_servers) as client:
        form_group(client, assignment("t"))
        client.ask(OffsetFetchRequest("g", [OffsetFetchRequestTopic("t", [0])]), 5)
        for timestamp in listed:
            topic = ListOffsetsTopic("t", [ListOffsetsPartition(0, timestamp=timestamp)])
            client.ask(ListOffsetsRequest(-1, topics=[topic]), 5)
        client.ask(FetchRequest(topics=[FetchTopic("t", partitions=[FetchPartition(0, fetch_offset=0)])]), 12)
        add_partitions(kafka, "t", 2)
        kafka.produce("t", "x", partition=1)
        [event] = open_events_after(kafka, 6)
    assert ("groups reset" in event.text, "skips" in event.text) == (is_advised, is_advised)


@pytest.mark.parametrize(
    ("internal", "assignor", "is_noted"),
    [
        ("g-counts-changelog", "stream", True),
        ("other-counts-changelog", "stream", False),
        ("g-counts-changelog", "own", False),
    ],
)
def test_streams_gets_a_note_after_partitions_are_added_to_its_input(internal, assignor, is_noted):
    protocols = [JoinGroupRequestProtocol(assignor, subscription("t"))]
    join = JoinGroupRequest("g", 1_800_000, 1_800_000, "", None, "consumer", protocols)
    with (
        KafkaBroker(topics=["t", "unread", internal], settings={DELAY: 0}) as kafka,
        RawClient(kafka.bootstrap_servers) as client,
    ):
        client.ask(FindCoordinatorRequest(key="g"), 2)
        member = eventually(lambda: client.ask(join, 3).member_id)
        assigned = [SyncGroupRequestAssignment(member, assignment("t"))]
        client.ask(SyncGroupRequest("g", 1, member, assignments=assigned), 2)
        add_partitions(kafka, "unread", 2)
        assert open_events_after(kafka, 6) == []
        add_partitions(kafka, "t", 2)
        notes = open_events_after(kafka, 6)
        assert [(note.level, note.group, internal in note.text) for note in notes] == [("info", "g", True)] * is_noted
        kafka.delete_topic(internal)
        assert open_events_after(kafka, 1) == []


def test_a_member_without_waiting_records_need_not_fetch():
    with (
        KafkaBroker(topics=["t"]) as kafka,
        closing(consumer := SteppedConsumer(kafka, "g", "app", "t", fetches=False)),
    ):
        for _ in range(6):
            consumer.step()
            assert open_events_after(kafka, 10) == []


@pytest.mark.parametrize(
    ("name", "advice"),
    [("orders,payments", "pass a list"), ("orders.*", "begin a pattern with ^"), ("my orders", "Choose a name")],
)
def test_an_invalid_subscription_gets_the_advice_for_its_form(name, advice):
    with KafkaBroker() as kafka, RawClient(kafka.bootstrap_servers) as client:
        for _ in range(3):
            client.ask(MetadataRequest([MetadataRequestTopic(name=name)]), 9)
        [event] = kafka.events()
    assert advice in event.text
