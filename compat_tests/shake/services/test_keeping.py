"""Services that do not commit the failed record at once. The name of each test begins with its expected result."""

import threading
import time
from collections import deque
from contextlib import closing, suppress
from itertools import count

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from on_confluent_kafka import commit, write
from test_losses import BILLING, DEAD_LETTERS, careful, declared, serving, writes

pytestmark = pytest.mark.kafka(topics=["orders", "bills"], service={**BILLING, "wait_seconds": 2})
ORDERS = ("tea", "rum")
ATTEMPTS = count(2)  # differs in each run, as it does for retries until a deadline


def check(kafka, handle, orders=ORDERS):
    for order in orders:
        kafka.produce("orders", order)
    with serving(kafka, handle):
        kafka.wait_until_consumed("billing", "orders", timeout=60)


def skips(consumer, producer, order):
    if writes(producer, "bills", order):
        commit(consumer, order)


def pauses(consumer, producer, order):
    if writes(producer, "bills", order):
        commit(consumer, order)
    else:
        consumer.pause(consumer.assignment())


def test_not_proven_if_it_skips_the_commit_and_continues(kafka):
    check(kafka, skips)


@declared(after_failure="waits")
def test_not_proven_if_it_skips_although_it_declares_to_wait(kafka):
    check(kafka, skips)


def test_not_proven_if_it_skips_after_more_attempts_than_in_the_first_run(kafka):
    def handle(consumer, producer, order):
        if any(writes(producer, "bills", order) for _ in range(attempts)):
            commit(consumer, order)

    attempts = next(ATTEMPTS)
    check(kafka, handle)


@declared(after_failure="waits")
def test_not_proven_if_it_skips_one_of_two_equal_records_after_a_retry(kafka):
    def handle(consumer, producer, order):
        if any(writes(producer, "bills", order) for _ in range(2)):
            commit(consumer, order)

    check(kafka, handle, ["tea", "tea"])


@declared(after_failure="waits")
def test_not_proven_if_it_skips_one_of_two_equal_records_after_a_long_backoff(kafka):
    def handle(consumer, producer, order):
        if not writes(producer, "bills", order):
            time.sleep(0.7)  # the service's own backoff
            if not writes(producer, "bills", order):
                return
        commit(consumer, order)

    check(kafka, handle, ["tea", "tea"])


def test_not_proven_if_it_pauses(kafka):
    check(kafka, pauses)


@declared(after_failure="waits")
def test_held_if_it_pauses_as_declared(kafka):
    check(kafka, pauses)


@declared(after_failure="combines")
def test_held_if_it_writes_a_running_total_as_declared(kafka):
    check(kafka, skips)


def check_each_poll(kafka, handle):
    """Works like check(), but also calls `handle` with None for each empty poll."""
    stop = threading.Event()

    def serve():
        config = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
        producer = Producer(kafka.client_config())
        with closing(Consumer({**kafka.client_config(), **config})) as consumer:
            consumer.subscribe(["orders"])
            while not stop.is_set():
                handle(consumer, producer, consumer.poll(0.1))

    for order in ORDERS:
        kafka.produce("orders", order)
    thread = threading.Thread(target=serve)
    thread.start()
    try:
        kafka.wait_until_consumed("billing", "orders", timeout=60)
    finally:
        stop.set()
        thread.join()


def retry_when_idle(kafka, capacity):
    """Keeps failed orders in a buffer that drops the oldest, and goes on consuming."""
    failed = deque(maxlen=capacity)

    def handle(consumer, producer, order):
        if order is not None:
            if writes(producer, "bills", order) and not failed:
                commit(consumer, order)
            else:
                failed.append(order)
        elif failed and writes(producer, "bills", failed[0]):
            commit(consumer, failed.popleft())

    check_each_poll(kafka, handle)


def test_not_proven_if_the_next_failure_replaces_the_retried_record(kafka):
    retry_when_idle(kafka, capacity=1)


