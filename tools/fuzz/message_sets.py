"""Fuzzes the conversion of old message sets, which Produce v0-2 and Fetch v0-3 reach.

A conversion must succeed or raise a Kafka error, within the memory limit. An accepted message set must be stored as a
readable batch, and an old consumer must get the same keys and values back.
"""

import zlib
from collections.abc import Iterator

from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.log.records.message_set import batch_of
from pykbroker.broker.log.validator import check
from pykbroker.broker.replica.produce_checks import is_empty
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.record.batch import LOG_OVERHEAD, MAGIC_OFFSET, Buffer, iterate_frames
from pykbroker.record.compression import Codec, compress
from pykbroker.record.legacy import codec_at, is_message_set
from pykbroker.record.legacy_builder import message
from pykbroker.record.legacy_conversion import down_convert
from pykbroker.record.reader import iterate_records
from tools.fuzz import records
from tools.fuzz.findings import Finding, Stall, stopwatch
from tools.fuzz.mutate import Mutator

PARTITION = TopicPartition("topic", 0)


def damaged_message(mutator: Mutator, data: bytes) -> bytes:
    """Mutates one message, and usually corrects its size and checksum so that it passes the first checks."""
    if mutator.random.random() < 0.2:
        return mutator.mutate(data)
    body = mutator.mutate(data[MAGIC_OFFSET:], mutator.random.choice((0, 1, 2, 18)))
    size = len(body) + MAGIC_OFFSET - LOG_OVERHEAD
    return data[:8] + size.to_bytes(4) + zlib.crc32(body).to_bytes(4) + body


def damaged(mutator: Mutator, corpus: list[bytes]) -> bytes:
    """Returns a message set with one damaged message, which may be inside an intact compressed message."""
    original = mutator.random.choice(corpus)
    messages = [original[at : at + size] for at, size in iterate_frames(original)]
    index = mutator.random.randrange(len(messages))
    messages[index] = damaged_message(mutator, messages[index])
    data = b"".join(messages)
    codec = mutator.random.randrange(Codec.ZSTD)
    if not codec or codec_at(original, 0):
        return data
    return bytes(message(original[MAGIC_OFFSET], codec, 0, records.NOW, None, compress(codec, data)))


def contents(data: Buffer) -> list[tuple[bytes | None, bytes | None]]:
    return [(record.key, record.value) for at, _ in iterate_frames(data) for record in iterate_records(data, at)]


def produce(data: bytes, config: TopicConfig, magic: int) -> None:
    """Converts and validates a message set as a Produce request would, and fetches it again. Raises KafkaError."""
    if is_empty(memoryview(data)) or not is_message_set(data):
        return
    stored = check(batch_of(data, PARTITION, config), topic_partition=PARTITION, config=config, now_ms=records.NOW)
    try:
        written = contents(stored.records)
        fetched = written if stored.header.codec == Codec.ZSTD else contents(down_convert(stored.records, magic, 0))
    except KafkaError as error:
        raise AssertionError(f"accepted, but cannot be read: {error}") from error
    if fetched != written:
        raise AssertionError("the fetched records differ from the stored ones")


def fetch(data: bytes, _: TopicConfig, magic: int) -> None:
    """Converts the bytes of a damaged log. Raises KafkaError."""
    down_convert(data, magic, 0)


def run(seed: int, inputs: int) -> Iterator[Finding]:
    corpus = [data for data in records.batches() if is_message_set(data)]
    mutator = Mutator(seed, corpus)
    kinds = records.configs()
    for _ in range(inputs):
        messages, batch = damaged(mutator, corpus), records.damaged(mutator, records.produced())
        config, magic = mutator.random.choice(kinds), mutator.random.randrange(2)
        for what, data in (produce, messages), (fetch, messages), (fetch, batch):
            try:
                with stopwatch(what.__name__):
                    what(data, config, magic)
            except KafkaError:
                continue
            except (Exception, Stall) as error:
                yield Finding("message_sets", f"{what.__name__}: {type(error).__name__}: {error}", data)
