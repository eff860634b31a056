"""Generates realistic records, and has librdkafka encode them as batches."""

import json
import random
from collections.abc import Callable
from typing import Any, NamedTuple

from tools.bench import loads
from tools.bench.processes import Broker
from tools.bench.wire import Wire, fetch_frame, first_batch

_WORDS = ("order", "cart", "payment", "viewed", "added", "shipped", "mobile", "web", "search", "refund", "eu", "us")
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")  # in the order of their ids
_CODEC_AT, _COUNT_AT = 22, 57  # positions in a batch header


class Event(NamedTuple):
    value: bytes
    key: bytes | None = None
    headers: tuple[tuple[str, bytes], ...] = ()


class Batch(NamedTuple):
    data: bytes
    records: int


def fixed(rng: random.Random) -> Event:
    """Returns 100 random capital letters, like kafka-producer-perf-test."""
    return Event(bytes(rng.choices(range(ord("A"), ord("Z") + 1), k=100)))


def varying(rng: random.Random) -> Event:
    """Returns 60 to 140 bytes of JSON."""
    text = f'{{"user":{rng.randrange(10**6)},"ms":{rng.randrange(5000)},"path":"/{"/".join(rng.choices(_WORDS, k=50))}'
    return Event(text[: rng.randint(60, 140) - 2].encode() + b'"}')


def traced(rng: random.Random) -> Event:
    """Returns a value of 60 to 140 bytes with a key and three headers."""
    headers = (
        ("traceparent", f"00-{rng.randbytes(16).hex()}-{rng.randbytes(8).hex()}-01".encode()),
        ("content-type", b"application/json"),
        ("type", ".".join(rng.choices(_WORDS, k=2)).encode()),
    )
    return Event(varying(rng).value, f"user-{rng.randrange(10**6)}".encode(), headers)


def document(rng: random.Random) -> Event:
    """Returns an order as JSON, of about 1 kB on average."""
    lines = [
        {
            "product": f"sku-{rng.randrange(10**5)}",
            "title": " ".join(rng.choices(_WORDS, k=4)),
            "quantity": rng.randint(1, 5),
            "price": rng.randrange(10**4) / 100,
        }
        for _ in range(rng.randint(7, 13))
    ]
    return Event(json.dumps({"id": rng.randbytes(16).hex(), "customer": rng.randrange(10**6), "lines": lines}).encode())


def full_batch(broker: Broker, make: Callable[[random.Random], Event], codec: str, batch_bytes: int) -> Batch:
    """Produces more than `batch_bytes` with confluent-kafka, and fetches the first batch back."""
    from confluent_kafka import Producer

    topic, rng = loads.new_topic(broker.address, 1), random.Random(0)
    settings: dict[str, Any] = {"compression.type": codec, "batch.size": batch_bytes, "linger.ms": 30_000}
    producer = Producer({"bootstrap.servers": broker.bootstrap, **settings})
    producer.list_topics(topic, loads.LOAD_TIMEOUT)
    size = 0
    while size < batch_bytes:
        event = make(rng)
        producer.produce(topic, event.value, event.key, headers=list(event.headers))
        size += len(event.value)
    if producer.flush(loads.LOAD_TIMEOUT):
        raise RuntimeError("not everything was acknowledged")
    with Wire(broker.address) as wire:
        data = first_batch(wire.ask(fetch_frame(topic, 0, 1, batch_bytes)))
    batch = Batch(data, int.from_bytes(data[_COUNT_AT : _COUNT_AT + 4], "big"))
    if CODECS[data[_CODEC_AT] & 7] != codec:
        raise RuntimeError(f"librdkafka did not compress the batch with {codec}")
    return batch
