"""Stock clients connect with the settings from client_config() and client_kwargs()."""

import asyncio
from contextlib import closing

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer

from pykbroker.testing import KafkaBroker

USERS = {"alice": "secret", "bob": 'a "quoted\\ one'}


@pytest.fixture(
    scope="module",
    params=[{}, {"users": USERS}, {"tls": True}, {"users": USERS, "tls": True}],
    ids=["plain", "users", "tls", "both"],
)
def kafka(request):
    with KafkaBroker(**request.param) as broker:
        broker.user = "bob" if "users" in request.param else None
        yield broker


def test_confluent_kafka_works_with_client_config(kafka, capfd) -> None:
    topic = kafka.create_topic()
    config = kafka.client_config(kafka.user)
    producer = Producer(config)
    producer.produce(topic, b"sent")
    assert producer.flush(60) == 0
    assert topic in AdminClient(config).list_topics(timeout=60).topics
    with closing(Consumer({**config, "group.id": "g", "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe([topic])
        assert consumer.poll(60).value() == b"sent"
    assert capfd.readouterr().err == ""  # librdkafka writes its warnings about settings to stderr.


def test_kafka_python_works_with_client_kwargs(kafka) -> None:
    topic = kafka.create_topic()
    settings = kafka.client_kwargs(kafka.user)
    with closing(KafkaProducer(**settings)) as producer:
        producer.send(topic, b"sent").get(60)
    with closing(KafkaAdminClient(**settings)) as admin:
        assert topic in admin.list_topics()
    with closing(KafkaConsumer(topic, **settings, auto_offset_reset="earliest")) as consumer:
        assert next(consumer).value == b"sent"


def test_aiokafka_works_with_client_kwargs(kafka) -> None:
    topic = kafka.create_topic()
    settings = kafka.client_kwargs(kafka.user)

    async def use() -> bytes:
        async with AIOKafkaProducer(**settings) as producer:
            await producer.send_and_wait(topic, b"sent")
        async with AIOKafkaConsumer(topic, **settings, auto_offset_reset="earliest") as consumer:
            return (await asyncio.wait_for(consumer.getone(), 60)).value

    assert asyncio.run(use()) == b"sent"


def test_an_unknown_user_is_rejected(kafka) -> None:
    known = "there are 'alice', 'bob'" if kafka.user else "it has no users"
    with pytest.raises(ValueError, match=f"no user 'carol': {known};"):
        kafka.client_config("carol")
