"""One key in two partitions: two partitioners are reported, and other causes are not."""

from contextlib import closing

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewPartitions
from kafka import KafkaProducer
from kafka.partitioner.default import murmur2

pytestmark = pytest.mark.own_broker
KEYS = [b"user-%d" % number for number in range(5)]
MANY_KEYS = [b"user-%d" % number for number in range(30)]


@pytest.fixture(autouse=True)
def orders(kafka):
    kafka.create_topic("orders", partitions=6)


def librdkafka(kafka, keys, client="shop", choose=None, one_by_one=False, **settings):
    """Sends the keys with a short-lived producer. `choose` returns the partition for a key's position."""
    producer = Producer(kafka.client_config() | {"client.id": client} | settings)
    producer.list_topics("orders", 30)
    for number, key in enumerate(keys):
        producer.produce("orders", b"x", key, partition=choose(number) if choose else -1)
        assert not one_by_one or producer.flush(30) == 0
    assert producer.flush(30) == 0


def kafka_python(kafka, keys, client="billing", choose=None, one_by_one=False, **settings):
    with closing(KafkaProducer(**kafka.client_kwargs(), client_id=client, linger_ms=20, **settings)) as producer:
        for number, key in enumerate(keys):
            sent = producer.send("orders", b"x", key, partition=choose(number) if choose else None)
            if one_by_one:
                sent.get(30)
        producer.flush(30)


def partitions_by_key(kafka):
    records = kafka.records("orders")
    return {key: {one.partition for one in records if one.key == key} for key in {one.key for one in records}}


def assert_split_but_silent(kafka):
    assert any(len(partitions) > 1 for partitions in partitions_by_key(kafka).values())
    assert kafka.events() == []


@pytest.mark.parametrize("one_by_one", [False, True])
@pytest.mark.parametrize("codec", [None, "gzip"])
def test_different_default_partitioners_are_reported(kafka, one_by_one, codec):
    kafka_python(kafka, KEYS, one_by_one=one_by_one, compression_type=codec)
    librdkafka(kafka, KEYS[::-1], one_by_one=one_by_one, **{"compression.type": codec or "none"})
    [event] = kafka.events()
    assert (event.rule, event.topic, event.client) == ("split_key", "orders", "shop")
    assert len(partitions_by_key(kafka)[event.text.split("'")[1].encode()]) == 2
    assert "from client billing and in partition" in event.text
    assert "the first uses murmur2 (the default of Java and kafka-python) and the second CRC32" in event.text
    assert event.text.endswith("Set partitioner=murmur2_random in client shop.")


def test_single_split_key_is_reported_and_escaped(kafka):
    key = b"\x1b[2J\n" + b"k" * 500
    librdkafka(kafka, [key])
    kafka_python(kafka, [key])
    [event] = kafka.events()
    assert event.text.startswith(rf"Key '\x1b[2J\n{'k' * 35}…' of orders arrives in partition")


@pytest.mark.parametrize(("partitioner", "name"), [("murmur2_random", "murmur2"), ("fnv1a_random", "FNV-1a")])
def test_two_partitioners_behind_one_client_id_are_reported(kafka, partitioner, name):
    librdkafka(kafka, KEYS, partitioner=partitioner)
    librdkafka(kafka, KEYS)
    [event] = kafka.events()
    assert f"the first uses {name}" in event.text
    assert f"Set partitioner={partitioner} in client shop at 127.0.0.1:" in event.text


def test_unknown_partitioner_is_reported(kafka):
    librdkafka(kafka, MANY_KEYS)
    kafka_python(kafka, MANY_KEYS, choose=lambda number: number % 6)
    [event] = kafka.events()
    assert "the second another partitioner" in event.text
    assert event.text.endswith("Configure the same partitioner in client billing.")


def test_the_advised_setting_ends_the_problem(kafka):
    kafka_python(kafka, KEYS)
    librdkafka(kafka, KEYS)
    kafka.events()
    kafka.clock.advance(minutes=6)
    librdkafka(kafka, KEYS, partitioner="murmur2_random")
    kafka_python(kafka, KEYS)
    assert [(one.count, one.ended) for one in kafka.events()] == [(1, True)]


def test_different_partitioners_with_different_keys_are_not_reported(kafka):
    kafka_python(kafka, MANY_KEYS[:15])
    librdkafka(kafka, MANY_KEYS[15:])
    assert kafka.events() == []


def test_producer_that_chooses_its_partitions_is_not_reported(kafka):
    kafka_python(kafka, KEYS)
    librdkafka(kafka, KEYS * 6, choose=lambda number: number % 6)
    assert_split_but_silent(kafka)


@pytest.mark.parametrize("keys", [KEYS[:1], KEYS])
def test_one_producer_per_partition_is_not_reported(kafka, keys):
    for partition in range(6):
        librdkafka(kafka, keys, f"shard-{partition}", choose=lambda _, partition=partition: partition)
    assert_split_but_silent(kafka)


def add_partitions(kafka):
    admin = AdminClient(kafka.client_config())
    admin.create_partitions([NewPartitions("orders", 7)])["orders"].result(30)


@pytest.mark.parametrize("send_later", [kafka_python, librdkafka])
def test_keys_split_by_added_partitions_are_not_reported(kafka, send_later):
    kafka_python(kafka, MANY_KEYS, "before")
    add_partitions(kafka)
    send_later(kafka, MANY_KEYS)
    assert_split_but_silent(kafka)


def test_producer_with_a_stale_partition_count_is_not_reported(kafka):
    with closing(KafkaProducer(**kafka.client_kwargs(), client_id="before")) as producer:
        producer.send("orders", b"x").get(30)
        add_partitions(kafka)
        # The producer may refresh its metadata at any time, so it gets the partitions of the old count explicitly.
        for key in MANY_KEYS:
            producer.send("orders", b"x", key, partition=(murmur2(key) & 0x7FFFFFFF) % 6).get(30)
        kafka_python(kafka, MANY_KEYS)
        assert_split_but_silent(kafka)


def test_keys_in_a_recreated_topic_are_not_reported(kafka):
    kafka_python(kafka, KEYS)
    admin = AdminClient(kafka.client_config())
    admin.delete_topics(["orders"])["orders"].result(30)
    kafka.create_topic("orders", partitions=6)
    librdkafka(kafka, KEYS)
    assert kafka.events() == []


def test_split_key_is_reported_in_a_cluster_if_one_broker_leads_both_partitions(kafka_cluster):
    kafka_cluster.create_topic("orders", partitions=6)
    kafka_python(kafka_cluster, MANY_KEYS)
    librdkafka(kafka_cluster, MANY_KEYS)
    assert {(one.rule, one.client) for one in kafka_cluster.events()} == {("split_key", "shop")}
