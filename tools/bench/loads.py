"""Load generators. The raw ones send pre-encoded frames, so that two cores suffice for the load and the broker."""

import select
import socket
import time
import uuid
from collections.abc import Sequence
from contextlib import ExitStack
from typing import Any

from tools.bench.wire import (
    RECORD_SIZE,
    Address,
    Wire,
    alter_config_error,
    alter_config_frame,
    batch_of,
    connect,
    create_topic_error,
    create_topic_frame,
    fetch_frame,
    has_leaders,
    list_offsets_frame,
    listed_offsets,
    metadata_frame,
    produce_error,
    produce_frame,
)

RECORDS_PER_BATCH = 1000  # 1 kB records; the most that max.message.bytes allows
CONNECTIONS = 4  # connections of the raw producer and fetcher, one per partition
WINDOW = 2  # requests in flight per connection
LOAD_TIMEOUT = 60  # seconds
_EARLIEST, _LATEST = -2, -1  # timestamps in ListOffsets
_TOPIC_RESOURCE = 2


def new_topic(address: Address, partitions: int) -> str:
    """Creates a topic, writes one record to each partition to wait for its leader, and returns the topic's name."""
    topic = f"bench-{uuid.uuid4().hex[:8]}"
    probe = batch_of(1, 10)
    with Wire(address) as wire:
        _create_topic(wire, topic, partitions)
        for partition in range(partitions):
            until_accepted(wire, produce_frame(topic, partition, probe))
    return topic


def create_empty_topic(address: Address, topic: str, partitions: int) -> None:
    """Creates a topic and waits for its leaders, so that no client has to back off and retry."""
    deadline = time.monotonic() + LOAD_TIMEOUT
    with Wire(address) as wire:
        _create_topic(wire, topic, partitions)
        while not has_leaders(wire.ask(list_offsets_frame(topic, partitions, _LATEST))):
            if time.monotonic() > deadline:
                raise RuntimeError("the topic's partitions have no leader")


def _create_topic(wire: Wire, topic: str, partitions: int) -> None:
    if error := create_topic_error(wire.ask(create_topic_frame(topic, partitions))):
        raise RuntimeError(f"the topic was not created: error {error}")


def until_accepted(wire: Wire, produce: bytes) -> None:
    """Retries a Produce until it succeeds, because Kafka's brokers become leaders with a delay."""
    deadline = time.monotonic() + LOAD_TIMEOUT
    while error := produce_error(wire.ask(produce)):
        if time.monotonic() > deadline:
            raise RuntimeError(f"a record was rejected with error {error}")


def end_offsets(address: Address, topic: str, partitions: Sequence[int]) -> list[int]:
    """Returns the high watermarks of partitions that the broker leads."""
    with Wire(address) as wire:
        return listed_offsets(wire.ask(list_offsets_frame(topic, partitions, _LATEST)))


def stored_records(address: Address, topic: str) -> int:
    """Returns the number of records in a topic with CONNECTIONS partitions."""
    with Wire(address) as wire:
        starts = listed_offsets(wire.ask(list_offsets_frame(topic, CONNECTIONS, _EARLIEST)))
        return sum(listed_offsets(wire.ask(list_offsets_frame(topic, CONNECTIONS, _LATEST)))) - sum(starts)


def empty_topic(address: Address, topic: str) -> None:
    """Lets all records expire, and waits for the retention check. Unlike DeleteRecords, this frees active segments."""
    _set_retention(address, topic, 1)
    deadline = time.monotonic() + LOAD_TIMEOUT
    while stored_records(address, topic):
        if time.monotonic() > deadline:
            raise RuntimeError("the broker did not delete the expired records")
        time.sleep(0.05)
    _set_retention(address, topic, -1)


def _set_retention(address: Address, topic: str, milliseconds: int) -> None:
    with Wire(address) as wire:
        request = alter_config_frame(_TOPIC_RESOURCE, topic, "retention.ms", str(milliseconds))
        if error := alter_config_error(wire.ask(request)):
            raise RuntimeError(f"retention.ms was not changed: error {error}")


def first_record(address: Address) -> None:
    """Auto-creates a topic and produces one record to it with acks=all."""
    with Wire(address) as wire:
        wire.ask(metadata_frame("first"))
        until_accepted(wire, produce_frame("first", 0, batch_of(1, 10), acks=-1))


def await_record(address: Address, topic: str, partition: int) -> None:
    """Produces one record with acks=all, retrying until the partition has a leader."""
    with Wire(address) as wire:
        until_accepted(wire, produce_frame(topic, partition, batch_of(1, 10), acks=-1))


