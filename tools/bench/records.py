"""Measures the broker's CPU time per record for batches of small records, with headers and with each codec."""

import random
import time
from collections.abc import Callable
from functools import partial
from typing import NamedTuple
from weakref import WeakKeyDictionary

from tools.bench import events, loads, processes
from tools.bench.processes import Broker
from tools.bench.single import Run, warm_up

NAME = "records"
MEGABYTES = 150  # of each measurement, before compression
CLIENT_MEGABYTES = 40  # fewer, because confluent-kafka is slower than any broker
WARM_UP_SCALE = 3  # a step of the warm-up is this many times as long as a measurement
# The suite empties its topic between measurements, and waits for the broker's next retention check.
SETTINGS = {
    **processes.SETTINGS,
    "log.retention.check.interval.ms": "250",
    "log.initial.task.delay.ms": "0",
    "log.segment.delete.delay.ms": "0",
}
# The default batch.size of the Java client, a usual value for throughput, and librdkafka's default.
SMALL, MEDIUM, LARGE = 16_384, 131_072, 1_000_000


class Load(NamedTuple):
    make: Callable[[random.Random], events.Event]
    codec: str
    batch_bytes: int  # before compression


# Small batches come first, because their many requests warm the code that runs once per request.
LOADS = {
    "headers, lz4, 16 kB": Load(events.traced, "lz4", SMALL),
    "100 B, 1 MB": Load(events.fixed, "none", LARGE),
    "60-140 B, 1 MB": Load(events.varying, "none", LARGE),
    "1 kB JSON, lz4, 1 MB": Load(events.document, "lz4", LARGE),
    **{f"headers, {codec}, 128 kB": Load(events.traced, codec, MEDIUM) for codec in events.CODECS},
}
CLIENT = "100 B, confluent-kafka"
_WITH_RATE = ("100 B, 1 MB", "60-140 B, 1 MB")
_CPU, _RATE = "records: {}, CPU ns", "records: {}, records/s"
TARGETS = {
    **{_CPU.format(row): "≤ 1.0" for row in LOADS},
    **{_CPU.format(row): "≤ 0.8" for row in (*_WITH_RATE, CLIENT)},
    **{_CPU.format(row): "≤ 0.7" for row, load in LOADS.items() if load.codec == "gzip"},
    **{_RATE.format(row): "≥ 1.0" for row in _WITH_RATE},
}
_BATCHES: dict[Load, events.Batch] = {}  # all brokers get the same bytes
_WARM_TOPICS: WeakKeyDictionary[Broker, str] = WeakKeyDictionary()  # kept for the same reason as in single.py


def records(broker: Broker) -> dict[str, float]:
    """Measures all rows on a broker that has SETTINGS. The first call for a broker warms it up with each row."""
    rows = (*LOADS, CLIENT)
    if broker not in _WARM_TOPICS:
        _WARM_TOPICS[broker] = loads.new_topic(broker.address, loads.CONNECTIONS)
        for row in rows:
            warm_up(broker, row, partial(_warm_up_step, broker, _WARM_TOPICS[broker], row))
    figures = {}
    for row in rows:
        run = produce(broker, _WARM_TOPICS[broker], row)
        figures[_CPU.format(row)] = run.cpu_us * 1000
        if row in _WITH_RATE:
            figures[_RATE.format(row)] = run.responses / run.elapsed
    _empty(broker, _WARM_TOPICS[broker])
    return figures


def produce(broker: Broker, topic: str, row: str, scale: float = 1) -> Run:
    """Runs the load of one row. Raises RuntimeError unless the topic has grown by exactly the records sent."""
    if row == CLIENT:
        megabytes = max(1, round(CLIENT_MEGABYTES * scale))
        count = megabytes * 1_000_000 // 100
        send = partial(loads.confluent_produce, broker.bootstrap, topic, megabytes, 100)
    else:
        load = LOADS[row]
        if load not in _BATCHES:
            _BATCHES[load] = events.full_batch(broker, *load)
            print(f"  {row}: {_BATCHES[load].records} records in {len(_BATCHES[load].data)} bytes", flush=True)
        batches = max(loads.WINDOW * loads.CONNECTIONS, round(MEGABYTES * 1e6 * scale / load.batch_bytes))
        count = batches * _BATCHES[load].records
        send = partial(loads.raw_produce, broker.address, topic, batches, _BATCHES[load].data)
    before = loads.stored_records(broker.address, topic)
    cpu, own_cpu = broker.cpu_seconds(), time.process_time()
    elapsed = send()
    run = Run(count, elapsed, time.process_time() - own_cpu, broker.cpu_seconds() - cpu)
    if (accepted := loads.stored_records(broker.address, topic) - before) != count:
        raise RuntimeError(f"{row}: the broker accepted {accepted} of {count} records")
    return run


def _warm_up_step(broker: Broker, topic: str, row: str) -> Run:
    run = produce(broker, topic, row, WARM_UP_SCALE)
    _empty(broker, topic)
    return run


def _empty(broker: Broker, topic: str) -> None:
    """Bounds the disk use, and keeps the cost of deleting files out of the next measurement."""
    loads.empty_topic(broker.address, topic)
    broker.await_idle()
