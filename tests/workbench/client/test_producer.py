"""The producer writes each record once and in order, whatever happens to its requests."""

import threading
import time
from contextlib import closing, contextmanager

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.builder import build_batch
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.connection import Connection
from pykbroker.workbench.client.errors import DeliveryFailed
from pykbroker.workbench.client.producer import Producer
from pykbroker.workbench.serde.partitioners import MURMUR2
from pykbroker.workbench.serde.record import NewRecord

pytestmark = pytest.mark.slow
VALUES = [b"%d" % number for number in range(200)]


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker(brokers=3) as cluster:
        yield cluster


@contextmanager
def producing(kit, topic, settings=None, on_error=None):
    settings = {"batch.size": "400", "linger.ms": "60000"} | (settings or {})  # about ten records in each batch
    with Client(kit.bootstrap_servers.split(","), settings) as client:
        producer = Producer(client, topic, on_error)
    with closing(producer):
        yield producer


def write(producer, values):
    for value in values:
        producer.send(NewRecord(value))
    producer.flush()


def stored(kit, topic):
    return [record.value for record in kit.records(topic)]


@pytest.mark.parametrize("skip", [0, 3])
@pytest.mark.parametrize(
    "inject",
    [
        lambda kit, **rule: kit.lose_answer("Produce", **rule),
        lambda kit, **rule: kit.disconnect("Produce", **rule),
        lambda kit, **rule: kit.fail("Produce", "NOT_ENOUGH_REPLICAS", **rule),
        lambda kit, **rule: kit.fail("Produce", "REQUEST_TIMED_OUT", after=True, **rule),
        lambda kit, **rule: kit.fail("Produce", "UNKNOWN_PRODUCER_ID", **rule),
    ],
    ids=["lost response", "lost request", "error before the append", "error after the append", "lost sequence"],
)
def test_a_retry_neither_duplicates_nor_reorders(kit, inject, skip):
    topic = kit.create_topic()
    with producing(kit, topic) as producer, inject(kit, topic=topic, skip=skip, times=1) as fault:
        write(producer, VALUES)
        fault.wait_until_fired()
    assert (stored(kit, topic), producer.written) == (VALUES, len(VALUES))


def test_the_new_leader_recognizes_batches_whose_response_was_lost(kit):
    topic = kit.create_topic(replicas=3)
    with producing(kit, topic) as producer:
        write(producer, VALUES[:50])
        with kit.lose_answer("Produce", topic=topic, broker=kit.leader(topic), times=None) as fault:
            for value in VALUES[50:]:
                producer.send(NewRecord(value))
            fault.wait_until_fired(timeout=60)
            kit.move_leader(topic)
            producer.flush()
        kit.move_leader(topic)
        write(producer, [b"last"])
    assert stored(kit, topic) == [*VALUES, b"last"]


def test_requests_are_pipelined(kit, monkeypatch):
    depths, send = [], Connection.send

    def watched(connection, request, *arguments, **options):
        send(connection, request, *arguments, **options)
        depths.append(connection.in_flight)
        if connection.in_flight == 5:
            is_full.set()

    topic, is_full = kit.create_topic(), threading.Event()
    monkeypatch.setattr(Connection, "send", watched)
    with producing(kit, topic) as producer:
        with kit.hold("Produce", topic=topic, skip=1):
            for value in VALUES:
                producer.send(NewRecord(value))
            assert is_full.wait(60)
        producer.flush()
    assert (max(depths), stored(kit, topic)) == (5, VALUES)


def test_nothing_is_written_after_a_rejected_record(kit):
    topic = kit.create_topic(settings={"max.message.bytes": 1000})
    with producing(kit, topic, {"batch.size": "3000"}) as producer, pytest.raises(DeliveryFailed) as failure:
        write(producer, [*VALUES, b"x" * 1000, *VALUES])
    assert (failure.value.code, failure.value.records) == (ErrorCode.MESSAGE_TOO_LARGE, 1)
    assert (stored(kit, topic), producer.written) == (VALUES, len(VALUES))


def test_lines_are_batched_and_keep_their_numbers(kit):
    topic = kit.create_topic(settings={"max.message.bytes": 1000})
    with producing(kit, topic) as producer:
        producer.send_values(range(1, 16), VALUES[:15])
        producer.send_values(range(21, 6 + len(VALUES)), VALUES[15:])
        assert kit.wait_for_records(topic, 1, timeout=60)  # a full batch does not wait for linger.ms
        producer.send_values([301, 302], [b"a", b"x" * 1000])
        with pytest.raises(DeliveryFailed) as failure:
            producer.flush()
    assert (failure.value.line, stored(kit, topic), producer.written) == (302, [*VALUES, b"a"], len(VALUES) + 1)


