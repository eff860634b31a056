"""Benchmarks a clean restart of a broker that has 10,000 partitions with one record each."""

import time
from collections.abc import Callable
from pathlib import Path

from tools.bench.loads import await_record, new_topic
from tools.bench.processes import Broker
from tools.bench.wire import Wire, fetch_frame

NAME = "partitions"
Figures = dict[str, float]
TOPICS = 10
PARTITIONS = 1000  # per topic, because Kafka's controller allows at most 10,000 records per request
SETTLE = 2.0  # seconds to wait before measuring memory
READY, FIRST = "10,000 partitions: start to the ready line, s", "10,000 partitions: first record and fetch, s"
MEMORY, STOP = "10,000 partitions: memory, MB", "10,000 partitions: stop, s"
TARGETS = {READY: "≤ 0.1", FIRST: "≤ 0.1", MEMORY: "≤ 0.25", STOP: "≤ 0.1"}


class Partitions:
    """The partitions suite. Each round restarts a broker on the same directory, with `make(folder)`."""

    def __init__(
        self, make: Callable[[Path], Broker], folder: Path, topics: int = TOPICS, each: int = PARTITIONS
    ) -> None:
        self.make = make
        self.folder = folder
        self.last = each - 1
        broker = make(folder)
        try:
            self.topic = [new_topic(broker.address, each) for _ in range(topics)][-1]
        finally:
            broker.stop()

    def round(self) -> Figures:
        started = time.monotonic()
        broker = self.make(self.folder)
        try:
            await_record(broker.address, self.topic, self.last)
            with Wire(broker.address) as wire:
                wire.ask(fetch_frame(self.topic, self.last, 0, 1000))
            first = time.monotonic() - started
            time.sleep(SETTLE)
            memory = broker.memory_mb()
        finally:
            stopping = time.monotonic()
            broker.stop()
        return {READY: broker.ready_seconds, FIRST: first, MEMORY: memory, STOP: time.monotonic() - stopping}
