"""Healthy workloads cause no diagnosis, and the test kit includes real diagnoses in its errors and report."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer
from kafka import KafkaProducer
from kafka.errors import MessageSizeTooLargeError

pytestmark = pytest.mark.own_broker


def consumer(kafka, group, topic, protocol="classic"):
    own = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 50}
    made = Consumer({**kafka.client_config(), **own, "log_level": 0})
    made.subscribe([topic])
    return closing(made)


def pass_one(producer, reader, topic):
    producer.produce(topic, b"one")
    assert producer.flush(30) == 0
    assert reader.poll(30).value() == b"one"


@pytest.mark.full
def test_short_lived_topics_and_groups_are_not_reported(kafka, unique):
    producer = Producer(kafka.client_config())

    def one_test(_):
        topic = kafka.create_topic(unique("topic"))
        producer.produce(topic, b"one")
        with consumer(kafka, unique("group"), topic) as reader:
            assert reader.poll(30).value() == b"one"

    with ThreadPoolExecutor(40) as pool:
        list(pool.map(one_test, range(200)))
    kafka.clock.advance(minutes=2)
    assert kafka.events() == []


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_idle_consumer_on_a_quiet_topic_is_not_reported(kafka, protocol):
    topic = kafka.create_topic(partitions=2)
    with consumer(kafka, "idle", topic, protocol) as reader:
        pass_one(Producer(kafka.client_config()), reader, topic)
        reader.commit(asynchronous=False)
        kafka.clock.advance(minutes=10)
        assert kafka.events() == []


def test_rolling_restart_is_not_reported(kafka_cluster, caplog):
    kafka = kafka_cluster
    topic = kafka.create_topic(partitions=3, replicas=3, settings={"min.insync.replicas": 2})
    producer = Producer({**kafka.client_config(), "enable.idempotence": True, "log_level": 0})
    with consumer(kafka, "rolling", topic) as reader:
        pass_one(producer, reader, topic)
        for number in (1, 2, 3):
            for step in (kafka.stop, kafka.start):
                step(number)
                pass_one(producer, reader, topic)
                assert kafka.events() == []
    assert [one.getMessage() for one in caplog.records if one.name == "pykbroker.why"] == []


def test_wait_timeout_and_report_include_the_diagnosis(kafka):
    kafka.create_topic("orders", settings={"max.message.bytes": 100})
    with closing(KafkaProducer(**kafka.client_kwargs())) as producer:
        with pytest.raises(MessageSizeTooLargeError):
            producer.send("orders", b"x" * 1000).get(30)
        for where in (None, bool):
            with pytest.raises(TimeoutError, match=r"0 of 1 records.*\n(why|perhaps): .*max\.message\.bytes"):
                kafka.wait_for_records("orders", where=where, timeout=0)
        assert "max.message.bytes" in kafka.report().splitlines()[0]
