"""Tests the account of recent clients: its facts about groups, times, addresses and unusual settings."""

import re
import socket
from contextlib import ExitStack
from copy import copy

import pytest

from pykbroker.broker.node.advanceable_clock import AdvanceableClock
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pykbroker.record.builder import build_batch
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.diagnostics.clients import combining
from tests.broker.coordinator.group.classic.test_adaptive_delay import DELAY, assignment
from tests.support import kit_client
from tests.support.kit_client import Wire, produce
from tests.support.requests.transactions import Topic, TransactionalProducer
from tests.support.waiting import eventually
from tests.workbench.diagnostics.test_group_advice import JOIN, form_group
from tests.workbench.diagnostics.test_recent_clients import account, all_have_left, commit, fetch, look_up, texts, write

T = Topic("t", ZERO_UUID)


@pytest.fixture
def kafka():
    with KafkaBroker(topics=["t", "u"], settings={DELAY: 0}) as broker:
        yield broker


@pytest.fixture
def connect(kafka):
    with ExitStack() as stack:
        yield lambda name: stack.enter_context(Wire(kafka, name))


def text_of(kafka, name):
    (text,) = (text for client, _, text in account(kafka) if client == name)
    return text


def join(wire, member, topic="t"):
    """Returns the fields that identify the member in a commit."""
    wire.ask(FindCoordinatorRequest(key="g"), 2)
    request = ConsumerGroupHeartbeatRequest(
        "g", member, 0, rebalance_timeout_ms=60_000, subscribed_topic_names=[topic], topic_partitions=[]
    )
    response = eventually(lambda: wire.ask(request, 1), lambda response: not response.error_code)
    return {"member_id": member, "generation_id_or_member_epoch": response.member_epoch}


def test_records_that_another_member_has_read_are_neither_skipped_nor_unfetched(kafka, connect):
    first, second = connect("first"), connect("second")
    members = {first: join(first, "a"), second: join(second, "b")}
    for offset, wire in zip((0, 5, 10, 15), (first, second) * 2, strict=True):
        write(kafka, 5)
        fetch(wire, offset)
        assert commit(wire, offset + 5, 9, **members[wire]) == 0
    assert "was sent 10 records; committed offset 15, the end" in text_of(kafka, "first")
    write(kafka, 2)
    assert "it has not fetched 2 later records" in text_of(kafka, "first")
    fetch(first, 20)
    assert "was sent 12 records; committed offset 15, 2 offsets before the end" in text_of(kafka, "first")
    write(kafka, 5)
    fetch(first, 25)
    assert "its fetches skipped ahead to offset 25" in text_of(kafka, "first")


def test_a_member_that_has_left_does_not_miss_what_its_successor_was_sent(kafka, connect):
    with Wire(kafka, "first") as first:
        join(first, "a")
        write(kafka, 6)
        fetch(first, 0, max_bytes=1)
    all_have_left(kafka)
    assert "it has not fetched 5 later records" in text_of(kafka, "first")
    join(second := connect("second"), "b")
    fetch(second, 0)
    assert "not fetched" not in text_of(kafka, "first")


@pytest.mark.parametrize("names_member", [True, False])
def test_a_producer_sends_the_offsets_of_only_one_member(kafka, connect, names_member):
    for name, topic in (("plain", "u"), ("exact", "t")):
        write(kafka, 1, topic)
        member = join(wire := connect(name), name, topic)
        fetch(wire, 0, topic)
    producer = TransactionalProducer(connect("producer"))
    producer.init()
    assert producer.commit_offset("g", T, 1, **(member if names_member else {})) == 0
    assert text_of(kafka, "exact").endswith("a producer sent its offsets")
    assert text_of(kafka, "plain").endswith("committed nothing")


def test_a_member_may_leave_on_the_connection_of_its_transactions(kafka, connect):
    member = join(connect("both"), "a")
    producer = TransactionalProducer(coordinator := connect("both"))
    producer.init()
    assert producer.add_offsets("g") == 0
    wire = producer.asker = connect("both")
    assert producer.commit_offset("g", T, 0, **member) == 0
    wire.ask(ConsumerGroupHeartbeatRequest("g", "a", -1), 1)
    producer.asker = coordinator
    assert producer.end(commit=True) == 0
    (text,) = (text for text in texts(kafka) if "the group" in text)
    assert text.endswith("left the group, but is still connected")
    assert "worked with" not in text


def test_a_subscription_is_named_if_the_client_or_its_group_knows_other_topics(kafka, connect):
    join(first := connect("first"), "a")
    fetch(first, 0)
    assert "subscribed" not in text_of(kafka, "first")
    look_up(first, "u")
    assert "last subscribed only to t" in text_of(kafka, "first")
    join(connect("second"), "b", "u")
    assert "subscribed to t, and other members to u" in text_of(kafka, "first")


