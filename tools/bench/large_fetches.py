"""Measures the rate of 1 MB fetches from the page cache. The suite `data` does too, but is too short to warm a JVM."""

import time
from weakref import WeakKeyDictionary

from tools.bench import loads
from tools.bench.processes import Broker

RATE = "1 MB fetches: MB/s"
TARGETS = {RATE: "≥ 1.0"}
MEGABYTES = 200
WARM_UP_FETCHES = 40_000  # the JVM compiles a method fully after about 15,000 calls
_WARM_TOPICS: WeakKeyDictionary[Broker, str] = WeakKeyDictionary()


def large_fetches(broker: Broker, seconds: float = 3) -> dict[str, float]:
    """Reads the same topic again and again for `seconds`. The first call for a broker warms it up."""
    if broker not in _WARM_TOPICS:
        topic = _WARM_TOPICS[broker] = loads.new_topic(broker.address, loads.CONNECTIONS)
        loads.raw_produce(broker.address, topic, MEGABYTES)
        for _ in range(WARM_UP_FETCHES // MEGABYTES):
            loads.raw_fetch(broker.address, topic, MEGABYTES)
    megabytes, elapsed = 0, 0.0
    cpu, own_cpu, started = broker.cpu_seconds(), time.process_time(), time.monotonic()
    while elapsed < seconds:
        elapsed += loads.raw_fetch(broker.address, _WARM_TOPICS[broker], MEGABYTES)
        megabytes += MEGABYTES
    return {
        RATE: megabytes / elapsed,
        "1 MB fetches: CPU s/GB": (broker.cpu_seconds() - cpu) / megabytes * 1000,
        "1 MB fetches: load generator busy, %": (time.process_time() - own_cpu) / (time.monotonic() - started) * 100,
    }
