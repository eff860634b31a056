"""Records, written and removed without a client."""

import logging
from collections.abc import Callable, Iterator
from functools import partial
from itertools import count
from zlib import crc32

from pykbroker.admin.data_loss import reporting_loss
from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.admin.local_client import LocalClient
from pykbroker.admin.operation import operation
from pykbroker.admin.reader import TopicReader
from pykbroker.admin.topics import BROKER_DEFAULT, PATIENCE, describe_topic, ensure_topic, no_such_topic
from pykbroker.errors import KafkaError
from pykbroker.metadata.topic_names import is_internal
from pykbroker.pending import in_thread, pause_after
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.hashes import murmur2
from pykbroker.protocol.messages.produce import (
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    TopicProduceData,
)
from pykbroker.record.builder import decode_header_name
from pykbroker.serde import saved_topic
from pykbroker.serde.batches import batch_of, fitting_batch, size_of
from pykbroker.serde.record import NewRecord, Record, name_bytes
from pykbroker.text import words

LOG = logging.getLogger("pykbroker.testing")
_BY_NAME = 12  # the last version of Produce that needs no topic id
_BATCH_BYTES = 16_384
_REMOVED_IN_KAFKA_4 = ("message.downconversion.enable", "message.format.version", "message.timestamp.difference.max.ms")
# The default partitioners of the clients. Each returns the key's hash, or None if the key does not choose.
_PARTITIONERS: dict[str, Callable[[bytes], int | None]] = {
    "java": lambda key: murmur2(key) & 0x7FFFFFFF,
    "librdkafka": lambda key: crc32(key) if key else None,
}


class RecordRejected(KafkaError):
    """The broker has rejected a batch because of the record at `index`."""

    index = 0


class _Turns(Part):
    """Records without a key go to each partition of their topic in turn."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self._turns: dict[str, Iterator[int]] = {}

    def partition(self, topic: str, partitions: int, record: NewRecord, partitioner: str = "java") -> int:
        return partition_for(topic, partitions, record, self._turns.setdefault(topic, count()), partitioner)


def partition_for(
    topic: str, partitions: int, record: NewRecord, turns: Iterator[int], partitioner: str = "java"
) -> int:
    """Returns the record's own partition, else that of its key, else the next in turn. Raises KafkaError."""
    if record.partition is not None:
        if not 0 <= record.partition < partitions:
            told = f"{topic} has no partition {record.partition}: its last is {partitions - 1}"
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, record.explain(told))
        return record.partition
    hashed = None if record.key is None else _PARTITIONERS[partitioner](record.key)
    return (next(turns) if hashed is None else hashed) % partitions


@operation
async def produce(
    kit: LocalCluster,
    topic: str,
    value: bytes | None = None,
    key: bytes | None = None,
    headers: list[tuple[str | bytes, bytes | None]] | None = None,
    partition: int | None = None,
    timestamp: int | None = None,
    partitioner: str = "java",
) -> Record:
    """Writes a record and returns it as it is stored.

    A key chooses the partition as in Java's client, or with `partitioner` "librdkafka" as in confluent-kafka."""
    if partitioner not in _PARTITIONERS:
        raise ValueError(f"unknown partitioner {partitioner!r}: use {' or '.join(map(repr, _PARTITIONERS))}")
    record = NewRecord(value, key, headers, partition, timestamp)
    partition = kit.part(_Turns).partition(topic, await _partitions_of(kit, topic), record, partitioner)
    node = kit.nodes.leader(topic, partition)
    now = node.broker.clock.wall_ms()
    response = await send_batch(node.client, topic, partition, batch_of([record], now))
    if response.log_append_time_ms >= 0:
        timestamp = response.log_append_time_ms
    stored = [(decode_header_name(name_bytes(name)), content) for name, content in headers or ()]
    return Record(topic, partition, response.base_offset, key, value, stored, now if timestamp is None else timestamp)


@operation
async def fill(kit: LocalCluster, topic: str, records: list[NewRecord]) -> int:
    """Writes many records in their order, and returns their number."""
    return await _write_all(kit, topic, records, may_compress=False)


@operation
async def save(kit: LocalCluster, topic: str) -> str:
    """Returns the topic's settings and committed records as the text of a file for `pykbroker load`."""
    about = await describe_topic(kit, topic)
    records = map(NewRecord.of, TopicReader(kit.nodes, topic).read())
    lines = await in_thread(lambda: list(map(saved_topic.record_line, records)))
    return "".join([saved_topic.head_line(topic, about.partitions, about.settings), *lines, saved_topic.END_LINE])


