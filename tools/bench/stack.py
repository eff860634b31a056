"""Measures the CPU time for a development stack: confluent-kafka's consumers wait at the end of many partitions.

librdkafka uses no fetch session, so each Fetch names all of a consumer's partitions, and most of them have no news.
"""

import time
import uuid
from collections.abc import Sequence
from contextlib import ExitStack, closing
from typing import Any, Final, NamedTuple

from tools.bench import loads
from tools.bench.processes import Broker

NAME: Final = "stack"
SECONDS: Final = 10.0
WARM_UP_SECONDS: Final = 5.0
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
    "stack: 10 idle consumers, CPU %": Load(20, 10, 10, 0),
    "stack: 5,000/s, 200 partitions, CPU %": Load(1, 200, 1, 5000),
    "stack: 1,000/s, 50 topics, CPU %": Load(50, 3, 3, 1000),
}
TARGETS: Final = dict.fromkeys(LOADS, "≤ 0.5")


def stack(broker: Broker) -> dict[str, float]:
    return {figure: measure(broker, load) for figure, load in LOADS.items()}


def measure(broker: Broker, load: Load, seconds: float = SECONDS, warm_up: float = WARM_UP_SECONDS) -> float:
    """Returns the broker's CPU time during the load, in percent of one core."""
    from confluent_kafka import Consumer, Producer

    topics = [loads.new_topic(broker.address, load.partitions) for _ in range(load.topics)]
    common: dict[str, Any] = {"bootstrap.servers": broker.bootstrap}
    producer = Producer(common)
    with ExitStack() as clients:
        consumers = []
        for _ in range(load.consumers):
            name = uuid.uuid4().hex
            settings = {**common, "group.id": name, "client.id": name, "auto.offset.reset": "earliest"}
            consumers.append(clients.enter_context(closing(Consumer(settings))))
            consumers[-1].subscribe(topics)
        _receive(consumers, load.consumers * load.topics * load.partitions)  # new_topic() has written these
        _run(producer, consumers, topics, load.rate, warm_up)
        started, cpu = time.monotonic(), broker.cpu_seconds()
        _run(producer, consumers, topics, load.rate, seconds)
        return (broker.cpu_seconds() - cpu) / (time.monotonic() - started) * 100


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
    if producer.flush(loads.LOAD_TIMEOUT):
        raise RuntimeError("not everything was acknowledged")
    _receive(consumers, sent * len(consumers) - received)


def _receive(consumers: Sequence[Any], count: int) -> None:
    deadline = time.monotonic() + loads.LOAD_TIMEOUT
    while (count := count - _poll(consumers)) > 0:
        if time.monotonic() > deadline:
            raise RuntimeError(f"{count} records did not arrive")
        time.sleep(_TICK_SECONDS)


def _poll(consumers: Sequence[Any]) -> int:
    return sum(not message.error() for consumer in consumers for message in consumer.consume(1000, 0))
