"""The small test for each client: produce a record, receive it in a new group, and close the consumer.

The clients have their default settings, except that the consumer starts at the earliest offset.
"""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from time import perf_counter
from typing import NamedTuple

from tools.bench.loads import LOAD_TIMEOUT
from tools.bench.whole_tests.programs import Program, running
from tools.oracle.jars import java

_JAVA_BACKOFF_MS = 100  # the default of retry.backoff.ms
_PROTOCOLS = ("classic", "consumer")
_VALUE = b"tea"


class Phases(NamedTuple):
    """The seconds of each part of a test."""

    produce: float  # includes creating and closing the producer
    first_record: float  # includes creating the consumer
    close: float


Client = Callable[[str, str, int], Phases]  # takes the bootstrap servers, the topic and the record's partition


@contextmanager
def all_clients() -> Iterator[dict[str, Client]]:
    """Yields the tests by name. kafka-python and aiokafka have only the classic group protocol."""
    source = Path(__file__).with_name("SmallTest.java")
    with running(*java(str(source), _VALUE.decode(), str(LOAD_TIMEOUT))) as jvm:
        yield {
            "kafka-python": _kafka_python,
            "aiokafka": lambda *arguments: asyncio.run(_aiokafka(*arguments)),
            **{f"confluent-kafka, {protocol}": partial(_confluent_kafka, protocol) for protocol in _PROTOCOLS},
            **{f"Java, {protocol}": partial(_java, jvm, protocol, _JAVA_BACKOFF_MS) for protocol in _PROTOCOLS},
            "Java, consumer, 10 ms": partial(_java, jvm, "consumer", 10),
        }


def _kafka_python(bootstrap: str, topic: str, partition: int) -> Phases:
    from kafka import KafkaConsumer, KafkaProducer

    started = perf_counter()
    with closing(KafkaProducer(bootstrap_servers=bootstrap)) as producer:
        producer.send(topic, _VALUE, partition=partition).get(LOAD_TIMEOUT)
    produced = perf_counter()
    with closing(KafkaConsumer(bootstrap_servers=bootstrap, group_id=topic, auto_offset_reset="earliest")) as consumer:
        consumer.subscribe([topic])
        _check([record.value for records in consumer.poll(LOAD_TIMEOUT * 1000).values() for record in records])
        received = perf_counter()
    return Phases(produced - started, received - produced, perf_counter() - received)


async def _aiokafka(bootstrap: str, topic: str, partition: int) -> Phases:
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

    started = perf_counter()
    async with asyncio.timeout(LOAD_TIMEOUT):
        async with AIOKafkaProducer(bootstrap_servers=bootstrap) as producer:
            await producer.send_and_wait(topic, _VALUE, partition=partition)
        produced = perf_counter()
        consumer = AIOKafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=topic, auto_offset_reset="earliest")
        async with consumer:
            _check([(await consumer.getone()).value])
            received = perf_counter()
    return Phases(produced - started, received - produced, perf_counter() - received)


def _confluent_kafka(protocol: str, bootstrap: str, topic: str, partition: int) -> Phases:
    from confluent_kafka import Consumer, Producer

    common = {"bootstrap.servers": bootstrap, "log_level": "4"}  # with kfake, each client logs its telemetry id
    started = perf_counter()
    with Producer(common) as producer:
        producer.produce(topic, _VALUE, partition=partition)
        if producer.flush(LOAD_TIMEOUT):
            raise RuntimeError("the record was not acknowledged")
    produced = perf_counter()
    settings = {"group.id": topic, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    with closing(Consumer(common | settings)) as consumer:
        consumer.subscribe([topic])
        message = consumer.poll(LOAD_TIMEOUT)
        _check([] if message is None else [message.error() or message.value()])
        received = perf_counter()
    return Phases(produced - started, received - produced, perf_counter() - received)


def _java(jvm: Program, protocol: str, backoff_ms: int, bootstrap: str, topic: str, partition: int) -> Phases:
    return Phases(*map(float, jvm(f"{protocol} {backoff_ms} {bootstrap} {topic} {partition}").split()))


def _check(values: list[object]) -> None:
    if values != [_VALUE]:
        raise RuntimeError(f"the consumer received {values} instead of the record")
