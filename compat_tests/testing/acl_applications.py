"""Small applications for test_acls_needed.py. Each raises an exception at the first error that its client reports.

An application gets a Login and a prefix for its names. The topics `in` and `out` exist, and `in` has one record.
"""

import asyncio
from collections.abc import Callable
from contextlib import closing
from typing import Any, NamedTuple

import aiokafka
import confluent_kafka
import kafka
import kafka.admin
from confluent_kafka import admin

TIMEOUT = 60  # seconds; it only detects a hang


class Login(NamedTuple):
    """Without a `password`, `user` is only the client id."""

    servers: str
    user: str
    password: str | None = None

    def librdkafka(self, **more: Any) -> dict[str, Any]:
        settings = {"bootstrap_servers": self.servers, "client_id": self.user, "log_level": 0, **more}
        if self.password is not None:
            settings |= {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN"}
            settings |= {"sasl_username": self.user, "sasl_password": self.password}
        return {name if name == "log_level" else name.replace("_", "."): value for name, value in settings.items()}

    def python(self, **more: Any) -> dict[str, Any]:
        settings = {"bootstrap_servers": self.servers, "client_id": self.user, **more}
        if self.password is not None:
            settings |= {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN"}
            settings |= {"sasl_plain_username": self.user, "sasl_plain_password": self.password}
        return settings


Application = Callable[[Login, str], None]


def _send(producer: confluent_kafka.Producer, topic: str) -> None:
    errors = []
    producer.produce(topic, b"1", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(TIMEOUT) == 0
    if errors[0] is not None:
        raise confluent_kafka.KafkaException(errors[0])


def _consumer(login: Login, prefix: str, protocol: str) -> confluent_kafka.Consumer:
    options = {"auto_offset_reset": "earliest", "enable_auto_commit": False, "fetch_wait_max_ms": 10}
    consumer = confluent_kafka.Consumer(login.librdkafka(group_id=f"{prefix}g", group_protocol=protocol, **options))
    consumer.subscribe([f"{prefix}in"])
    return consumer


def _receive(consumer: confluent_kafka.Consumer) -> confluent_kafka.Message:
    message = consumer.poll(TIMEOUT)
    assert message is not None
    if message.error():
        raise confluent_kafka.KafkaException(message.error())
    return message


def confluent_auto_creation(login: Login, prefix: str) -> None:
    _send(confluent_kafka.Producer(login.librdkafka()), f"{prefix}new")


def confluent_new_protocol(login: Login, prefix: str) -> None:
    with closing(_consumer(login, prefix, "consumer")) as consumer:
        consumer.commit(_receive(consumer), asynchronous=False)


def confluent_exactly_once(login: Login, prefix: str) -> None:
    with closing(_consumer(login, prefix, "classic")) as consumer:
        _receive(consumer)
        producer = confluent_kafka.Producer(login.librdkafka(transactional_id=f"{prefix}tx"))
        producer.init_transactions(TIMEOUT)
        producer.begin_transaction()
        _send(producer, f"{prefix}out")
        offsets = consumer.position(consumer.assignment())
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), TIMEOUT)
        producer.commit_transaction(TIMEOUT)


def confluent_admin(login: Login, prefix: str) -> None:
    client = admin.AdminClient(login.librdkafka())
    config = admin.ConfigResource("topic", f"{prefix}in")
    described = confluent_kafka.TopicCollection([f"{prefix}in"])
    for request in (
        lambda: client.create_topics([admin.NewTopic(f"{prefix}new", 1, 1)]),
        lambda: client.describe_configs([config]),
        lambda: client.describe_topics(described, include_authorized_operations=True),
        lambda: client.create_partitions([admin.NewPartitions(f"{prefix}new", 2)]),
        lambda: client.delete_topics([f"{prefix}out"]),
    ):
        for future in request().values():
            future.result(TIMEOUT)
    client.describe_cluster(include_authorized_operations=True).result(TIMEOUT)
    client.list_topics(timeout=TIMEOUT)
    client.list_consumer_groups().result(TIMEOUT)


def kafka_python_idempotent(login: Login, prefix: str) -> None:
    options = login.python(group_id=f"{prefix}g", auto_offset_reset="earliest", enable_auto_commit=False)
    with closing(kafka.KafkaConsumer(f"{prefix}in", fetch_max_wait_ms=10, **options)) as consumer:
        # poll() would only log a denied topic, and keep waiting.
        if not consumer.partitions_for_topic(f"{prefix}in"):
            raise PermissionError("not authorized to describe the topic")
        assert consumer.poll(TIMEOUT * 1000)
        consumer.commit()
    with closing(kafka.KafkaProducer(**login.python(enable_idempotence=True))) as producer:
        producer.send(f"{prefix}out", b"1").get(TIMEOUT)


def kafka_python_admin(login: Login, prefix: str) -> None:
    with closing(kafka.KafkaAdminClient(**login.python())) as client:
        client.create_topics([kafka.admin.NewTopic(f"{prefix}new", 1, 1)])
        client.list_partition_reassignments()


def aiokafka_plain(login: Login, prefix: str) -> None:
    async def run() -> None:
        options = login.python(group_id=f"{prefix}g", auto_offset_reset="earliest", enable_auto_commit=False)
        consumer = aiokafka.AIOKafkaConsumer(f"{prefix}in", fetch_max_wait_ms=10, **options)
        try:
            await consumer.start()
            await consumer.getone()
            await consumer.commit()
        finally:
            await consumer.stop()
        async with aiokafka.AIOKafkaProducer(**login.python()) as producer:
            await producer.send_and_wait(f"{prefix}out", b"1")

    asyncio.run(asyncio.wait_for(run(), TIMEOUT))


def aiokafka_transactional(login: Login, prefix: str) -> None:
    async def run() -> None:
        producer = aiokafka.AIOKafkaProducer(**login.python(transactional_id=f"{prefix}tx"))
        try:
            await producer.start()
            async with producer.transaction():
                await producer.send_and_wait(f"{prefix}out", b"1")
        finally:
            await producer.stop()

    asyncio.run(asyncio.wait_for(run(), TIMEOUT))
