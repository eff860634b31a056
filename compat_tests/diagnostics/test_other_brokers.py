"""Rules whose facts are spread over several brokers, and healthy clients that look similar to one broker."""

from contextlib import ExitStack, closing
from uuid import uuid4

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient
from kafka import KafkaProducer

from compat_tests.diagnostics.test_keys import MANY_KEYS, kafka_python, librdkafka, partitions_by_key
from compat_tests.diagnostics.test_positions import both_protocols, commit, consumer, events_by_rule, read, retry, run
from compat_tests.diagnostics.test_waiting_consumers import QUICK_HEARTBEATS, App, events_of
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.workbench.diagnostics import why_loop
from pykbroker.workbench.diagnostics.remote.queries_loop import Querier
from tests.support.raw_client import RawClient

pytestmark = pytest.mark.own_broker


@pytest.fixture
def kafka(kafka_cluster, monkeypatch):
    """Returns a cluster in which the group coordinator has no replica of `orders`."""
    monkeypatch.setattr(why_loop, "_MAX_QUERY_SECONDS", 8)  # for a slow machine
    kafka = kafka_cluster
    kafka.create_topic("orders", replicas=1)
    if kafka.coordinator("billing") == kafka.leader("orders", 0):
        kafka.move_leader("orders")
    for number in range(3):
        kafka.produce("orders", number)
    return kafka


def peek(kafka, offset):
    """Reads without a group's membership, but with the client id of the group's consumers."""
    settings = {"group.id": "unused", "client.id": "report", "enable.partition.eof": True, "fetch.wait.max.ms": 20}
    with closing(Consumer(kafka.client_config() | settings | {"enable.auto.commit": False})) as tool:
        tool.assign([TopicPartition("orders", 0, offset)])
        assert read(tool)


@both_protocols
def test_a_consumer_that_leaves_before_the_lookup_is_reported_as_stuck(kafka, protocol):
    run(kafka, commits=1, protocol=protocol)
    for _ in range(5):
        assert not events_by_rule(kafka)
        run(kafka, protocol=protocol)
    event = events_by_rule(kafka)["stuck_record"]
    assert "Group billing got offset 1 of orders-0 at least 5 times" in event.text
    run(kafka, commits=2, protocol=protocol)
    kafka.clock.advance(seconds=6)
    assert events_by_rule(kafka)["stuck_record"].ended


def test_a_consumer_that_keeps_seeking_is_reported_as_stuck(kafka):
    with consumer(kafka) as one:
        read(one)
        commit(one, 1)
        for _ in range(50):  # a retry may go unsampled
            retry(kafka, one, 2)
            if events := events_by_rule(kafka):
                break
    assert (events["stuck_record"].level, "got offset 2" in events["stuck_record"].text) == ("warning", True)


def test_a_tool_with_the_same_client_id_is_not_taken_for_the_group(kafka):
    run(kafka, commits=1)
    with consumer(kafka) as member:
        read(member)
        kafka.events()
        for _ in range(5):
            peek(kafka, 1)
            assert not events_by_rule(kafka)


def test_a_group_that_is_reset_after_each_run_is_not_reported(kafka):
    for _ in range(6):
        with consumer(kafka) as one:
            assert read(one) == [0, 1, 2]
            commit(one, 3)
            commit(one, 0)
        assert not events_by_rule(kafka)


def test_a_member_that_each_rebalance_sends_back_is_not_reported_as_stuck(kafka):
    run(kafka, commits=1)
    with consumer(kafka) as one:
        read(one)
        for _ in range(5):
            one.unsubscribe()
            one.subscribe(["orders"])
            assert read(one) == [1, 2]
            assert not events_by_rule(kafka)


def test_a_stuck_consumer_is_found_after_the_leader_has_changed(kafka):
    run(kafka, commits=1)
    with consumer(kafka) as one:
        read(one)
        kafka.clock.advance(seconds=20)
        [third] = {1, 2, 3} - {kafka.coordinator("billing"), kafka.leader("orders", 0)}
        kafka.move_leader("orders", to=third)
        for _ in range(50):
            retry(kafka, one, 1)
            if events_by_rule(kafka):
                break
        assert events_by_rule(kafka)["stuck_record"].group == "billing"


