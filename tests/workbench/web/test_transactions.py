"""Tests what /api/transactions says that open transactions block."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.support.group_clients import create, settings
from tests.support.http_broker import served
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def api():
    with served() as api:
        yield api


def producer_of(api, name):
    producer = Producer(settings(api, transactional_id=name))
    producer.list_topics(timeout=60)
    producer.init_transactions(60)
    return producer


def begin(producer, topic, partitions=1):
    producer.begin_transaction()
    for partition in range(partitions):
        producer.produce(topic, "x", partition=partition)
    assert producer.flush(60) == 0
    return producer


def described(api, name):
    [transaction] = api.get("transactions", match=name)["transactions"]
    return transaction


def exactly(records):
    return {"records": records, "is_exact": True, "held_back": 0}


def test_each_open_transaction_counts_records_without_markers_and_aborted_ones(api):
    create(api, "t", partitions=1)
    older, other = begin(producer_of(api, "older"), "t"), producer_of(api, "other")
    for _ in range(3):
        begin(other, "t").commit_transaction(60)
    younger = begin(producer_of(api, "younger"), "t")
    begin(other, "t").abort_transaction(60)
    begin(other, "t").commit_transaction(60)
    assert [described(api, name)["blocks"] for name in ("older", "younger")] == [exactly(6), exactly(2)]
    [held] = api.get("transactions")["held"]
    assert (held["transaction"], held["records"]) == ("older", exactly(6))
    for producer in older, younger:
        producer.commit_transaction(60)
    eventually(lambda: not api.get("transactions")["held"])


def test_all_partitions_are_added_up(api):
    create(api, "wide", partitions=120)
    producer = begin(producer_of(api, "wide"), "wide", 120)
    assert described(api, "wide")["blocks"] == exactly(120)
    assert api.get("transactions")["held_total"] == 120
    producer.abort_transaction(60)


def test_offsets_in_a_transaction_name_their_group(api):
    create(api, "input", partitions=1)
    producer = begin(producer_of(api, "offsets"), "input", 0)
    with closing(Consumer(settings(api, "billing"))) as consumer:
        producer.send_offsets_to_transaction([TopicPartition("input", 0, 0)], consumer.consumer_group_metadata(), 60)
    assert described(api, "offsets")["groups"] == ["billing"]
    producer.commit_transaction(60)
    eventually(lambda: not described(api, "offsets")["groups"])
