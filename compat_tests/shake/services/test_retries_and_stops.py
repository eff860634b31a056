"""Services that retry a failed write. The name of each test begins with its expected result."""

import time
from contextlib import suppress
from math import inf
from threading import Event

import pytest
from confluent_kafka import KafkaException
from on_confluent_kafka import commit, consumer_for, messages, producer_for, write
from test_losses import BILLING, declared, in_thread, writes

pytestmark = pytest.mark.kafka(topics=["orders", "bills", "retry"], service={**BILLING, "wait_seconds": 1})


def retrying(kafka, seconds, *, backoff=0.1, has_written=None, stops=False):
    """Retries each write for `seconds`. Then it commits the order anyway, unless it `stops`."""

    def serve(settings, stopping):
        producer = producer_for(settings, {})
        with consumer_for(settings, "billing") as consumer:
            consumer.subscribe(["orders"])
            for order in messages(consumer, stopping):
                deadline = time.monotonic() + seconds
                while not (is_written := writes(producer, "bills", order)) and time.monotonic() < deadline:
                    if has_written:
                        has_written.set()
                    if stopping.wait(backoff):
                        return
                if stops and not is_written:
                    return
                commit(consumer, order)
                if has_written and order.offset():
                    has_written.set()

    for order in ("tea", "rum"):
        kafka.produce("orders", order)
    return in_thread(kafka, serve)


def check(kafka, seconds, **options):
    with retrying(kafka, seconds, **options):
        kafka.wait_until_consumed("billing", "orders", timeout=60)


def test_not_proven_if_it_gives_up_after_wait_seconds(kafka):
    check(kafka, 4)


def test_weak_if_the_test_stops_it_during_its_retries(kafka):
    with retrying(kafka, 4, backoff=4, has_written=(has_written := Event())):
        assert has_written.wait(60)


def test_weak_if_a_wait_times_out_during_its_retries(kafka):
    with retrying(kafka, 4, backoff=4, has_written=(has_written := Event())):
        assert has_written.wait(60)
        kafka.wait_until_consumed("billing", "orders", timeout=0.3)


def test_weak_if_the_test_stops_it_and_waits_afterwards(kafka):
    with retrying(kafka, 4, backoff=4, has_written=(has_written := Event())):
        assert has_written.wait(60)
    kafka.wait_until_consumed("billing", "orders", timeout=60)


def test_not_proven_if_its_backoff_is_longer_than_wait_seconds(kafka):
    check(kafka, 4, backoff=2)


@declared(wait_seconds=6)
def test_lost_with_a_higher_wait_seconds(kafka):
    check(kafka, 4)


@declared(wait_seconds=6)
def test_held_with_a_higher_wait_seconds_if_it_then_stops(kafka):
    check(kafka, 4, stops=True)


def test_held_if_the_test_enters_its_wait_after_the_rejection(kafka):
    with retrying(kafka, 0.5, has_written=(has_written := Event()), stops=True):
        assert has_written.wait(60)
        kafka.wait_for_records("bills", where=lambda bill: bill.text == "rum", timeout=60)


def test_not_proven_if_it_never_gives_up(kafka):
    check(kafka, inf)


@declared(after_failure="waits")
def test_held_if_it_never_gives_up_as_declared(kafka):
    check(kafka, inf)


def check_with_a_retry_topic(kafka):
    def serve(settings, stopping):
        producer = producer_for(settings, {})
        with consumer_for(settings, "billing") as consumer, suppress(KafkaException):
            consumer.subscribe(["orders", "retry"])
            for order in messages(consumer, stopping):
                if not writes(producer, "bills", order):
                    write(producer, "retry", order.value())
                commit(consumer, order)

    for order in ("tea", "rum"):
        kafka.produce("orders", order)
    with in_thread(kafka, serve):
        kafka.wait_for_records("bills", 2, timeout=60)


@declared(retries=["retry"])
def test_not_proven_if_it_keeps_retrying_through_a_topic(kafka):
    check_with_a_retry_topic(kafka)


@declared(retries=["retry"], after_failure="waits")
def test_held_if_it_keeps_retrying_through_a_topic_as_declared(kafka):
    check_with_a_retry_topic(kafka)