def test_no_commits_is_reported_unless_the_offsets_were_deleted(kafka):
    run(kafka, "audit", commits=3)
    admin = AdminClient(kafka.client_config())
    admin.delete_consumer_groups(["audit"])["audit"].result(60)
    for group in ("audit", "billing"):
        assert run(kafka, group) == [0, 1, 2]
    assert not events_by_rule(kafka)
    run(kafka)
    assert [(event.rule, event.group) for event in kafka.events()] == [("no_commits", "billing")]
    run(kafka, commits=3)
    assert events_by_rule(kafka)["no_commits"].ended


def test_new_group_ids_are_reported_unless_their_runs_overlap(kafka):
    with ExitStack() as stack:
        for _ in range(3):
            kafka.events()  # identifies the earlier consumers, which would otherwise look like the next one
            read(stack.enter_context(consumer(kafka, f"cache-{uuid4()}")))
    assert not events_by_rule(kafka)
    for _ in range(3):
        run(kafka, f"report-{uuid4()}", commits=3)
    assert "Client report came with 3 new group.ids" in events_by_rule(kafka)["changing_group_id"].text


@pytest.mark.parametrize("is_served", [False, True])
def test_a_start_at_the_end_is_a_warning_until_any_leader_has_a_new_record(kafka, is_served):
    kafka.create_topic("wide", partitions=3, replicas=1)
    kafka.produce("wide", "old", partition=0)
    with consumer(kafka, reset="latest") as one:
        one.subscribe(["wide"])
        for _ in range(3):
            assert read(one) == []
        if not is_served:
            assert "end of wide and skips at least 1 older record" in events_by_rule(kafka)["starts_at_end"].text
        kafka.events()
        kafka.produce("wide", "new", partition=1)
        events = events_by_rule(kafka).values()
        assert [(event.level, event.ended) for event in events] == ([] if is_served else [("info", False)])


@pytest.mark.kafka(settings=QUICK_HEARTBEATS)
def test_a_paused_member_causes_no_query_until_records_are_waiting(kafka, monkeypatch):
    with ExitStack() as stack:
        app = App(kafka, stack)
        app.librdkafka("orders", group_protocol="consumer")
        app.consumer.commit([app.read() for _ in range(3)][-1], asynchronous=False)
        app.consumer.pause(app.consumer.assignment())
        app.live(20, "ConsumerGroupHeartbeat", step=10)
        with monkeypatch.context() as patch:
            queries = []
            patch.setattr(Querier, "_value", lambda _, query: queries.append(query))
            app.live(50, "ConsumerGroupHeartbeat", step=10)
        assert not queries
        assert not events_of(kafka, "stalled_member")
        kafka.produce("orders", "x")
        (event,) = app.live_until_stalled("ConsumerGroupHeartbeat")
        assert "Client app holds orders-0 in group billing but has fetched nothing" in event.text


@pytest.mark.kafka(settings={"num.partitions": 3})
def test_a_misspelt_topic_is_reported_by_a_broker_that_does_not_serve_the_group(kafka):
    [third] = {1, 2, 3} - {kafka.coordinator("billing"), kafka.leader("orders", 0)}
    with consumer(kafka) as one:
        read(one)
        write_through(kafka, third, "odrers")
        kafka.events()
        kafka.clock.advance(seconds=6)
        assert "Group billing reads orders" in kafka.wait_for_event("misspelt_topic", timeout=60).text


def write_through(kafka, broker, topic):
    """Makes `broker` auto-create the topic, and then writes to each of its partitions."""
    with RawClient(kafka.bootstrap_servers.split(",")[broker - 1]) as client:
        client.ask(MetadataRequest([MetadataRequestTopic(name=topic)], allow_auto_topic_creation=True), 12)
    with closing(KafkaProducer(**kafka.client_kwargs())) as producer:
        for partition in range(3):
            producer.send(topic, b"x", partition=partition).get(60)


@pytest.mark.parametrize("shares_keys", [True, False])
def test_a_split_key_is_reported_if_each_partition_has_another_leader(kafka, shares_keys):
    kafka.delete_topic("orders")
    kafka.create_topic("orders", partitions=3, replicas=1)
    assert len({kafka.leader("orders", number) for number in range(3)}) == 3
    kafka_python(kafka, MANY_KEYS)
    librdkafka(kafka, MANY_KEYS if shares_keys else [b"other-" + key for key in MANY_KEYS])
    events = kafka.events()
    assert {(event.rule, event.client) for event in events} == ({("split_key", "shop")} if shares_keys else set())
    for event in events:
        assert len(partitions_by_key(kafka)[event.text.split("'")[1].encode()]) == 2
