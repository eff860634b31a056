"""A partition's leader diagnoses a group's position although another broker coordinates the group."""

import re
import time
from contextlib import closing

import pytest
from kafka import KafkaConsumer, TopicPartition

from compat_tests.diagnostics.test_positions import both_protocols, consumer, events_by_rule, read, run

pytestmark = pytest.mark.own_broker


@pytest.fixture
def kafka(kafka_cluster):
    """Returns a cluster in which the group coordinator has no replica of `orders`."""
    kafka = kafka_cluster
    kafka.create_topic("orders", replicas=1, settings={"retention.ms": 3_600_000})
    for number in range(3):
        kafka.produce("orders", number)
    run(kafka, "audit", commits=1, client="audit")
    if kafka.coordinator("audit") == kafka.leader("orders", 0):
        kafka.move_coordinator("audit")
    assert kafka.coordinator("billing") != kafka.leader("orders", 0)
    return kafka


def wait_for(kafka, one, rule):
    deadline = time.monotonic() + 60
    # The clock is not advanced until the coordinators have responded, so that the leader's query cannot time out.
    while not re.search(r"^(why|perhaps): Group", kafka.report(), re.MULTILINE):
        assert time.monotonic() < deadline
        one.poll(0.2)
    return events_by_rule(kafka)[rule]


@both_protocols
def test_only_the_group_that_was_reset_to_the_end_is_reported(kafka, protocol):
    run(kafka, "audit", commits=3, client="audit")
    with closing(KafkaConsumer("orders", group_id="audit", fetch_max_wait_ms=20, **kafka.client_kwargs())) as healthy:
        healthy.end_offsets([orders := TopicPartition("orders", 0)])  # to the leader, this looks like a reset
        deadline = time.monotonic() + 60
        while not healthy.assignment() or healthy.highwater(orders) is None:
            assert time.monotonic() < deadline
            healthy.poll(200)
        with consumer(kafka, reset="latest", protocol=protocol) as one:
            assert read(one) == []
            assert "billing began at the end of orders and skips 3" in wait_for(kafka, one, "starts_at_end").text
            assert [event.group for event in kafka.events()] == ["billing"]


def test_missed_records_are_reported_until_a_record_arrives(kafka):
    kafka.clock.advance(hours=2)
    with consumer(kafka, "audit") as one:
        assert read(one) == []
        assert "audit came too late for 2 records of orders-0" in wait_for(kafka, one, "missed_records").text
        kafka.clock.advance(minutes=2)
        assert not events_by_rule(kafka)["missed_records"].ended
        kafka.produce("orders", "new")
        assert events_by_rule(kafka)["missed_records"].ended
