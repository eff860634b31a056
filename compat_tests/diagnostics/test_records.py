"""Diagnoses for records that are rejected, slow or unreadable."""

import re
import subprocess
import sys
import time

import pytest
from confluent_kafka import Producer

pytestmark = pytest.mark.own_broker
AVRO = b"\0\0\0\0\x07\x0aalice"


def producer(kafka, client="app", **settings):
    dotted = {name.replace("_", "."): value for name, value in settings.items()}
    return Producer({**kafka.client_config(), "client.id": client, "linger.ms": 10_000, **dotted})


def send(client, *values, topic="orders", **fields):
    """Produces the values, and returns the names of the delivery errors."""
    errors = []
    for value in values:
        client.produce(topic, value, on_delivery=lambda error, _: errors.append(error), **fields)
    client.list_topics(topic, 20)  # otherwise the client may wait a second before it looks up the leader
    assert client.flush(60) == 0
    return {error.name() for error in errors if error}


def diagnoses(kafka, after=0):
    if after:
        kafka.events()
        kafka.clock.advance(seconds=after)
    return [f"{one.rule}: {one.text}" for one in kafka.events()]


def test_one_oversized_record_among_many_is_reported(kafka):
    kafka.create_topic("orders")
    app = producer(kafka, message_max_bytes=3_000_000)
    for _ in range(10):
        send(app, b"small")
    assert send(app, bytes(2_000_000)) == {"MSG_SIZE_TOO_LARGE"}
    send(app, b"small")
    [text] = diagnoses(kafka)
    assert text.startswith("too_large: Client app sent 1 record in a batch of 2,000,0")
    assert "to orders, which refuses more than 1,048,588 (max.message.bytes)" in text
    [advice] = re.findall("`pykbroker (.+)`", text)
    subprocess.run([sys.executable, "-m", "pykbroker", *advice.split(), "-b", kafka.bootstrap_servers], check=True)
    assert send(app, bytes(2_000_000)) == set()


@pytest.mark.parametrize("is_split", [False, True])
def test_oversized_batch_is_reported_unless_it_is_resent_in_smaller_ones(kafka, is_split):
    kafka.create_topic("orders", settings={"max.message.bytes": 1000})
    app = producer(kafka)
    send(app, b"first")
    assert send(app, bytes(600), bytes(600)) == {"MSG_SIZE_TOO_LARGE"}
    if is_split:
        assert send(app, bytes(600)) == send(app, bytes(600)) == set()
    assert ["Lower the producer's batch.size" in one for one in diagnoses(kafka, after=6)] == (
        [] if is_split else [True]
    )


def test_too_few_replicas_are_reported_only_if_it_outlasts_a_restart(kafka_cluster):
    kafka = kafka_cluster
    kafka.create_topic("orders", replicas=3, settings={"min.insync.replicas": 3})
    follower = 3 if kafka.leader("orders", 0) != 3 else 2
    kafka.stop(follower)
    app = producer(kafka, retries=0)
    assert any(send(app, b"x") == {"NOT_ENOUGH_REPLICAS"} for _ in range(20))
    assert diagnoses(kafka) == []
    assert diagnoses(kafka, after=11) == [
        "below_min_isr: Partition orders-0 refuses records with acks=all: it has 2 of 3 replicas in sync "
        f"(min.insync.replicas=3). Start broker {follower}."
    ]


def test_missing_key_in_a_compacted_topic_is_reported(kafka):
    kafka.create_topic("orders", settings={"cleanup.policy": "compact"})
    app = producer(kafka)
    send(app, b"x", key="a")
    assert diagnoses(kafka) == []
    assert send(app, b"x") == {"INVALID_RECORD"}
    [text] = diagnoses(kafka)
    assert text.startswith("missing_key: Client app sends records without a key to orders")


