"""Measures the CPU time for a development stack: confluent-kafka's consumers wait at the end of many partitions.

librdkafka uses no fetch session, so each Fetch names all of a consumer's partitions, and most of them have no news.
"""

import subprocess
import time
import uuid
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, Final, NamedTuple

from tools.bench import cluster, loads
from tools.bench.clusters import Brokers
from tools.bench.processes import Broker
from tools.oracle.jars import jars

NAME: Final = "stack"
GROWTH: Final = "stack-growth"
JAVA: Final = "stack-java"
REPLICATED: Final = "stack-replicated"
SECONDS: Final = 10.0
WARM_UP_SECONDS: Final = 5.0
CLUSTER_WARM_UP_SECONDS: Final = 60.0  # three JVMs on two cores need this long to compile their code
JAVA_RECORDS: Final = 3_000_000
_TICK_SECONDS: Final = 0.002
_VALUE: Final = bytes(range(120))
_HEADERS: Final = [("trace", b"0123456789abcdef")]


class Load(NamedTuple):
    """Each consumer has a group of its own, and reads all topics. `rate` is in records a second."""

    topics: int
    partitions: int  # of each topic
    consumers: int
    rate: int


LOADS: Final = {
    "10 idle consumers": Load(20, 10, 10, 0),
    "2/s, 10 consumers": Load(20, 10, 10, 2),
    "5,000/s, 200 partitions": Load(1, 200, 1, 5000),
    "1,000/s, 50 topics": Load(50, 3, 3, 1000),
}
_REPLICATED_LOAD: Final = Load(1, 200, 1, 1000)
_CPU: Final = "stack: {}, CPU %"
_JAVA: Final = "stack: Java producer, 200 partitions, CPU ns"
_JAVA_BATCH: Final = "stack: Java producer, bytes in a batch"
_THREE_BROKERS: Final = _CPU.format("three brokers, 1,000/s")
_GROWTH: Final = "growth: {}, times 10"
TARGETS: Final = {
    **dict.fromkeys((*map(_CPU.format, LOADS), _JAVA, _THREE_BROKERS), "≤ 0.5"),
    **dict.fromkeys(map(_GROWTH.format, LOADS), "≤ 10 times"),
}


def stack(broker: Broker) -> dict[str, float]:
    figures = {_CPU.format(row): measure(broker, load) for row, load in LOADS.items()}
    return figures | java_producer(broker)


def growth(broker: Broker) -> dict[str, float]:
    """Returns the factor by which the CPU time grows if each topic has ten times the partitions."""
    return {
        _GROWTH.format(row): measure(broker, load._replace(partitions=10 * load.partitions)) / measure(broker, load)
        for row, load in LOADS.items()
    }


def replicated(brokers: Brokers, warm_up: float) -> dict[str, float]:
    topic = cluster.new_topic(brokers, f"stack-{uuid.uuid4().hex[:8]}", _REPLICATED_LOAD.partitions)
    cluster.await_all_in_sync(brokers)
    return {_THREE_BROKERS: _cpu_percent(brokers.bootstrap, brokers.cpu_seconds, [topic], _REPLICATED_LOAD, warm_up)}


def java_producer(broker: Broker) -> dict[str, float]:
    """Returns the broker's CPU time per record, and the batch size. The producer has its defaults and no rate limit."""
    topic = loads.new_topic(broker.address, 200)
    source = Path(__file__).with_name("KeyedProducer.java")
    command = ["java", "-cp", f"{jars()}/*", str(source), broker.bootstrap, topic, str(JAVA_RECORDS)]
    cpu = broker.cpu_seconds()
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(f"the Java producer failed: {done.stderr}")
    return {_JAVA: (broker.cpu_seconds() - cpu) / JAVA_RECORDS * 1e9, _JAVA_BATCH: float(done.stdout)}


def measure(broker: Broker, load: Load) -> float:
    topics = [loads.new_topic(broker.address, load.partitions) for _ in range(load.topics)]
    return _cpu_percent(broker.bootstrap, broker.cpu_seconds, topics, load, WARM_UP_SECONDS)


def _cpu_percent(
    bootstrap: str, cpu_seconds: Callable[[], float], topics: list[str], load: Load, warm_up: float
) -> float:
    """Returns the brokers' CPU time during the load, in percent of one core."""
    from confluent_kafka import Consumer, Producer

    common: dict[str, Any] = {"bootstrap.servers": bootstrap}
    producer = Producer(common)
    with ExitStack() as clients:
        consumers = []
        for _ in range(load.consumers):
            name = uuid.uuid4().hex
            settings = {**common, "group.id": name, "client.id": name, "auto.offset.reset": "earliest"}
            consumers.append(clients.enter_context(closing(Consumer(settings))))
            consumers[-1].subscribe(topics)
        _catch_up(producer, consumers, topics, load.partitions)
        _run(producer, consumers, topics, load.rate, warm_up)
        started, cpu = time.monotonic(), cpu_seconds()
        _run(producer, consumers, topics, load.rate, SECONDS)
        return (cpu_seconds() - cpu) / (time.monotonic() - started) * 100


def _catch_up(producer: Any, consumers: Sequence[Any], topics: Sequence[str], partitions: int) -> None:
    """Writes a record to each partition, and returns when all consumers have read up to those records."""
    ends: list[int] = []
    for topic in topics:
        for partition in range(partitions):
            producer.produce(topic, _VALUE, partition=partition, on_delivery=lambda _, sent: ends.append(sent.offset()))
    _flush(producer)
    _receive(consumers, len(consumers) * (sum(ends) + len(ends)))


def _flush(producer: Any) -> None:
    if producer.flush(loads.LOAD_TIMEOUT):
        raise RuntimeError("not everything was acknowledged")


def _run(producer: Any, consumers: Sequence[Any], topics: Sequence[str], rate: int, seconds: float) -> None:
    """Produces at an even rate for `seconds`, and returns when each consumer has all records."""
    started = time.monotonic()
    sent = received = 0
    while (elapsed := time.monotonic() - started) < seconds:
        while sent < elapsed * rate:
            producer.produce(topics[sent % len(topics)], _VALUE, f"key-{sent}", headers=_HEADERS)
            sent += 1
        producer.poll(0)
        received += _poll(consumers)
        time.sleep(_TICK_SECONDS if rate else 0.1)
    _flush(producer)
    _receive(consumers, sent * len(consumers) - received)


def _receive(consumers: Sequence[Any], count: int) -> None:
    deadline = time.monotonic() + loads.LOAD_TIMEOUT
    while (count := count - _poll(consumers)) > 0:
        if time.monotonic() > deadline:
            raise RuntimeError(f"{count} records did not arrive")
        time.sleep(_TICK_SECONDS)


def _poll(consumers: Sequence[Any]) -> int:
    return sum(not message.error() for consumer in consumers for message in consumer.consume(1000, 0))