def raw_produce(address: Address, topic: str, batches: int, batch: bytes | None = None) -> float:
    """Produces `batch` (default: 1 MB of 1 kB records) repeatedly with acks=1, and returns the elapsed seconds."""
    batch = batch or batch_of(RECORDS_PER_BATCH)
    frames = [produce_frame(topic, partition, batch) for partition in range(CONNECTIONS)]
    answers = [bytes(16)] * CONNECTIONS
    with ExitStack() as stack:
        wires = [stack.enter_context(Wire(address)) for _ in range(CONNECTIONS)]
        started = time.monotonic()
        for number in range(max(batches, WINDOW * CONNECTIONS)):
            wire = wires[number % CONNECTIONS]
            if number >= WINDOW * CONNECTIONS:
                answers[number % CONNECTIONS] = bytes(wire.receive())
            wire.send(frames[number % CONNECTIONS])
        for _ in range(WINDOW):
            answers = [bytes(wire.receive()) for wire in wires]
        elapsed = time.monotonic() - started
    if any(map(produce_error, answers)):
        raise RuntimeError(f"produce errors: {[produce_error(answer) for answer in answers]}")
    return elapsed


def raw_fetch(address: Address, topic: str, megabytes: int) -> float:
    """Fetches what raw_produce wrote, one 1 MB batch per request, and returns the elapsed seconds."""
    size = len(batch_of(RECORDS_PER_BATCH))
    with ExitStack() as stack:
        wires = [stack.enter_context(Wire(address)) for _ in range(CONNECTIONS)]
        frames = [
            fetch_frame(topic, number % CONNECTIONS, 1 + number // CONNECTIONS * RECORDS_PER_BATCH, size)
            for number in range(megabytes)
        ]
        started = time.monotonic()
        for number, request in enumerate(frames):
            wire = wires[number % CONNECTIONS]
            if number >= WINDOW * CONNECTIONS:
                _expect(wire.receive(), size)
            wire.send(request)
        for number in range(max(0, megabytes - WINDOW * CONNECTIONS), megabytes):
            _expect(wires[number % CONNECTIONS].receive(), size)
        return time.monotonic() - started


def _expect(answer: memoryview, size: int) -> None:
    if not size <= len(answer) <= size + 1000:
        raise RuntimeError(f"expected a batch of {size} bytes, got a response of {len(answer)}")


def tiny_requests(address: Address, frames: Sequence[bytes], connections: int, seconds: float) -> tuple[int, float]:
    """Keeps one request in flight on each connection for `seconds`. Returns (responses, elapsed seconds)."""
    poller = select.epoll()
    buffer = bytearray(4096)
    sockets: dict[int, tuple[socket.socket, bytes]] = {}
    for i in range(connections):
        connection = connect(address)
        sockets[connection.fileno()] = (connection, frames[i % len(frames)])
        poller.register(connection, select.EPOLLIN)
    answered = 0
    started = time.monotonic()
    end = started + seconds
    for connection, request in sockets.values():
        connection.send(request)
    while time.monotonic() < end:
        for fd, _ in poller.poll(1):
            connection, request = sockets[fd]
            if not connection.recv_into(buffer):
                raise ConnectionError("the broker closed a connection")
            answered += 1
            connection.send(request)
    elapsed = time.monotonic() - started
    for connection, _ in sockets.values():
        connection.close()
    poller.close()
    return answered, elapsed


def confluent_produce(bootstrap: str, topic: str, megabytes: int, record_size: int = RECORD_SIZE) -> float:
    """Produces records in large batches with confluent-kafka, and returns the seconds until all are acked."""
    from confluent_kafka import Producer

    settings = {"linger.ms": 20, "batch.size": 1_000_000, "queue.buffering.max.messages": 200_000}
    producer = Producer({"bootstrap.servers": bootstrap, **settings})
    value = (bytes(range(256)) * 4)[:record_size]
    started = time.monotonic()
    for _ in range(megabytes * 1_000_000 // record_size):
        while True:
            try:
                producer.produce(topic, value)
                break
            except BufferError:
                producer.poll(0.05)
    if producer.flush(LOAD_TIMEOUT):
        raise RuntimeError("not everything was acknowledged")
    return time.monotonic() - started


def confluent_consume(bootstrap: str, topic: str, partitions: int, megabytes: int) -> float:
    """Consumes the whole topic with confluent-kafka, and returns the seconds from the first record to the last."""
    from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

    settings: dict[str, Any] = {"fetch.message.max.bytes": 1_048_576, "queued.max.messages.kbytes": 262_144}
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "enable.auto.commit": False, **settings})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    wanted = megabytes * 1_000_000 // RECORD_SIZE
    found = 0
    started = 0.0
    deadline = time.monotonic() + LOAD_TIMEOUT
    while found < wanted:
        found += len(consumer.consume(10_000, 0.2))
        if found and not started:
            started = time.monotonic()
        if time.monotonic() > deadline:
            raise RuntimeError(f"only {found} of {wanted} records came")
    elapsed = time.monotonic() - started
    consumer.close()
    return elapsed