@pytest.mark.parametrize(
    ("factor", "settings", "unit", "effect"),
    [
        (1, {}, "seconds", "have expired already"),
        (10**6, {}, "microseconds", "refuses them (message.timestamp.after.max.ms)"),
        (10**9, {"message.timestamp.after.max.ms": 2**63 - 1}, "nanoseconds", "never expire"),
    ],
)
def test_timestamps_in_the_wrong_unit_are_reported(kafka, factor, settings, unit, effect):
    kafka.create_topic("orders", settings=settings)
    send(producer(kafka), bytes(100_000), timestamp=int(time.time()) * factor)
    [text] = diagnoses(kafka)
    assert f"probably {unit}:" in text
    assert effect in text


@pytest.mark.parametrize(
    ("factor", "settings"), [(500, {}), (1, {"retention.ms": -1}), (1, {"message.timestamp.type": "LogAppendTime"})]
)
def test_old_data_and_harmless_timestamps_are_not_reported(kafka, factor, settings):
    kafka.create_topic("orders", settings=settings)
    assert not send(producer(kafka), b"x", timestamp=int(time.time()) * factor)
    assert diagnoses(kafka) == []


def send_for_a_minute(kafka, keys):
    kafka.create_topic("orders", partitions=3)
    app = producer(kafka)
    for key in keys:
        assert diagnoses(kafka, after=13) == []
        send(app, *[b"x"] * 250, key=key, partition=2)


def test_one_key_for_all_records_is_reported_without_the_key(kafka):
    send_for_a_minute(kafka, ["secret"] * 6)
    [text] = diagnoses(kafka)
    assert "the same key: partition 2 of orders got 1,250 of 1,250 records" in text
    assert "secret" not in text


@pytest.mark.parametrize("keys", [[None] * 6, "abcdea"])
def test_hot_partition_without_a_common_key_is_not_reported(kafka, keys):
    send_for_a_minute(kafka, keys)
    assert diagnoses(kafka) == []


def test_new_producer_for_each_record_is_reported(kafka):
    kafka.create_topic("orders")
    for number in range(100):
        send(producer(kafka, f"producer-{number}"), b"x")
        if diagnoses(kafka):
            break
    [text] = diagnoses(kafka)
    assert text.startswith("producer_per_record: Client producer opened 21 connections in")


@pytest.mark.parametrize("case", ["own topics", "by hand", "side by side", "two records"])
def test_other_short_lived_producers_are_not_reported(kafka, case):
    kafka.create_topic("orders")
    apps = []
    for number in range(24):
        apps.append(producer(kafka))
        topic = kafka.create_topic() if case == "own topics" else "orders"
        send(apps[-1], *[b"x"] * (2 if case == "two records" else 1), topic=topic)
        if case != "side by side":
            apps.clear()
        if case == "by hand" and number == 12:
            kafka.clock.advance(seconds=11)
    apps.clear()
    assert diagnoses(kafka, after=1) == []


@pytest.mark.parametrize(("codec", "acks"), [("none", 0), ("gzip", -1)])
def test_plain_json_among_values_with_a_schema_id_is_reported(kafka, codec, acks):
    kafka.create_topic("orders")
    send(producer(kafka, compression_type=codec), *[AVRO] * 100)
    app = producer(kafka, "script", compression_type=codec, acks=acks)
    send(app, b'{"name": "alice"}' + b" " * 500)
    assert kafka.wait_for_event("mixed_formats").text.startswith("Client script writes plain JSON to orders, where")


@pytest.mark.parametrize(
    ("topic", "usual", "other", "headers"),
    [
        ("orders", AVRO, None, {}),
        ("orders", AVRO, b"{}", {"__value_schema_id": "7"}),
        ("orders.DLT", AVRO, b"{}", {}),
        ("orders", (10**12).to_bytes(8), b"{}", {}),
    ],
    ids=["tombstone", "id in a header", "dead letters", "numbers"],
)
def test_harmless_format_mixtures_are_not_reported(kafka, topic, usual, other, headers):
    kafka.create_topic(topic)
    send(producer(kafka), *[usual] * 10, topic=topic)
    send(producer(kafka, "script"), other, topic=topic, headers=headers)
    assert diagnoses(kafka) == []
