"""Services that are slower than the pauses of the check. The name of each test begins with its expected result."""

import time
from contextlib import closing, suppress

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from on_confluent_kafka import commit
from test_keeping import ORDERS, check, skips
from test_losses import BILLING, careful, declared, serving, writes

pytestmark = pytest.mark.kafka(topics=["orders", "bills"], service={**BILLING, "wait_seconds": 3})


def slowly(handle):
    def handle_slowly(consumer, producer, order):
        time.sleep(2)  # the service's own work, which takes twice the first pause
        handle(consumer, producer, order)

    return handle_slowly


def test_held_if_it_writes_late_and_stops(kafka):
    check(kafka, slowly(careful))


@declared(after_failure="waits")
def test_not_proven_if_it_writes_late_and_skips(kafka):
    check(kafka, slowly(skips))


def test_held_if_its_shutdown_takes_longer_than_wait_seconds(kafka):
    def handle(consumer, producer, order):
        try:
            careful(consumer, producer, order)
        except KafkaException:
            time.sleep(4.5)  # the service's own shutdown
            raise

    check(kafka, handle)


def test_held_if_it_learns_of_the_error_late_and_stops_at_the_next_record(kafka):
    """Like Kafka Streams, it checks for errors only before a write, and commits rarely."""
    known_at = []

    def handle(consumer, producer, order):
        if known_at and time.monotonic() > known_at[0]:
            raise KafkaException
        if not writes(producer, "bills", order):
            known_at.append(time.monotonic() + 2)
        elif order.offset() == len(ORDERS) - 1 and not known_at:
            commit(consumer, order)

    check(kafka, handle)


def test_weak_if_it_stays_until_the_test_closes_it(kafka):
    def handle(consumer, producer, order):
        with suppress(KafkaException):
            careful(consumer, producer, order)
            return
        consumer.pause(consumer.assignment())

    for order in ORDERS:
        kafka.produce("orders", order)
    with serving(kafka, handle):
        kafka.wait_until_consumed("billing", "orders", timeout=8)


def test_weak_if_only_the_end_of_the_test_flushes_its_batch(kafka):
    """It would continue after a failed batch. The longer pause outlasts its timeout, which looks like a stop."""
    for order in ORDERS:
        kafka.produce("orders", order)
    config = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    producer = Producer(kafka.client_config())
    with closing(Consumer({**kafka.client_config(), **config})) as consumer:
        consumer.subscribe(["orders"])
        batch = [consumer.poll(30), *consumer.consume(1, timeout=2.5)]
        if all(writes(producer, "bills", order) for order in batch):
            commit(consumer, batch[-1])