@pytest.mark.parametrize("reconnects", [False, True])
def test_the_account_says_when_a_group_last_rebalanced(kafka, connect, reconnects):
    member = form_group(wire := connect("member"), assignment("t"))
    assert "rebalance" not in text_of(kafka, "member")
    kafka.clock.advance(minutes=5)
    wire = connect("member") if reconnects else wire
    rejoin = copy(JOIN)
    rejoin.member_id = member
    rows = [SyncGroupRequestAssignment(member, assignment("t"))]
    wire.ask(SyncGroupRequest("g", wire.ask(rejoin, 3).generation_id, member, assignments=rows), 2)
    kafka.clock.advance(minutes=12)
    assert "its last rebalance was 12 min ago" in kafka.report()


def test_the_time_in_which_the_machine_slept_counts(kafka, connect, monkeypatch):
    with Wire(kafka, "evening") as wire:
        wire.ask(produce("t"), 9)
    all_have_left(kafka)
    wall_ms = AdvanceableClock.wall_ms
    monkeypatch.setattr(AdvanceableClock, "wall_ms", lambda clock: wall_ms(clock) + 14 * 3_600_000)
    assert "evening  left 14 h ago" in kafka.report()
    connect("morning").ask(produce("t"), 9)
    assert re.search(r"morning  here for \d+ m?s ", kafka.report())


def test_a_lookup_by_time_is_named(kafka, connect):
    write(kafka, 1)
    wire = connect("replay")
    for timestamp, expected in (
        (-2, "connected, and neither wrote nor fetched records"),
        (1_700_000_000, "looked up the offsets of t at 1970-01-20 16:13:20 UTC"),
        (10**18, f"looked up the offsets of t at timestamp {10**18}, and found no record that recent"),
    ):
        topics = [ListOffsetsTopic("t", [ListOffsetsPartition(0, timestamp=timestamp)])]
        wire.ask(ListOffsetsRequest(-1, topics=topics), 5)
        assert texts(kafka) == [expected]


def test_a_raised_fetch_min_bytes_is_named(kafka, connect):
    for name, size in (("usual", 1), ("raised", 5000)):
        connect(name).ask(kit_client.fetch("t", min_bytes=size))
    assert text_of(kafka, "raised") == f"{text_of(kafka, 'usual')}; fetched with fetch.min.bytes=5000"


def test_aborted_records_are_named_only_for_a_consumer_that_gets_them(kafka, connect):
    producer = TransactionalProducer(connect("producer"))
    producer.init()
    assert producer.produce(T).error_code == 0
    plain = kafka.produce("t", "v").offset
    producer.end(commit=False)
    producer.at_rest()
    fetch(connect("all"), 0)
    fetch(connect("later"), plain)
    connect("committed").ask(kit_client.fetch("t", isolation_level=1))
    assert [name for name, _, text in account(kafka) if "including aborted ones" in text] == ["all"]


def test_a_retried_batch_counts_once(kafka, connect):
    request, wire = produce("t"), connect("shop")
    batch = build_batch([(None, b"v", [], -1)] * 3, producer_id=7, producer_epoch=0, base_sequence=0)
    request.topic_data[0].partition_data[0].records = bytes(batch)
    for _ in range(2):
        assert kit_client.errors(wire.ask(request, 9)) == {("t", 0): 0}
    assert texts(kafka) == ["wrote 3 records to t"]


@pytest.mark.parametrize("topic", ["t", "missing"])
def test_an_advertised_address_is_named_until_the_client_tries_to_write(topic):
    with socket.socket() as unreachable:
        unreachable.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{unreachable.getsockname()[1]}"
        settings = {"advertised.listeners": f"PLAINTEXT://{address}"}
        with KafkaBroker(topics=["t"], settings=settings) as kafka, Wire(kafka, "shop") as wire:
            look_up(wire, "t")
            assert f"was given the address {address} for broker 1, and did not come back" in text_of(kafka, "shop")
            wire.ask(produce(topic), 9)
            assert "address" not in text_of(kafka, "shop")


def test_a_connection_has_the_user_that_authenticated_or_tried_to(monkeypatch):
    users, find_clients = set(), combining.find_clients

    def watch(connections):
        connections = list(connections)
        users.update(connection.user for connection in connections)
        return find_clients(connections)

    monkeypatch.setattr(combining, "find_clients", watch)
    with KafkaBroker(users={"ann": "secret"}) as kafka:
        for user in (b"ann", b"bob"):
            with Wire(kafka) as wire:
                wire.ask(ApiVersionsRequest(), 0)
                wire.ask(SaslHandshakeRequest("PLAIN"), 1)
                wire.ask(SaslAuthenticateRequest(b"\0%s\0secret" % user), 1)
        kafka.report()
    assert users == {"ann", "bob"}


def test_a_tool_that_resets_offsets_has_not_read_a_members_records(kafka, connect):
    first = connect("first")
    join(first, "a")
    fetch(first, 0)
    assert first.ask(ConsumerGroupHeartbeatRequest("g", "a", -1), 1).error_code == 0
    write(kafka, 5)
    assert commit(connect("tool"), 5) == 0
    assert "it has not fetched 5 later records" in text_of(kafka, "first")