@declared(after_failure="waits")
def test_held_if_it_queues_every_failed_record(kafka):
    retry_when_idle(kafka, capacity=None)


def retry_one_slot(kafka, *, keeps_first=False, backoff=0.0, stamp=bytes, fifth_delay=0.0):
    """Goes on consuming while it retries one order. A new order replaces that one, or is dropped."""
    slot, pause, due, attempts = None, backoff, 0.0, count(1)

    def handle(consumer, producer, order):
        nonlocal slot, pause, due
        if order is not None and not (keeps_first and slot):
            slot = order.value()
        if slot and time.monotonic() >= due:
            if next(attempts) == 5:
                time.sleep(fifth_delay)  # the service's own work before a write
            try:
                write(producer, "bills", slot + stamp())
            except KafkaException:
                due, pause = time.monotonic() + pause, 2 * pause
            else:
                consumer.commit(asynchronous=False)
                slot = None

    check_each_poll(kafka, handle)


def now():
    return str(time.time()).encode()


def test_not_proven_if_the_next_record_replaces_one_in_a_growing_backoff(kafka):
    retry_one_slot(kafka, backoff=0.25)


def test_not_proven_if_the_next_record_replaces_one_whose_retry_crosses_its_delivery(kafka):
    # The fourth pause lasts about `wait_seconds`, after which the broker hands out the next record.
    retry_one_slot(kafka, backoff=0.24, fifth_delay=0.4)


@declared(after_failure="waits")
def test_held_if_it_blocks_and_a_retry_crosses_the_next_delivery(kafka):
    def handle(consumer, producer, order):
        pauses = iter([0.25, 0.5, 1, 2.3, 3])
        while not writes(producer, "bills", order):
            time.sleep(next(pauses, 1))  # the service's own backoff
        commit(consumer, order)

    check(kafka, handle)


@pytest.mark.kafka(topics=["orders", "bills", "dead"], service={**BILLING, **DEAD_LETTERS, "wait_seconds": 2})
def test_held_if_it_writes_a_dead_letter_after_a_backoff_as_long_as_the_wait(kafka):
    def handle(consumer, producer, order):
        for pause in (1, 2.2, 0):
            if writes(producer, "bills", order):
                break
            time.sleep(pause)  # the service's own backoff
        else:
            write(producer, "dead", order.value())
        commit(consumer, order)

    check(kafka, handle)


@declared(wait_seconds=6)
def test_weak_if_the_test_ends_during_the_backoff(kafka):
    stop = threading.Event()

    def handle(consumer, producer, order):
        while not writes(producer, "bills", order):
            if stop.wait(5.5):
                raise KafkaException
        commit(consumer, order)

    for order in ORDERS:
        kafka.produce("orders", order)
    with serving(kafka, handle):
        try:
            kafka.wait_until_consumed("billing", "orders", timeout=10)
        finally:
            stop.set()


def test_not_proven_if_the_next_record_replaces_one_whose_retries_differ(kafka):
    retry_one_slot(kafka, stamp=now)


def test_not_proven_if_it_drops_new_records_while_it_retries(kafka):
    retry_one_slot(kafka, keeps_first=True)


@declared(after_failure="waits")
def test_held_if_it_blocks_and_writes_two_records_whose_retries_differ(kafka):
    def handle(consumer, producer, order):
        for _ in range(2):
            while True:
                with suppress(KafkaException):
                    write(producer, "bills", b"%s at %d" % (order.value(), time.time()))
                    break
        commit(consumer, order)

    check(kafka, handle)


def test_weak_with_one_record(kafka):
    check(kafka, careful, ["tea"])


@declared(wait_seconds=30)
def test_held_if_it_needs_long_to_stop(kafka):
    def handle(consumer, producer, order):
        try:
            write(producer, "bills", order.value())
        except KafkaException:
            time.sleep(2.5)  # the service's own shutdown
            raise
        commit(consumer, order)

    check(kafka, handle)