@operation
async def load(
    kit: LocalCluster, topic: str, records: list[NewRecord], partitions: int = 1, settings: dict[str, str] | None = None
) -> int:
    """Writes records that come from a topic with `partitions` partitions, and creates the topic if it is missing.

    If the topic has another number of partitions, the records are partitioned again. A record that exceeds
    max.message.bytes is compressed. Settings that Kafka 4 has removed are left out, with a warning in the log."""
    settings = dict(settings or {})
    for name in _REMOVED_IN_KAFKA_4:
        if settings.pop(name, None) is not None:
            LOG.warning("Left out the config %s of %s, because Kafka 4 has removed it", name, words.name(topic))
    await ensure_topic(kit, topic, partitions, BROKER_DEFAULT, settings)
    if await _partitions_of(kit, topic) != partitions:
        records = [record._replace(partition=None) for record in records]
    return await _write_all(kit, topic, records, may_compress=True)


@operation
async def copy(kit: LocalCluster, source: str, target: str) -> int:
    """Fills `target` with the committed records of `source`, and returns their number."""
    about = await describe_topic(kit, source)
    records = [NewRecord.of(record) for record in TopicReader(kit.nodes, source).read()]
    return await load(kit, target, records, about.partitions, about.settings)


@operation
async def clear(kit: LocalCluster) -> None:
    """Removes all records, faults and listed requests. Topics, connections, members and offsets stay."""
    for part in [part for part in kit.parts.values() if isinstance(part, Part)]:
        await part.clear()
    with reporting_loss(kit, "clear"):
        for node in kit.nodes.serving():
            for partition in node.broker.replicas:
                if not is_internal(partition.topic_partition.topic):
                    # Not by DeleteRecords, which refuses compacted topics.
                    partition.log.increment_log_start_offset(partition.log.high_watermark)
                    partition.wake_all()


async def send_batch(leader: LocalClient, topic: str, partition: int, batch: bytes) -> PartitionProduceResponse:
    """Raises KafkaError."""
    data = TopicProduceData(topic, partition_data=[PartitionProduceData(partition, batch)])
    request = ProduceRequest(acks=-1, timeout_ms=PATIENCE * 1000, topic_data=[data])
    answer: PartitionProduceResponse = (await leader.ask(request, _BY_NAME)).responses[0].partition_responses[0]
    if answer.record_errors:
        first = answer.record_errors[0]
        rejected = RecordRejected(ErrorCode(answer.error_code), first.batch_index_error_message or answer.error_message)
        rejected.index = first.batch_index
        raise rejected
    if answer.error_code:
        raise KafkaError(ErrorCode(answer.error_code), answer.error_message)
    return answer


async def _write_all(kit: LocalCluster, topic: str, records: list[NewRecord], *, may_compress: bool) -> int:
    """Raises KafkaError, which names the record that was rejected and the number of records written."""
    partitions = await _partitions_of(kit, topic)
    numbers = [kit.part(_Turns).partition(topic, partitions, record) for record in records]
    limit = kit.nodes.any().broker.dynamic_config.topic_config(topic).max_message_bytes
    most = min(_BATCH_BYTES, limit)
    start = size = 0

    def rejection(code: int, index: int, problem: str) -> KafkaError:
        line = records[index].line
        place = f"record {index + 1}" if line is None else f"line {line}"
        return KafkaError(code, f"{place}: {problem}; {words.count(start, 'record')} written")

    for end, record in enumerate(records, 1):
        size += size_of(record)
        if end == len(records) or numbers[end] != numbers[start] or size + size_of(records[end]) > most:
            now = kit.nodes.any().broker.clock.wall_ms()
            if may_compress and size > limit:
                batch = await in_thread(partial(fitting_batch, records[start:end], now, limit))
            else:
                batch = batch_of(records[start:end], now)
            if len(batch) > limit:
                problem = f"the record is larger than max.message.bytes of {topic} allows ({limit:,})"
                raise rejection(ErrorCode.MESSAGE_TOO_LARGE, start, problem)
            try:
                await send_batch(kit.nodes.leader(topic, numbers[start]).client, topic, numbers[start], batch)
            except RecordRejected as error:
                raise rejection(error.code, start + error.index, error.message or "the record is invalid") from None
            start, size = end, 0
        await pause_after(end)
    return len(records)


async def _partitions_of(kit: LocalCluster, topic: str) -> int:
    """A missing topic is created, as for any producer. Raises KafkaError."""
    broker = kit.nodes.any().broker
    while (found := broker.image.topics.get(topic)) is None:
        if not broker.config.auto_create_topics_enable:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, await no_such_topic(kit, topic))
        await ensure_topic(kit, topic, broker.config.num_partitions, broker.config.default_replication_factor, {})
    return len(found.partitions)
