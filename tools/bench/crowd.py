"""Measures a parallel test suite on an overloaded machine: many short tests with waiting consumers share one producer.

Each test creates a topic, produces one record without a flush, and reads it with a new librdkafka consumer. The empty
fetches of the waiting consumers compete with the producer's connection, which carries a long pipeline of requests.
"""

import os
import statistics
import subprocess
import sys
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from typing import Any

from tools.bench.processes import Broker
from tools.bench.wire import Wire, create_topic_error, create_topic_frame

THREADS, TESTS = 40, 200
FETCH_WAITS_MS = (5, 50)
SPINNERS_PER_CORE = 2
TIMEOUT = 100  # seconds for all tests
TARGETS = {f"crowd, {wait} ms: slowest delivery, s": "≤ 2.0" for wait in FETCH_WAITS_MS}


def crowd(broker: Broker) -> dict[str, float]:
    return {name: value for wait in FETCH_WAITS_MS for name, value in measure(broker, wait).items()}


def measure(broker: Broker, fetch_wait_ms: int) -> dict[str, float]:
    """Runs all tests. A delivery lasts from produce() until the producer gets the broker's acknowledgement."""
    from confluent_kafka import Consumer, Producer

    common: dict[str, Any] = {"bootstrap.servers": broker.bootstrap, "log_level": 0}
    reading = {**common, "auto.offset.reset": "earliest", "fetch.wait.max.ms": fetch_wait_ms}
    producer = Producer(common)
    deliveries: list[float] = []
    errors: list[object] = []

    def on_delivery(error: object, message: Any) -> None:
        if error is None:
            deliveries.append(message.latency())
        else:
            errors.append(error)

    def one_test() -> None:
        topic = f"crowd-{uuid.uuid4().hex[:8]}"
        with Wire(broker.address) as wire:
            if error := create_topic_error(wire.ask(create_topic_frame(topic, 1))):
                raise RuntimeError(f"the topic was not created: error {error}")
        producer.produce(topic, b"one", on_delivery=on_delivery)
        with closing(Consumer({**reading, "group.id": topic})) as consumer:
            consumer.subscribe([topic])
            # Kafka can report a new topic as unknown at first.
            while (message := consumer.poll(1)) is None or message.error():
                if time.monotonic() > started + TIMEOUT:
                    raise RuntimeError(f"a record had not arrived {TIMEOUT} s after the first test began")

    spinners = SPINNERS_PER_CORE * len(os.sched_getaffinity(0))
    with busy_machine(spinners, TIMEOUT), ThreadPoolExecutor(THREADS) as pool:
        started, cpu = time.monotonic(), broker.cpu_seconds()
        tests = [pool.submit(one_test) for _ in range(TESTS)]
        for test in tests:
            while not test.done():
                producer.poll(0.05)  # librdkafka takes the time of a delivery when it calls on_delivery()
            test.result()
        elapsed = time.monotonic() - started
    if producer.flush(TIMEOUT) or errors:
        raise RuntimeError(f"only {len(deliveries)} of {TESTS} records were acknowledged: {errors}")
    name = f"crowd, {fetch_wait_ms} ms"
    return {
        f"{name}: slowest delivery, s": max(deliveries),
        f"{name}: median delivery, s": statistics.median(deliveries),
        f"{name}: all tests, s": elapsed,
        f"{name}: CPU s": broker.cpu_seconds() - cpu,
    }


@contextmanager
def busy_machine(spinners: int, seconds: float) -> Iterator[None]:
    """Runs processes that only use CPU time. They end after `seconds`, even if the benchmark is killed.

    Each spinner has its own session, because Linux divides CPU time between sessions.
    """
    spin = f"import time\nend = time.monotonic() + {seconds}\nwhile time.monotonic() < end: pass"
    with ExitStack() as stack:
        for _ in range(spinners):
            spinner = stack.enter_context(subprocess.Popen([sys.executable, "-c", spin], start_new_session=True))
            stack.callback(spinner.kill)
        yield
