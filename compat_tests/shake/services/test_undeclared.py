"""A correct service without a declaration. It has several inputs, and a dead letter topic with an unusual name."""

import pytest
from on_confluent_kafka import commit, consumer_for, producer_for, write
from test_losses import serving, writes

pytestmark = pytest.mark.kafka(topics=["orders", "refunds", "prices", "bills", "attic", "orders.DLT"])


def handle(consumer, producer, order):
    if order.value() == b"poison":
        write(producer, "orders.DLT", order.value())
    elif not writes(producer, "bills", order):
        write(producer, "attic", order.value())
    commit(consumer, order)


def test_each_input_has_its_own_producer(kafka):
    with serving(kafka, handle, topics=["orders", "refunds"]):
        for number, topic in enumerate(["orders", "refunds"], 1):
            write(producer_for(kafka.client_config(), {}), topic, "tea")
            kafka.wait_for_records("bills", number, timeout=60)


def test_poison(kafka):
    for _ in range(2):
        kafka.produce("orders", "poison")
    with serving(kafka, handle):
        kafka.wait_for_records("orders.DLT", 2, timeout=60)


def test_a_second_group_reads_what_the_test_writes_later(kafka):
    settings = kafka.client_config()
    with serving(kafka, handle), consumer_for(settings, "pricing") as consumer:
        for order in ("tea", "rum"):
            write(producer_for(settings, {}), "orders", order)
        kafka.wait_for_records("bills", 2, timeout=60)
        write(producer_for(settings, {}), "prices", "5")
        consumer.subscribe(["prices"])
        commit(consumer, consumer.poll(60))