@pytest.mark.parametrize("is_released", [False, True])
def test_ctrl_c_during_a_wait_leaves_the_producer_usable(kit, monkeypatch, is_released):
    wait, caller = threading.Condition.wait, threading.current_thread()

    def interrupted(condition, timeout=None):
        if threading.current_thread() is not caller:
            return wait(condition, timeout)
        if is_released:
            condition.release()
        raise KeyboardInterrupt

    topic = kit.create_topic()
    with producing(kit, topic) as producer:
        producer.send(NewRecord(b"a"))
        with monkeypatch.context() as patch:
            patch.setattr(threading.Condition, "wait", interrupted)
            with pytest.raises(KeyboardInterrupt):
                producer.settle(60)
        assert producer.settle(60)
    assert (stored(kit, topic), producer.written) == ([b"a"], 1)


def test_with_a_callback_only_the_rejected_record_is_missing(kit):
    topic, errors = kit.create_topic(settings={"max.message.bytes": 1000}), []
    with producing(kit, topic, on_error=errors.append) as producer:
        write(producer, [*VALUES, b"x" * 1000, *VALUES])
    assert ([error.code for error in errors], stored(kit, topic)) == ([ErrorCode.MESSAGE_TOO_LARGE], VALUES * 2)


def test_retries_end_at_the_delivery_timeout(kit):
    topic = kit.create_topic()
    with producing(kit, topic, {"delivery.timeout.ms": "50"}) as producer:
        with kit.fail("Produce", "NOT_ENOUGH_REPLICAS", topic=topic, times=None), pytest.raises(DeliveryFailed):
            write(producer, [b"a"])
        assert (producer.written, producer.has_timed_out) == (0, True)


@pytest.mark.parametrize("acks", ["0", "1"])
def test_records_are_written_with_acks_0_and_1(kit, acks):
    topic = kit.create_topic()
    with producing(kit, topic, {"acks": acks}) as producer:
        write(producer, VALUES)
        assert [record.value for record in kit.wait_for_records(topic, len(VALUES), timeout=60)] == VALUES


def test_an_encoded_batch_keeps_its_place_among_the_records_of_its_key(kit):
    topic, large = kit.create_topic(partitions=5), NewRecord(b"x" * 5000, b"key")
    with producing(kit, topic) as producer:
        producer.send(NewRecord(b"before", b"key"))
        producer.send_encoded(large, bytes(build_batch([(large.key, large.value, [], time.time_ns() // 1_000_000)])))
        producer.send(NewRecord(b"after", b"key"))
        producer.flush()
    values = [record.value for record in kit.records(topic, MURMUR2.partition(b"key", 5))]
    assert (values, producer.written) == ([b"before", large.value, b"after"], 3)


def test_a_retriable_error_of_init_producer_id_is_retried(kit):
    topic = kit.create_topic()
    with (
        kit.fail("InitProducerId", "COORDINATOR_LOAD_IN_PROGRESS", times=1) as fault,
        producing(kit, topic) as producer,
    ):
        write(producer, VALUES)
        assert (fault.fired, stored(kit, topic)) == (1, VALUES)


def test_a_fatal_error_of_init_producer_id_fails_the_records(kit):
    topic = kit.create_topic()
    with (
        kit.fail("InitProducerId", "CLUSTER_AUTHORIZATION_FAILED", times=1),
        producing(kit, topic) as producer,
        pytest.raises(DeliveryFailed) as failure,
    ):
        write(producer, VALUES)
    assert (failure.value.code, stored(kit, topic)) == (ErrorCode.CLUSTER_AUTHORIZATION_FAILED, [])


def test_a_record_leaves_its_preferred_partition_if_the_leader_is_down():
    with KafkaBroker(brokers=2) as kit:
        kit.create_topic("preferred", 2, replicas=1)
        with producing(kit, "preferred", {"delivery.timeout.ms": "10000"}) as producer:
            write(producer, [b"first"])
            kit.kill(2)
            for partition in (0, 1):
                producer.send(NewRecord(b"value", b"key"), partition)
            producer.flush()
            assert producer.written == 3
