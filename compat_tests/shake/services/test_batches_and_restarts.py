"""Services that take batches, or need a restart. The name of each test begins with its expected result."""

from contextlib import closing, suppress

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from on_confluent_kafka import write
from test_losses import BILLING, DEAD_LETTERS, declared, in_thread, writes

SERVICE = {**BILLING, **DEAD_LETTERS, "wait_seconds": 2}
pytestmark = pytest.mark.kafka(topics=["orders", "bills", "dead"], service=SERVICE)


def serving_batches(kafka, handle, reset):
    """Calls `handle` with the producer and each batch, and commits, until it raises KafkaException."""

    def serve(settings, stopping):
        config = {"group.id": "billing", "auto.offset.reset": reset, "enable.auto.commit": False}
        producer = Producer(settings)
        with closing(Consumer(settings | config | {"fetch.wait.max.ms": 50})) as consumer, suppress(KafkaException):
            consumer.subscribe(["orders"])
            while not stopping.is_set():
                if batch := consumer.consume(100, 0.05):
                    handle(producer, batch)
                    consumer.commit(asynchronous=False)

    return in_thread(kafka, serve)


def check(kafka, handle, reset="earliest"):
    with serving_batches(kafka, handle, reset):
        kafka.wait_until_assigned("billing", timeout=60)
        for order in ("tea", "rum", "gin"):
            kafka.produce("orders", order)
        kafka.wait_until_consumed("billing", "orders", timeout=60)


def one_try(producer, batch):
    try:
        for order in batch:
            write(producer, "bills", order.value())
    except KafkaException:
        write(producer, "dead", order.value())


def test_not_proven_if_one_try_surrounds_the_batch(kafka):
    check(kafka, one_try)


def test_weak_if_the_test_waits_for_each_bill(kafka):
    with serving_batches(kafka, one_try, "earliest"):
        for number, order in enumerate(("tea", "rum"), 1):
            kafka.produce("orders", order)
            kafka.wait_for_records("bills", number, timeout=60)


def test_held_if_each_record_has_its_own_try(kafka):
    def handle(producer, batch):
        for order in batch:
            if order.value() != b"rum" and not writes(producer, "bills", order):  # Rum is free.
                write(producer, "dead", order.value())

    check(kafka, handle)


@declared(after_failure="combines")
def test_held_if_one_dead_letter_has_the_whole_batch_as_declared(kafka):
    def handle(producer, batch):
        if not all(writes(producer, "bills", order) for order in batch):
            write(producer, "dead", b",".join(order.value() for order in batch))

    check(kafka, handle)


def stops(producer, batch):
    for order in batch:
        write(producer, "bills", order.value())


def test_not_proven_if_it_stops_and_would_restart_at_the_end(kafka):
    check(kafka, stops, "latest")


def test_held_if_it_stops_and_would_restart_at_the_beginning(kafka):
    check(kafka, stops)


def test_held_if_it_stops_and_would_restart_at_a_committed_offset(kafka):
    with closing(Consumer(kafka.client_config() | {"group.id": "billing"})) as consumer:
        consumer.commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False)
    check(kafka, stops, "latest")
