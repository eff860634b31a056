"""Diagnoses for stale ids, fenced producers, missing ACLs, full disks and repeated errors."""

import threading
import time
from contextlib import closing

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AclBinding, AdminClient
from kafka import KafkaAdminClient
from kafka.admin import NewTopic
from kafka.errors import InvalidReplicationFactorError, TopicAlreadyExistsError

from pykbroker import system
from pykbroker.broker.log import housekeeping_loop
from pykbroker.testing import KafkaBroker
from tests.support import subscriptions

pytestmark = pytest.mark.own_broker
with_authorizer = pytest.mark.kafka(
    users={"admin": "secret", "alice": "secret"},
    settings={"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
)


def reported_rules(kafka):
    return [one.rule for one in kafka.events()]


def config(kafka, user=None, **more):
    return kafka.client_config(user) | {"client.id": "app"} | {key.replace("_", "."): more[key] for key in more}


def send(producer):
    producer.produce("orders", b"x")
    assert producer.flush(60) == 0


def subscribed(kafka, user=None, **more):
    consumer = Consumer(config(kafka, user, group_id="billing", **more))
    consumer.subscribe(["orders"])
    return closing(consumer)


def in_transaction(kafka):
    producer = Producer(config(kafka, transactional_id="shop-tx"))
    producer.init_transactions(60)
    producer.list_topics("orders", 20)
    producer.begin_transaction()
    send(producer)
    return producer


def add_acl(kafka, operation, permission="ALLOW"):
    admin = AdminClient(kafka.client_config("admin"))
    acl = AclBinding("TOPIC", "orders", "LITERAL", "User:alice", "*", operation, permission)
    admin.create_acls([acl])[acl].result(60)


def create(admin, replicas):
    admin.create_topics([NewTopic("bills", 1, replicas)])


@pytest.fixture(autouse=True)
def orders(kafka):
    kafka.create_topic("orders")


@pytest.fixture
def admin(kafka):
    with closing(KafkaAdminClient(**kafka.client_kwargs(), client_id="setup")) as admin:
        yield admin


def emptied(broker):
    port = int(broker.bootstrap_servers.rpartition(":")[2])
    broker.close()
    return KafkaBroker(port=port)


def test_producer_from_an_earlier_cluster_is_reported():
    with KafkaBroker() as before:
        producer = Producer(config(before, enable_idempotence=True))
        send(producer)
        with emptied(before) as kafka:
            producer.produce("orders", b"x")
            assert kafka.wait_for_event("earlier_cluster").text.startswith("Client app still has ids from an earlier")


def test_member_from_an_earlier_cluster_is_reported():
    with KafkaBroker() as before:
        before.create_topic("orders")
        with subscribed(
            before, heartbeat_interval_ms=100, auto_offset_reset="earliest", enable_auto_commit=False
        ) as one:
            before.produce("orders", "x")
            assert one.poll(60).value() == b"x"
            with emptied(before) as kafka:
                assert kafka.wait_for_event("earlier_cluster").group == "billing"
                # close() can hang if a revocation is pending and the subscribed topic is gone (librdkafka#4041).
                deadline = time.monotonic() + 60
                while one.assignment():
                    assert time.monotonic() < deadline
                    one.poll(0.05)
                one.close()


def test_restart_with_the_same_data_is_not_reported(kafka):
    producer = Producer(config(kafka, enable_idempotence=True))
    send(producer)
    kafka.stop(1)
    kafka.start(1)
    send(producer)
    assert reported_rules(kafka) == []


def test_two_producers_with_one_transactional_id_are_reported(kafka):
    older, newer = in_transaction(kafka), in_transaction(kafka)
    newer.commit_transaction(60)
    assert reported_rules(kafka) == []  # so far it looks like a restart
    with pytest.raises(KafkaException):
        older.commit_transaction(60)
    assert reported_rules(kafka) == ["shared_transactional_id"]
    assert "transactional.id=shop-tx" in kafka.events()[0].text


def test_transaction_timeout_is_not_mistaken_for_a_second_producer(kafka):
    in_transaction(kafka).abort_transaction(60)
    producer = in_transaction(kafka)
    assert reported_rules(kafka) == []
    kafka.clock.advance(seconds=75)
    with pytest.raises(KafkaException):
        producer.commit_transaction(60)
    assert reported_rules(kafka) == ["transaction_timeout"]
    assert "shop-tx stayed open for more than 60 s (transaction.timeout.ms)" in kafka.events()[0].text


@with_authorizer
def test_missing_group_acl_is_reported(kafka):
    add_acl(kafka, "READ")
    with subscribed(kafka, "alice"):
        assert kafka.wait_for_event("missing_permission").text == (
            "Client app (User:alice) lacks the permission DESCRIBE on group billing. "
            "Add an ACL: READ for a consumer includes DESCRIBE."
        )


@with_authorizer
def test_deny_acl_is_reported(kafka):
    add_acl(kafka, "ALL")
    add_acl(kafka, "WRITE", "DENY")
    send(Producer(config(kafka, "alice")))
    [event] = kafka.events()
    assert event.text.endswith("WRITE on topic orders. Remove the ACL that denies it.")


@with_authorizer
def test_idempotent_producer_under_a_deny_acl_is_not_told_to_add_an_acl(kafka):
    add_acl(kafka, "ALL")
    add_acl(kafka, "WRITE", "DENY")
    producer = Producer(config(kafka, "alice", enable_idempotence=True))
    producer.list_topics(timeout=60)
    event = kafka.wait_for_event("missing_permission")
    assert event.text.endswith("Check the ACLs: one must allow WRITE on its topic, and none may deny it.")


@with_authorizer
def test_listing_topics_without_permissions_is_not_reported(kafka):
    assert AdminClient(config(kafka, "alice")).list_topics(timeout=60).topics == {}
    assert reported_rules(kafka) == []


def test_an_injected_full_disk_is_reported_as_a_fault(kafka):
    producer = Producer(config(kafka))
    send(producer)
    kafka.full_disk()
    producer.produce("orders", b"x")
    text = kafka.wait_for_event("full_disk").text
    assert "is full because of the injected fault full_disk" in text


def test_low_disk_space_is_reported_only_if_topics_grow(monkeypatch):
    checks = threading.Semaphore(0)

    def disk_space(_):
        checks.release()
        return 10**9, 5000

    monkeypatch.setattr(system, "disk_space", disk_space)
    monkeypatch.setattr(housekeeping_loop, "SPACE_CHECK_MS", 20)
    monkeypatch.setattr(housekeeping_loop, "is_in_kit", lambda: False)  # a kit does not check the free space
    with KafkaBroker() as kafka:
        assert all(checks.acquire(timeout=60) for _ in range(3))
        assert reported_rules(kafka) == []
        kafka.produce("orders", bytes(20_000))
        assert "has 5 kB left, and topics grew by 20 kB" in kafka.wait_for_event("full_disk").text


def test_error_is_reported_when_it_repeats(kafka, admin):
    for _ in range(3):
        assert reported_rules(kafka) == []
        with pytest.raises(InvalidReplicationFactorError):
            create(admin, 3)
    [event] = kafka.events()
    assert "setup sent CreateTopics for topic bills and was refused with INVALID_REPLICATION_FACTOR" in event.text


def test_error_is_reported_when_the_client_gives_up(kafka):
    producer = Producer(config(kafka, transactional_id="shop-tx", transaction_timeout_ms=3_600_000))
    with pytest.raises(KafkaException):
        producer.init_transactions(60)
    del producer
    assert "transaction.timeout.ms to at most 900000" in kafka.wait_for_event("repeated_error").text


def test_fixed_error_and_topic_already_exists_are_not_reported(kafka, admin):
    with pytest.raises(InvalidReplicationFactorError):
        create(admin, 3)
    create(admin, 1)
    for _ in range(3):
        with pytest.raises(TopicAlreadyExistsError):
            create(admin, 1)
    admin.close()
    assert reported_rules(kafka) == []


@pytest.mark.kafka(version="3.9")
def test_describing_a_group_with_a_fallback_is_not_reported(kafka):
    admin = AdminClient(config(kafka))
    for _ in range(3):
        admin.describe_consumer_groups(["billing"])["billing"].result(60)
        assert reported_rules(kafka) == []
    assert len(kafka.requests("ConsumerGroupDescribe")) == 3


@pytest.mark.kafka(settings={"group.coordinator.rebalance.protocols": "classic"}, topics=["orders"])
def test_a_rejected_group_protocol_is_over_once_the_client_has_fallen_back(kafka):
    with subscribed(kafka, group_protocol="consumer"):
        kafka.wait_for_request("ConsumerGroupHeartbeat")
    assert "ConsumerGroupHeartbeat" in kafka.wait_for_event("repeated_error").text
    with subscriptions.subscribed(config(kafka, group_id="billing"), "orders"):
        kafka.wait_for_request("SyncGroup")
        assert [event.ended for event in kafka.events()] == [True]


def test_timestamps_hours_in_the_future_are_reported_as_a_repeated_error(kafka):
    producer = Producer(kafka.client_config())
    for _ in range(3):
        producer.produce(kafka.create_topic("orders"), b"x", timestamp=int((time.time() + 7200) * 1000))
        assert producer.flush(30) == 0
        events = kafka.events()
    assert [event.rule for event in events] == ["repeated_error"]
    assert "message.timestamp.after.max.ms" in events[0].text
