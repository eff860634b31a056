"""wait_until_assigned() returns only when the consumer has a position in the log."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from queue import Queue
from threading import Event

import pytest
from confluent_kafka import Consumer, TopicPartition
from kafka import KafkaConsumer

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.fetches import Fetches
from tests.support.waiting import eventually


@contextmanager
def confluent(kafka, topic, protocol="classic"):
    settings = {"bootstrap.servers": kafka.bootstrap_servers, "group.id": topic, "group.protocol": protocol}
    with closing(Consumer(settings | {"log_level": 0})) as consumer:
        consumer.subscribe([topic])
        yield lambda: [message.value() for message in consumer.consume(1, 0.05) if not message.error()]


@contextmanager
def kafka_python(kafka, topic):
    with closing(KafkaConsumer(topic, bootstrap_servers=kafka.bootstrap_servers, group_id=topic)) as consumer:
        yield lambda: [record.value for records in consumer.poll(200).values() for record in records]


@contextmanager
def polling(client):
    """Polls in a thread, and yields a queue with the values."""
    values, stop = Queue(), Event()

    def run():
        with client as poll:
            while not stop.is_set():
                for value in poll():
                    values.put(value)

    with ThreadPoolExecutor() as pool:
        running = pool.submit(run)
        try:
            yield values
        finally:
            stop.set()
            running.result()


@pytest.fixture(scope="module", params=[1, 3])
def kafka(request):
    with KafkaBroker(brokers=request.param) as broker:
        yield broker


@pytest.mark.parametrize(
    "client",
    [confluent, lambda *arguments: confluent(*arguments, "consumer"), kafka_python],
    ids=["classic", "consumer", "kafka-python"],
)
def test_a_group_whose_offset_clear_has_left_behind_gets_the_next_record(kafka, client):
    topic = kafka.create_topic()
    for _ in range(3):
        kafka.produce(topic, "old")
    with closing(Consumer({"bootstrap.servers": kafka.bootstrap_servers, "group.id": topic})) as earlier:
        earlier.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False)
    kafka.clear()
    with kafka.delay("ListOffsets", 0.3), polling(client(kafka, topic)) as values:
        kafka.wait_until_assigned(topic, timeout=60)
        kafka.produce(topic, "new")
        assert values.get(timeout=20) == b"new"


def test_a_running_consumer_that_clear_has_overtaken_gets_the_next_record(kafka):
    topic = kafka.create_topic()
    with polling(confluent(kafka, topic)) as values:
        kafka.wait_until_assigned(topic, timeout=60)
        kafka.fail("Fetch", "KAFKA_STORAGE_ERROR", topic=topic).wait_until_fired()
        kafka.produce(topic, "old")
        kafka.clear()
        with kafka.delay("ListOffsets", 0.3):
            kafka.wait_until_assigned(topic, timeout=60)
            kafka.produce(topic, "new")
            assert values.get(timeout=20) == b"new"


def test_a_consumer_that_has_read_everything_stays_assigned_without_another_poll(kafka):
    topic = kafka.create_topic()
    kafka.produce(topic, "old")
    settings = {"bootstrap_servers": kafka.bootstrap_servers, "group_id": topic, "auto_offset_reset": "earliest"}
    with closing(KafkaConsumer(topic, **settings)) as consumer:
        eventually(lambda: consumer.poll(200))
        kafka.wait_until_assigned(topic)
        kafka.clear()
        kafka.wait_until_assigned(topic, timeout=0)


def test_a_consumer_that_was_polled_until_its_assignment_is_told_to_keep_polling(kafka):
    topic = kafka.create_topic()
    settings = {"bootstrap_servers": kafka.bootstrap_servers, "group_id": topic, "client_id": topic}
    with closing(KafkaConsumer(topic, **settings)) as consumer, kafka.hold("ListOffsets"):
        eventually(lambda: consumer.poll(200) or consumer.assignment())
        with pytest.raises(TimeoutError, match=r"has sent no fetch .* keep polling in a thread") as timeout:
            kafka.wait_until_assigned(topic, timeout=0.1)
        assert "has not polled" not in str(timeout.value)


def test_the_activity_of_a_client_never_has_a_fetch_without_its_offset(kafka):
    async def activity(cluster):
        return cluster.part(Fetches).activity("rdkafka")

    kafka.clear()
    topic = kafka.create_topic()
    with kafka.hold("JoinGroup") as held, polling(confluent(kafka, topic)):
        held.wait_until_fired()
        earlier = kafka._call(activity)
        held.lift()
        kafka.wait_until_assigned(topic, timeout=60)
    assert f"{topic}-0" not in earlier.fetched
