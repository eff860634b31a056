"""Measures one producer's latency while other producers saturate the broker.

`python -m tools.bench.neighbours BOOTSTRAP TOPIC SECONDS COUNT` runs those other producers. They get their own process
session, because Linux divides CPU time between sessions, as it would between separate terminals.
"""

import os
import signal
import statistics
import subprocess
import sys
import time

from tools.bench import loads
from tools.bench.processes import ROOT, Broker
from tools.bench.wire import Wire, batch_of, produce_frame

LOADERS = (1, 16)
RECORD = b"x" * 100
PAUSE = 0.01  # seconds between the records of the measured producer
SETTLE = 2.0  # seconds until all loaders are at full speed
TARGETS = {
    "neighbour of 1 at full speed: median, ms": "≤ 3.0",
    **{f"neighbour of {count} at full speed: p99, ms": "≤ 50 ms" for count in LOADERS},
}


def neighbours(broker: Broker) -> dict[str, float]:
    figures: dict[str, float] = {}
    for count in LOADERS:
        taken = waits(broker, count)
        figures[f"neighbour of {count} at full speed: median, ms"] = statistics.median(taken)
        figures[f"neighbour of {count} at full speed: p99, ms"] = statistics.quantiles(taken, n=100)[98]
    return figures


def waits(broker: Broker, count: int, seconds: float = 5) -> list[float]:
    """Returns the latency in milliseconds of each record produced while `count` other producers load the broker."""
    loaded, quiet = loads.new_topic(broker.address, 4), loads.new_topic(broker.address, 1)
    command = [sys.executable, "-m", "tools.bench.neighbours", broker.bootstrap, loaded, str(SETTLE + seconds + 1)]
    loaders = subprocess.Popen([*command, str(count)], cwd=ROOT, stderr=subprocess.DEVNULL, start_new_session=True)
    taken: list[float] = []
    try:
        with Wire(broker.address) as wire, broker.ahead():
            time.sleep(SETTLE)
            produce = produce_frame(quiet, 0, batch_of(1, 10))
            end = time.monotonic() + seconds
            while time.monotonic() < end or len(taken) < 2:
                sent = time.monotonic()
                wire.ask(produce)
                taken.append((time.monotonic() - sent) * 1000)
                time.sleep(PAUSE)
    finally:
        os.killpg(loaders.pid, signal.SIGKILL)
        loaders.wait()
    return taken


def load(bootstrap: str, topic: str, seconds: float) -> None:
    """Produces as fast as possible for `seconds`, with librdkafka's default settings."""
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": bootstrap})
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        try:
            producer.produce(topic, RECORD)
        except BufferError:
            producer.poll(0.01)


if __name__ == "__main__":
    for _ in range(int(sys.argv[4]) - 1):
        if not os.fork():
            break
    load(sys.argv[1], sys.argv[2], float(sys.argv[3]))
