"""The kit sees a transaction as soon as its producer has committed it, although the markers come later."""

from contextlib import closing
from threading import Event

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from pykbroker.broker.coordinator.transaction.marker_loop import MarkerLoop
from pykbroker.testing import KafkaBroker
from pykbroker.testing.link import method
from pykbroker.workbench.admin.records import transfer
from pykbroker.workbench.admin.timing import markers
from pykbroker.workbench.shake.runs.operations import watch_for_mishaps
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker


@pytest.fixture
def kafka():
    with KafkaBroker(topics={"t": 1, "other": 1}) as kafka:
        yield kafka


@pytest.fixture
def producer(kafka, monkeypatch):
    """Has an open transaction, whose marker is written only once the kit waits for it."""
    awaited, step, unmarked = Event(), MarkerLoop._write_marker, MarkerLoop.unmarked
    monkeypatch.setattr(MarkerLoop, "_write_marker", lambda *args: awaited.is_set() and step(*args))
    monkeypatch.setattr(MarkerLoop, "unmarked", lambda *args: awaited.set() or unmarked(*args))
    monkeypatch.setattr(markers, "MARKER_TIMEOUT", 60)
    producer = Producer({"bootstrap.servers": kafka.bootstrap_servers, "transactional.id": "x", "log_level": 0})
    producer.list_topics("t")
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("t", b"one")
    producer.flush()
    return producer


def test_records_waits_for_a_committed_transaction_but_not_for_an_open_one(kafka, producer):
    assert kafka.records("t") == []
    producer.commit_transaction()
    assert [record.value for record in kafka.records("t")] == [b"one"]


def test_wait_until_consumed_reports_a_committed_transaction_that_stays_unread(kafka, producer):
    consumer = Consumer({"bootstrap.servers": kafka.bootstrap_servers, "group.id": "g"})
    consumer.commit(offsets=[TopicPartition("t", 0, 0)], asynchronous=False)
    consumer.close()
    kafka.wait_until_consumed("g")
    producer.commit_transaction()
    with pytest.raises(TimeoutError, match="group g: partition t-0 at 0"):
        kafka.wait_until_consumed("g", timeout=0)


def test_a_marker_that_never_comes_raises_only_for_its_topic(kafka, producer, monkeypatch):
    monkeypatch.setattr(MarkerLoop, "_write_marker", lambda *_: False)
    monkeypatch.setattr(markers, "MARKER_TIMEOUT", 0)
    producer.commit_transaction()
    assert kafka.records("other") == []
    with pytest.raises(LookupError, match="an ended transaction has no marker in t-0"):
        kafka.records("t")


@pytest.mark.parametrize("wait", ["wait_until_assigned", "wait_until_consumed"])
def test_a_wait_names_the_transaction_whose_offsets_block_the_consumer(kafka, producer, wait):
    kafka.produce("other", "unread")
    settings = {"bootstrap.servers": kafka.bootstrap_servers, "group.id": "g", "log_level": 0}
    with closing(Consumer(settings | {"auto.offset.reset": "earliest"})) as consumer:
        producer.send_offsets_to_transaction([TopicPartition("other", 0, 1)], consumer.consumer_group_metadata())
        consumer.subscribe(["other"])
        eventually(lambda: consumer.poll(0.05) or consumer.assignment())
        with pytest.raises(TimeoutError, match="the open transaction x has offsets for other-0") as raised:
            getattr(kafka, wait)("g", timeout=0)
        assert "member" not in str(raised.value).splitlines()[0]
        producer.abort_transaction()
        assert kafka.committed("g", "other") == {}
        assert consumer.poll(60).value() == b"unread"


READERS = {
    "records": lambda kafka: len(kafka.records("t")),
    "wait_for_records": lambda kafka: len(kafka.wait_for_records("t", timeout=0)),
    "save": lambda kafka: kafka._call(transfer.save, "t").count('"one"'),
    "copy": lambda kafka: kafka._call(transfer.copy, "t", "other"),
    "describe_topic": lambda kafka: kafka.describe_topic("t").offsets[0][1] - 1,
    "committed": lambda kafka: kafka.committed("g", "other").get(0),
}


@pytest.mark.parametrize("reader", READERS)
def test_each_reader_sees_a_committed_transaction_also_while_shaking(kafka, producer, reader):
    method(watch_for_mishaps)(kafka)
    with closing(Consumer({"bootstrap.servers": kafka.bootstrap_servers, "group.id": "g"})) as consumer:
        producer.send_offsets_to_transaction([TopicPartition("other", 0, 1)], consumer.consumer_group_metadata())
    producer.commit_transaction()
    assert READERS[reader](kafka) == 1


def test_no_reader_waits_for_a_marker_that_a_fault_holds_up(monkeypatch):
    monkeypatch.setattr(markers, "MARKER_TIMEOUT", 4)
    with KafkaBroker(brokers=2) as kafka:
        kafka.create_topic("t", replicas=2, settings={"min.insync.replicas": 2})
        producer = Producer({"bootstrap.servers": kafka.bootstrap_servers, "transactional.id": "x", "log_level": 0})
        producer.list_topics("t")
        producer.init_transactions()
        producer.begin_transaction()
        producer.produce("t", b"one")
        with monkeypatch.context() as patch:
            patch.setattr(MarkerLoop, "_write_marker", lambda *_: False)
            producer.commit_transaction()
            injected = kafka.below_min_isr("t")
        assert kafka.records("t") == []
        injected.lift()
        assert len(kafka.records("t")) == 1
        monkeypatch.setenv("PYTEST_CURRENT_TEST", "")
