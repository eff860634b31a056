"""Benchmarks small requests: the broker's CPU time per request, and end-to-end latency."""

import statistics
import time
import uuid

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from tools.bench import loads
from tools.bench.floor import bare_server
from tools.bench.members import PAUSE, Classic
from tools.bench.processes import Broker
from tools.bench.wire import METADATA_VERSION, Wire, batch_of, fetch_frame, frame, produce_frame

API_VERSIONS, FIND = 3, 4  # API versions
MANY = 50  # the number of connections in the measurements with many connections
PER_SECOND = 500  # records per second in the latency measurement
TARGETS = {
    f"small: Produce, {MANY} connections, CPU us": "≤ 1.0",
    "small: Produce, 1 connection, CPU us": "≤ 1.0",
    f"small: ApiVersions, {MANY} connections, CPU us": "≤ 0.5",
    f"small: Metadata, {MANY} connections, CPU us": "≤ 0.5",
    f"small: Heartbeat, {MANY} connections, CPU us": "≤ 0.5",
    f"latency: at {PER_SECOND}/s, median, ms": "≤ 0.8",
    f"latency: at {PER_SECOND}/s, p99, ms": "≤ 0.4",
}


def small(broker: Broker, seconds: float = 1.5) -> dict[str, float]:
    """Measures CPU microseconds per request, for the broker and for the minimal server of floor.py."""
    topic = loads.new_topic(broker.address, 10)
    batch = batch_of(1, 10)
    produce = [produce_frame(topic, partition, batch) for partition in range(10)]
    software = ApiVersionsRequest(client_software_name="bench", client_software_version="1")
    about = MetadataRequest(topics=[MetadataRequestTopic(name=topic)])
    kinds = {
        f"Produce, {MANY} connections": (produce, MANY),
        "Produce, 1 connection": (produce[:1], 1),
        f"ApiVersions, {MANY} connections": ([frame(ApiKey.API_VERSIONS, API_VERSIONS, software)], MANY),
        f"Metadata, {MANY} connections": ([frame(ApiKey.METADATA, METADATA_VERSION, about)], MANY),
        f"Heartbeat, {MANY} connections": ([_heartbeat(broker)], MANY),
    }
    figures = {f"small: {kind}, CPU us": _cpu(broker, *load, seconds) for kind, load in kinds.items()}
    with bare_server() as bare:
        for kind in [each for each in kinds if each.startswith(("Produce", "Metadata"))]:
            figures[f"small: {kind}, bare, CPU us"] = _cpu(bare, *kinds[kind], seconds)
    return figures


def _cpu(broker: Broker, frames: list[bytes], connections: int, seconds: float) -> float:
    cpu = broker.cpu_seconds()
    with broker.ahead():
        answered, _ = loads.tiny_requests(broker.address, frames, connections, seconds)
    return (broker.cpu_seconds() - cpu) / answered * 1e6


def _heartbeat(broker: Broker) -> bytes:
    """Creates a stable group with one member and returns that member's Heartbeat request."""
    (member,) = Classic.team(f"small-{uuid.uuid4().hex[:8]}", 1)
    with Wire(broker.address) as wire:
        wire.ask(frame(ApiKey.FIND_COORDINATOR, FIND, FindCoordinatorRequest(coordinator_keys=[member.group])))
        deadline = time.monotonic() + loads.LOAD_TIMEOUT
        while member.step != "beat":
            if not member.hear(wire.ask(member.says())):
                time.sleep(PAUSE)
            if time.monotonic() > deadline:
                raise RuntimeError("the group does not become stable")
    return member.says()


def latency(broker: Broker, seconds: float = 4) -> dict[str, float]:
    """Measures the time from Produce to the response of a waiting Fetch, for the broker and for floor.py's server."""
    topic = loads.new_topic(broker.address, 1)
    with bare_server() as bare:
        taken = {"": _arrivals(broker, topic, seconds), " bare,": _arrivals(bare, topic, seconds)}
    figures = {}
    for kind, times in taken.items():
        figures[f"latency: at {PER_SECOND}/s,{kind} median, ms"] = statistics.median(times)
        figures[f"latency: at {PER_SECOND}/s,{kind} p99, ms"] = statistics.quantiles(times, n=100)[98]
    return figures


def _arrivals(broker: Broker, topic: str, seconds: float) -> list[float]:
    """Produces PER_SECOND records a second and returns the end-to-end latency of each, in milliseconds."""
    produce = produce_frame(topic, 0, batch_of(1, 10))
    taken = []
    with Wire(broker.address) as producer, Wire(broker.address) as consumer, broker.ahead():
        started = time.monotonic()
        for number in range(int(seconds * PER_SECOND)):
            # Fetch from offset `1 + number`, because the topic already has one record.
            consumer.send(fetch_frame(topic, 0, 1 + number, 1_000_000))
            time.sleep(max(0.0, started + number / PER_SECOND - time.monotonic()))
            sent = time.monotonic()
            producer.send(produce)
            consumer.receive()
            taken.append((time.monotonic() - sent) * 1000)
            producer.receive()
    return taken
