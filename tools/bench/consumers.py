"""Measures how long real consumers that start together wait for their partitions."""

import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Final

from tools.bench import loads
from tools.bench.processes import Broker

POLL_SECONDS: Final = 0.02
# pykbroker keeps its adaptive initial rebalance delay. Kafka has none, because tools/oracle sets it to 0.
SETTINGS: Final = {"offsets.topic.num.partitions": "10"}
# figure → (number of consumers, target)
_CASES: Final = {
    "start: 10 classic consumers assigned, s": (10, "≤ 0.5 s"),
    "start: 50 classic consumers assigned, s": (50, "≤ 0.5 s"),
    "start: 1 classic consumer assigned, s": (1, "≤ 0.2 s"),
}
TARGETS: Final = {figure: target for figure, (_, target) in _CASES.items()}


def measure(make: Callable[..., Broker]) -> dict[str, float]:
    """Measures all cases with confluent-kafka on a new broker, after a first group."""
    broker = make(settings=SETTINGS)
    try:
        until_all_assigned(broker, "classic", 1)
        return {figure: until_all_assigned(broker, "classic", count) for figure, (count, _) in _CASES.items()}
    finally:
        broker.stop()


def until_all_assigned(broker: Broker, protocol: str, count: int) -> float:
    """Returns the seconds from creating `count` consumers until each has one of a new topic's `count` partitions."""
    from confluent_kafka import Consumer

    topic = loads.new_topic(broker.address, count)
    settings = {"bootstrap.servers": broker.bootstrap, "group.id": uuid.uuid4().hex, "group.protocol": protocol}
    owned = [0] * count
    finished: list[float] = []
    over = threading.Event()

    def consume(number: int) -> None:
        try:
            with closing(Consumer(settings)) as consumer:
                consumer.subscribe([topic])
                while not over.is_set():
                    consumer.poll(POLL_SECONDS)
                    owned[number] = len(consumer.assignment())
                    if all(partitions == 1 for partitions in owned):
                        finished.append(time.monotonic())
                        over.set()
        finally:
            over.set()

    started = time.monotonic()
    with ThreadPoolExecutor(count) as pool:
        consumers = [pool.submit(consume, number) for number in range(count)]
        over.wait(loads.LOAD_TIMEOUT)
        over.set()
    for consumer in consumers:
        consumer.result()
    if not finished:
        raise RuntimeError(f"the consumers did not get one partition each: {owned}")
    return finished[0] - started
