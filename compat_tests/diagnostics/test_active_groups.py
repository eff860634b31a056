"""Attempts to reset or delete a group that has members."""

import time
from contextlib import closing, contextmanager, suppress

import pytest
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaException, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient
from kafka import KafkaAdminClient
from kafka import TopicPartition as Partition

from pykbroker.protocol.messages.alter_share_group_offsets import (
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsRequestTopic,
)
from pykbroker.protocol.messages.delete_share_group_offsets import (
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsRequestTopic,
)
from tests.support.kit_client import Wire

pytestmark = pytest.mark.own_broker
both_protocols = pytest.mark.parametrize("protocol", ["classic", "consumer"])


@contextmanager
def member(kafka, protocol="classic", client="worker", **settings):
    kafka.produce(kafka.create_topic("orders"), "x")
    own = {"group.id": "billing", "client.id": client, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    with closing(Consumer(kafka.client_config() | own | {"enable.auto.commit": False} | settings)) as consumer:
        consumer.subscribe(["orders"])
        assert consumer.poll(30).value() == b"x"
        consumer.commit(asynchronous=False)
        yield consumer


def reset(kafka):
    admin = AdminClient(kafka.client_config() | {"client.id": "ops"})
    offsets = ConsumerGroupTopicPartitions("billing", [TopicPartition("orders", 0, 0)])
    with suppress(KafkaException):
        admin.alter_consumer_group_offsets([offsets])["billing"].result(30)


def delete_group(kafka):
    admin = AdminClient(kafka.client_config() | {"client.id": "ops"})
    with suppress(KafkaException):
        admin.delete_consumer_groups(["billing"])["billing"].result(30)


def delete_offsets(kafka, topic="orders"):
    with closing(KafkaAdminClient(**kafka.client_kwargs(), client_id="ops")) as admin:
        admin.delete_group_offsets("billing", [Partition(topic, 0)])


@both_protocols
@pytest.mark.parametrize(
    ("attempt", "text"),
    [
        (reset, "reset the offsets of group billing (UNKNOWN_MEMBER_ID), because the group has 1 member"),
        (delete_group, "delete group billing (NON_EMPTY_GROUP), because the group has 1 member"),
        (
            delete_offsets,
            "delete offsets of group billing (GROUP_SUBSCRIBED_TO_TOPIC), "
            "because the group has 1 member subscribed to orders",
        ),
    ],
    ids=["reset", "delete_group", "delete_offsets"],
)
def test_an_attempt_is_reported_until_the_members_have_left(kafka, protocol, attempt, text):
    with member(kafka, protocol):
        attempt(kafka)
        [event] = kafka.events()
        assert (event.rule, event.group, event.client, event.ended) == ("group_not_empty", "billing", "ops", False)
        assert event.text.startswith(f"Client ops failed to {text}: worker. Stop that member, then try again.")
        assert kafka.committed("billing", "orders") == {0: 1}
    attempt(kafka)
    assert [(one.count, one.ended) for one in kafka.events()] == [(1, True)]
    assert kafka.committed("billing", "orders") != {0: 1}


def test_attempt_is_reported_by_the_coordinator_of_a_cluster(kafka_cluster):
    with member(kafka_cluster):
        reset(kafka_cluster)
        assert [one.rule for one in kafka_cluster.events()] == ["group_not_empty"]


def test_attempts_on_an_active_share_group_are_reported(kafka):
    settings = {"group.id": "billing", "client.id": "worker"}
    with closing(ShareConsumer(kafka.client_config() | settings)) as consumer:
        consumer.subscribe([kafka.create_topic("orders")])
        deadline = time.monotonic() + 60
        while not kafka.requests("ShareFetch"):
            assert time.monotonic() < deadline
            consumer.poll(0.1)
        delete_group(kafka)
        with Wire(kafka, "ops") as wire:  # the Python clients do not have these two requests
            wire.ask(AlterShareGroupOffsetsRequest("billing", [AlterShareGroupOffsetsRequestTopic("orders")]), 0)
            wire.ask(DeleteShareGroupOffsetsRequest("billing", [DeleteShareGroupOffsetsRequestTopic("orders")]), 0)
        assert [one.text.partition(". ")[0] for one in kafka.events()] == [
            f"Client ops failed to {action} group billing (NON_EMPTY_GROUP), because the group has 1 member: worker"
            for action in ("delete", "reset the offsets of", "delete offsets of")
        ]


def test_deleting_the_offsets_of_another_topic_is_not_reported(kafka):
    with member(kafka):
        delete_offsets(kafka, kafka.create_topic("bills"))
        assert kafka.events() == []


@both_protocols
def test_late_commit_of_a_former_member_is_not_reported(kafka, protocol):
    with member(kafka, protocol) as former:
        former.unsubscribe()
        while former.assignment():
            former.poll(0.05)
        with member(kafka, protocol, "successor"):
            with pytest.raises(KafkaException, match="UNKNOWN_MEMBER_ID"):
                former.commit(offsets=[TopicPartition("orders", 0, 1)], asynchronous=False)
            assert kafka.events() == []
