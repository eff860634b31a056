"""Records, written and removed without a client."""

from collections.abc import Iterator
from itertools import count

from pykbroker.errors import KafkaError
from pykbroker.metadata.topic_names import is_internal
from pykbroker.pending import pause_after
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.hashes import murmur2
from pykbroker.protocol.messages.produce import (
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    TopicProduceData,
)
from pykbroker.record.builder import build_batch
from pykbroker.testing.inside.inside_client import InsideClient
from pykbroker.testing.inside.kit import Kit, Part, operation
from pykbroker.testing.inside.reader import TopicReader
from pykbroker.testing.inside.topics import BROKER_DEFAULT, PATIENCE, describe_topic, ensure_topic, no_such_topic
from pykbroker.testing.record import NewRecord, Record

_BY_NAME = 12  # the last version of Produce that needs no topic id
_BATCH_BYTES = 16_384
_OVERHEAD = 100  # bytes that a batch, a record or a header takes at most beside its data


class _Turns(Part):
    """Records without a key go to each partition of their topic in turn."""

    def __init__(self, kit: Kit) -> None:
        super().__init__(kit)
        self._turns: dict[str, Iterator[int]] = {}

    def partition(self, topic: str, partitions: int, record: NewRecord) -> int:
        return partition_for(topic, partitions, record, self._turns.setdefault(topic, count()))


def partition_for(topic: str, partitions: int, record: NewRecord, turns: Iterator[int]) -> int:
    """A key chooses as in Java's client. Raises KafkaError."""
    if record.partition is not None:
        if not 0 <= record.partition < partitions:
            told = f"{topic} has no partition {record.partition}: its last is {partitions - 1}"
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, told)
        return record.partition
    if record.key is None:
        return next(turns) % partitions
    return (murmur2(record.key) & 0x7FFFFFFF) % partitions


@operation
async def produce(
    kit: Kit,
    topic: str,
    value: bytes | None = None,
    key: bytes | None = None,
    headers: list[tuple[str, bytes | None]] | None = None,
    partition: int | None = None,
    timestamp: int | None = None,
) -> Record:
    """Writes a record and returns it as it is stored. A key chooses the partition as in Java's client."""
    record = NewRecord(value, key, headers, partition, timestamp)
    partition = kit.part(_Turns).partition(topic, await _partitions_of(kit, topic), record)
    return await _write(kit, topic, partition, [record])


@operation
async def fill(kit: Kit, topic: str, records: list[NewRecord]) -> int:
    """Writes many records in their order, and returns their number."""
    partitions = await _partitions_of(kit, topic)
    numbers = [kit.part(_Turns).partition(topic, partitions, record) for record in records]
    most = min(_BATCH_BYTES, kit.nodes.any().broker.dynamic_config.topic_config(topic).max_message_bytes)
    start = size = 0
    for end, record in enumerate(records, 1):
        size += size_of(record)
        if end == len(records) or numbers[end] != numbers[start] or size + size_of(records[end]) > most:
            await _write(kit, topic, numbers[start], records[start:end])
            start, size = end, 0
        await pause_after(end)
    return len(records)


@operation
async def load(
    kit: Kit, topic: str, records: list[NewRecord], partitions: int = 1, settings: dict[str, str] | None = None
) -> int:
    """As fill, for records from a topic of so many partitions, which is created where it is missing.

    In a topic with another number of partitions the records are spread anew."""
    await ensure_topic(kit, topic, partitions, BROKER_DEFAULT, settings or {})
    if await _partitions_of(kit, topic) != partitions:
        records = [record._replace(partition=None) for record in records]
    return await fill(kit, topic, records)


@operation
async def copy(kit: Kit, source: str, target: str) -> int:
    """Fills `target` with the committed records of `source`, and returns their number."""
    about = await describe_topic(kit, source)
    records = [NewRecord.of(record) for record in TopicReader(kit.nodes, source).read()]
    return await load(kit, target, records, about.partitions, about.settings)


@operation
async def clear(kit: Kit) -> None:
    """Removes all records, faults and listed requests. Topics, connections, members and offsets stay."""
    for part in list(kit.parts.values()):
        await part.clear()
    for node in kit.nodes.serving():
        for partition in node.broker.replicas:
            if not is_internal(partition.topic_partition.topic):
                # Not by DeleteRecords, which refuses compacted topics.
                partition.log.increment_log_start_offset(partition.log.high_watermark)
                partition.wake_all()


def size_of(record: NewRecord) -> int:
    headers = sum(_OVERHEAD + len(name.encode()) + len(value or b"") for name, value in record.headers or ())
    return _OVERHEAD + len(record.key or b"") + len(record.value or b"") + headers


def _row(record: NewRecord, now: int) -> tuple[bytes | None, bytes | None, list[tuple[str, bytes | None]], int]:
    return record.key, record.value, record.headers or [], now if record.timestamp is None else record.timestamp


def batch_of(records: list[NewRecord], now: int) -> bytes:
    return bytes(build_batch([_row(one, now) for one in records]))


async def send_batch(leader: InsideClient, topic: str, partition: int, batch: bytes) -> PartitionProduceResponse:
    """Raises KafkaError."""
    data = TopicProduceData(topic, partition_data=[PartitionProduceData(partition, batch)])
    request = ProduceRequest(acks=-1, timeout_ms=PATIENCE * 1000, topic_data=[data])
    answer: PartitionProduceResponse = (await leader.ask(request, _BY_NAME)).responses[0].partition_responses[0]
    if answer.error_code:
        raise KafkaError(ErrorCode(answer.error_code), answer.error_message)
    return answer


async def _write(kit: Kit, topic: str, partition: int, records: list[NewRecord]) -> Record:
    """One batch; its first record as it is stored. Raises KafkaError."""
    node = kit.nodes.leader(topic, partition)
    now = node.broker.clock.wall_ms()
    answer = await send_batch(node.client, topic, partition, batch_of(records, now))
    stored = Record(topic, partition, answer.base_offset, *_row(records[0], now))
    return stored if answer.log_append_time_ms < 0 else stored._replace(timestamp=answer.log_append_time_ms)


async def _partitions_of(kit: Kit, topic: str) -> int:
    """A missing topic is created, as for any producer. Raises KafkaError."""
    broker = kit.nodes.any().broker
    while (found := broker.image.topics.get(topic)) is None:
        if not broker.config.auto_create_topics_enable:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, await no_such_topic(kit, topic))
        await ensure_topic(kit, topic, broker.config.num_partitions, broker.config.default_replication_factor, {})
    return len(found.partitions)
