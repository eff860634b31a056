"""Services that react to a failed write in different ways. The name of each test begins with its expected result."""

from contextlib import contextmanager, suppress
from threading import Event, Thread

import pytest
from confluent_kafka import KafkaException, TopicPartition
from on_confluent_kafka import commit, consumer_for, messages, producer_for, write

BILLING = {"groups": ["billing"], "writes": ["bills"]}
DEAD_LETTERS = {"dead_letters": ["dead"]}
pytestmark = pytest.mark.kafka(topics=["orders", "bills", "dead", "retry"], service=BILLING)


def declared(**keys):
    return pytest.mark.kafka(service=keys)


@contextmanager
def in_thread(kafka, serve):
    """Calls `serve` with the client settings, and with an event that is set at the end of the block."""
    stopping = Event()
    (service := Thread(target=serve, args=(kafka.client_config() | {"log_level": 0}, stopping))).start()
    try:
        yield
    finally:
        stopping.set()
        service.join()


def serving(kafka, handle, *, topics=("orders",), auto_commit=False, writing=()):
    """Calls `handle` with the consumer, the producer and each order, until it raises KafkaException."""

    def serve(settings, stopping):
        producer = producer_for(settings, dict(writing))
        with consumer_for(settings, "billing", auto_commit=auto_commit) as consumer, suppress(KafkaException):
            consumer.subscribe(list(topics))
            for order in messages(consumer, stopping):
                handle(consumer, producer, order)

    return in_thread(kafka, serve)


def check(kafka, handle, output="bills", **options):
    kafka.produce("orders", "tea")
    with serving(kafka, handle, **options):
        kafka.wait_for_records(output, timeout=60)
        kafka.wait_until_consumed("billing", "orders", timeout=60)


def writes(producer, topic, order):
    """Returns whether the write has succeeded."""
    try:
        write(producer, topic, order.value())
    except KafkaException:
        return False
    return True


def seek_back(consumer, order):
    consumer.seek(TopicPartition(order.topic(), order.partition(), order.offset()))


def careful(consumer, producer, order):
    write(producer, "bills", order.value())
    commit(consumer, order)


def careless(consumer, producer, order):
    writes(producer, "bills", order)
    commit(consumer, order)


def test_lost_if_the_error_is_ignored(kafka):
    check(kafka, careless)


def test_lost_without_acks(kafka):
    check(kafka, careful, writing={"acks": 0})


def test_lost_by_an_automatic_commit(kafka):
    check(kafka, lambda _, producer, order: writes(producer, "bills", order), auto_commit=True)


def test_lost_by_the_commit_of_close(kafka):
    kafka.produce("orders", "tea")
    with serving(kafka, lambda _, producer, order: write(producer, "bills", order.value()), auto_commit=True):
        kafka.wait_for_records("bills")


def test_lost_after_the_last_retry(kafka):
    attempts = []

    def handle(consumer, producer, order):
        attempts.append(order)
        if writes(producer, "bills", order) or len(attempts) == 3:
            commit(consumer, order)
        else:
            seek_back(consumer, order)

    check(kafka, handle)


@declared(writes=[], **DEAD_LETTERS)
def test_lost_dead_letter(kafka):
    def handle(consumer, producer, order):
        writes(producer, "dead", order)
        commit(consumer, order)

    check(kafka, handle, "dead")


@declared(groups=["billing"], writes=["bills-*"])
def test_lost_in_a_topic_with_a_new_name_in_each_run(kafka):
    topic = "bills-" + "".join(chr(ord("g") + int(digit)) for digit in kafka.bootstrap_servers.split(":")[1])

    def handle(consumer, producer, order):
        writes(producer, topic, order)
        commit(consumer, order)

    check(kafka, handle, topic)


def test_held_if_it_stops(kafka):
    kafka.produce("orders", "rum")
    check(kafka, careful)


@declared(wait_seconds=1, after_failure="waits")
def test_held_if_it_seeks_back_for_ever(kafka):
    def handle(consumer, producer, order):
        if writes(producer, "bills", order):
            commit(consumer, order)
        else:
            seek_back(consumer, order)

    check(kafka, handle)


@declared(**DEAD_LETTERS)
def test_held_by_a_dead_letter_after_the_commit(kafka):
    def handle(consumer, producer, order):
        commit(consumer, order)
        if not any(writes(producer, "bills", order) for _ in range(3)):
            write(producer, "dead", order.value())

    kafka.produce("orders", "rum")
    check(kafka, handle)


@declared(retries=["retry"], wait_seconds=1)
def test_held_by_a_retry_topic(kafka):
    def handle(consumer, producer, order):
        if not writes(producer, "bills", order):
            write(producer, "retry", order.value())
        commit(consumer, order)

    kafka.produce("orders", "rum")
    check(kafka, handle)


def test_weak_and_interrupted_if_the_test_would_wait_for_an_hour(kafka):
    is_billed = Event()

    def handle(consumer, producer, order):
        careful(consumer, producer, order)
        is_billed.set()

    for order in ("tea", "rum"):
        kafka.produce("orders", order)
    with serving(kafka, handle):
        assert is_billed.wait(3600)


@declared(outbox=True)
def test_not_applicable_with_an_outbox(kafka):
    check(kafka, careless)


@declared(writes=["orders"])
def test_not_applicable_if_the_service_reads_its_own_requests(kafka):
    with serving(kafka, lambda consumer, _, order: commit(consumer, order)):
        producer = producer_for(kafka.client_config(), {})
        for order in ("tea", "rum"):
            write(producer, "orders", order)
            kafka.wait_until_consumed("billing", "orders")


@declared(writes=["*"])
def test_not_checked_if_the_test_feeds_a_second_topic(kafka):
    with serving(kafka, lambda consumer, _, order: commit(consumer, order), topics=["orders", "retry"]):
        for topic in ("orders", "retry"):
            write(producer_for(kafka.client_config(), {}), topic, "tea")
            kafka.wait_until_consumed("billing", topic)


def test_not_checked_if_the_test_writes_the_output_first(kafka):
    write(producer_for(kafka.client_config(), {}), "bills", "old")
    check(kafka, careless)


@declared(writes=[])
def test_not_checked_if_the_output_is_not_declared(kafka):
    check(kafka, careless)


def test_not_checked_if_the_test_injects_faults(kafka):
    kafka.fail("Produce", "NOT_LEADER_OR_FOLLOWER", times=1)
    check(kafka, careless)


def test_not_checked_if_the_test_writes_an_end_marker(kafka):
    kafka.produce("orders", "needs no bill")
    with serving(kafka, lambda consumer, _, order: commit(consumer, order)):
        kafka.wait_until_consumed("billing", "orders")
        write(producer_for(kafka.client_config(), {}), "bills", "end")


@declared(writes=[], retries=["retry"])
def test_not_checked_if_the_test_feeds_the_retry_topic(kafka):
    producer = producer_for(kafka.client_config(), {})
    with serving(kafka, lambda consumer, _, order: commit(consumer, order), topics=["orders", "retry"]):
        for topic in ("orders", "retry"):
            write(producer, topic, "tea")
            kafka.wait_until_consumed("billing", topic)


@declared(groups=[])
def test_not_checked_if_the_group_is_not_declared(kafka):
    check(kafka, careless)


@declared(wait_seconds=1, after_failure="waits")
def test_held_by_a_retry_that_only_success_ends(kafka):
    def handle(consumer, producer, order):
        while not writes(producer, "bills", order):
            consumer.committed(consumer.assignment())  # a round trip as the pause
        commit(consumer, order)

    check(kafka, handle)
