"""The default benchmark suites and their targets. A suite puts a load on a broker and returns measurements."""

import time
from collections.abc import Callable

from tools.bench import (
    application_restart,
    consumers,
    crowd,
    groups,
    idempotent,
    large_fetches,
    loads,
    neighbours,
    records,
    single,
    single_kinds,
    small,
    stack,
)
from tools.bench.processes import Broker
from tools.bench.wire import batch_of, produce_frame

Figures = dict[str, float]
# pykbroker's targets: a ratio to Kafka, or an absolute value if a unit follows. "≤" for costs, "≥" for speeds.
TARGETS = {
    "start: to the ready line, s": "≤ 0.4 s",
    "start: to the first acknowledged record, s": "≤ 0.5 s",
    "start: idle memory, MB": "≤ 50 MB",
    "start: first group of 10 stable, s": "≤ 0.2",
    "start: first group of 50 stable, s": "≤ 0.2",
    "produce: CPU s/GB": "≤ 1.0",
    "fetch: CPU s/GB": "≤ 1.0",
    "confluent-kafka produces, MB/s": "≥ 1.0",
    "confluent-kafka consumes, MB/s": "≥ 1.0",
    "tiny: requests/s": "≥ 0.7",
    **consumers.TARGETS,
    **large_fetches.TARGETS,
    **single.TARGETS,
    **records.TARGETS,
    **small.TARGETS,
    **neighbours.TARGETS,
    **crowd.TARGETS,
    **stack.TARGETS,
    **groups.TARGETS,
    **application_restart.TARGETS,
}
MEGABYTES = 400
SETTLE = 1.0  # seconds to wait before measuring idle memory


def start(make: Callable[..., Broker]) -> Figures:
    """Measures a new broker: startup time, first record, idle memory, first group and real consumers."""
    real_consumers = consumers.measure(make)
    large = make()
    try:
        large_group = groups.first_group(large, 50)
    finally:
        large.stop()
    broker = make()
    try:
        serving = time.monotonic()
        loads.first_record(broker.address)
        acknowledged = broker.ready_seconds + time.monotonic() - serving
        time.sleep(SETTLE)
        idle = broker.memory_mb()
        return {
            "start: to the ready line, s": broker.ready_seconds,
            "start: to the first acknowledged record, s": acknowledged,
            "start: idle memory, MB": idle,
            "start: first group of 10 stable, s": groups.first_group(broker, 10),
            "start: first group of 50 stable, s": large_group,
            **real_consumers,
        }
    finally:
        broker.stop()


def data(broker: Broker) -> Figures:
    """Measures CPU time and throughput for producing and fetching 1 MB batches over raw sockets."""
    topic = loads.new_topic(broker.address, loads.CONNECTIONS)
    figures: Figures = {}
    for name, load in (("produce", loads.raw_produce), ("fetch", loads.raw_fetch)):
        cpu, own_cpu = broker.cpu_seconds(), time.process_time()
        seconds = load(broker.address, topic, MEGABYTES)
        figures[f"{name}: CPU s/GB"] = (broker.cpu_seconds() - cpu) / MEGABYTES * 1000
        figures[f"{name}: MB/s"] = MEGABYTES / seconds
        figures[f"{name}: load generator busy, %"] = (time.process_time() - own_cpu) / seconds * 100
    return figures


def tiny(broker: Broker, seconds: float = 4, connections: int = 50, partitions: int = 10) -> Figures:
    """Measures the rate of Produce requests with one 10-byte record, with one in flight per connection."""
    topic = loads.new_topic(broker.address, partitions)
    batch = batch_of(1, 10)
    frames = [produce_frame(topic, partition, batch) for partition in range(partitions)]
    cpu, own_cpu = broker.cpu_seconds(), time.process_time()
    answered, elapsed = loads.tiny_requests(broker.address, frames, connections, seconds)
    return {
        "tiny: requests/s": answered / elapsed,
        "tiny: CPU s per 10,000 requests": (broker.cpu_seconds() - cpu) / answered * 10_000,
        "tiny: load generator busy, %": (time.process_time() - own_cpu) / elapsed * 100,
    }


def clients(broker: Broker, partitions: int = 4) -> Figures:
    """confluent-kafka (librdkafka) produces 1 kB records and reads them back."""
    topic = loads.new_topic(broker.address, partitions)
    produced = loads.confluent_produce(broker.bootstrap, topic, MEGABYTES)
    consumed = loads.confluent_consume(broker.bootstrap, topic, partitions, MEGABYTES)
    return {
        "confluent-kafka produces, MB/s": MEGABYTES / produced,
        "confluent-kafka consumes, MB/s": MEGABYTES / consumed,
    }


LOADS: dict[str, Callable[[Broker], Figures]] = {
    "data": data,
    "fetches": large_fetches.large_fetches,
    "clients": clients,
    "tiny": tiny,
    "single": single.single,
    single_kinds.NAME: single_kinds.kinds,
    records.NAME: records.records,
    idempotent.NAME: idempotent.idempotent,
    "small": small.small,
    "latency": small.latency,
    "neighbours": neighbours.neighbours,
    "crowd": crowd.crowd,
    stack.NAME: stack.stack,
    stack.GROWTH: stack.growth,
    stack.JAVA: stack.java_producer,
    "groups": groups.groups,
    application_restart.NAME: application_restart.restart,
}
START = "start"
ON_REQUEST = (single_kinds.NAME, stack.GROWTH, stack.JAVA, application_restart.NAME)
NAMES = (START, *(name for name in LOADS if name not in ON_REQUEST))  # these run if no suite is named


def measure(suite: str, broker: Broker) -> Figures:
    """Runs one round of a suite and adds the broker's peak memory to its results."""
    broker.forget_peak()
    figures = LOADS[suite](broker)
    return {**figures, f"{suite}: peak memory, MB": broker.peak_memory_mb()}
