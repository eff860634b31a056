"""The write path of the test kit, the HTTP API and the page: encodes batches and sends them to the leaders."""

from collections.abc import Iterator
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, NamedTuple

import trio

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.admin.operation import broker_call, operation
from pykbroker.admin.schemas import encode_with, registry_of
from pykbroker.admin.topics import ensure_topic, no_such_topic
from pykbroker.errors import KafkaError
from pykbroker.pending import Turn, compute, in_thread
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.builder import decode_header_name
from pykbroker.serde.batches import batch_of, fitting_batch, size_of
from pykbroker.serde.framing import framed, without_schema_header
from pykbroker.serde.partitioners import CRC32, MURMUR2, choose_partition
from pykbroker.serde.record import NewRecord, Record, SentBytes, name_bytes
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.registry.state import Registered

OVERTAKEN = "another client wrote to it at the same time. Repeat the call"
_PRODUCE_VERSION = 12  # the last version that needs no topic id
_PRODUCE_TIMEOUT_MS = 10_000
_MAX_ORDERED_BATCH_BYTES, _MAX_BATCH_BYTES = 16_384, 200_000
_PARTITIONERS = {"java": MURMUR2, "librdkafka": CRC32}


class Target(NamedTuple):
    """A topic as a writer needs to know it. `leaders` is by partition, and `now` is the broker's time in ms."""

    topic: str
    leaders: list[int]
    max_message_bytes: int
    now: int


class Batch(NamedTuple):
    """An encoded batch. `indexes` are the positions of its records in the list that was encoded.

    If `offset` is given, send() writes the batch only if the log ends there.
    """

    partition: int
    indexes: list[int]
    data: bytes
    offset: int | None = None


class Appended(NamedTuple):
    """A leader's response. `log_append_time` is -1 if the topic uses CreateTime.

    `rejected` is the index in the batch of the record that caused the error, if there is one.
    """

    offset: int
    log_append_time: int
    error_code: int
    error_message: str | None
    rejected: int | None


class RecordRejected(KafkaError):
    """The broker has rejected a batch because of the record at `index` of the list that was encoded."""

    index = 0


class _RoundRobin:
    """The next partition of each topic for a record without a key."""

    def __init__(self, _: Cluster) -> None:
        self._counters: dict[str, Iterator[int]] = {}

    def of(self, topic: str) -> Iterator[int]:
        return self._counters.setdefault(topic, count())


@operation
async def produce(
    cluster: Cluster,
    topic: str,
    value: SentBytes | bytes | None = None,
    key: SentBytes | bytes | None = None,
    headers: list[tuple[str | bytes, bytes | None]] | None = None,
    partition: int | None = None,
    timestamp: int | None = None,
    partitioner: str = "java",
    schema: str | None = None,
    key_schema: str | None = None,
    message: str | None = None,
) -> Record:
    """Writes a record and returns it as it is stored.

    A key chooses the partition as in Java's client, or with `partitioner` "librdkafka" as in confluent-kafka.

    `schema` and `key_schema` name subjects, whose latest versions encode the value and the key. `message` selects the
    value's Protobuf message (default: the first)."""
    if partitioner not in _PARTITIONERS:
        raise ValueError(f"unknown partitioner {partitioner!r}: use {' or '.join(map(repr, _PARTITIONERS))}")
    if schema is not None and value is not None:
        value = await encode_with(cluster, schema, _as_sent(value), topic, message)
        headers = without_schema_header(headers or ())
    if key_schema is not None and key is not None:
        key = await encode_with(cluster, key_schema, _as_sent(key), topic)
        headers = without_schema_header(headers or (), is_key=True)
    record, target = NewRecord(value, key, headers, partition, timestamp), await target_or_create(cluster, topic)
    round_robin = cluster.part(_RoundRobin).of(topic)
    partition = choose_partition(topic, len(target.leaders), record, round_robin, _PARTITIONERS[partitioner])
    appended = await send(cluster, target, Batch(partition, [0], batch_of([record], target.now)))
    if appended.log_append_time >= 0:
        timestamp = appended.log_append_time
    stored = [(decode_header_name(name_bytes(name)), content) for name, content in headers or ()]
    return Record(topic, partition, appended.offset, key, value, stored, target.now if timestamp is None else timestamp)


def _as_sent(data: bytes) -> object:
    return data.sent if isinstance(data, SentBytes) else data


@operation
async def fill(cluster: Cluster, topic: str, records: list[NewRecord], schema: str | None = None) -> int:
    """Writes many records in order, and returns their number.

    With --brokers N, the order is kept only within each partition.

    `schema` names a subject, whose latest version encodes the values. If a value does not fit, nothing is written.
    """
    if schema is not None:
        found = await (await registry_of(cluster)).by_subject(schema)
        records = await in_thread(partial(_with_schema, records, found))
    return await write_all(cluster, await target_or_create(cluster, topic), records, may_compress=False)


def _with_schema(records: list[NewRecord], found: "Registered") -> list[NewRecord]:
    def encode(number: int, record: NewRecord) -> NewRecord:
        if record.value is None:
            return record
        try:
            value = framed(found.id, found.schema.encode(_as_sent(record.value)))
        except ValueError as error:
            raise ValueError(f"record {number}: {error}") from None
        return record._replace(value=value, headers=without_schema_header(record.headers or ()))

    return [encode(number, record) for number, record in enumerate(records, 1)]


async def write_all(cluster: Cluster, target: Target, records: list[NewRecord], *, may_compress: bool) -> int:
    """Writes the records. Raises KafkaError, which names the rejected record and the number of records written."""
    round_robin, written = cluster.part(_RoundRobin).of(target.topic), 0
    # Keeping the order across partitions takes many small batches. It is visible only with in-process brokers, which
    # record the order of arrival.
    keeps_order = not cluster.is_supervised

    def encode() -> list[Batch]:
        return encode_batches(target, records, round_robin, keeps_order=keeps_order, may_compress=may_compress)

    def rejection(code: int, index: int, problem: str) -> KafkaError:
        line = records[index].line
        place = f"record {index + 1}" if line is None else f"line {line}"
        return KafkaError(code, f"{place}: {problem}; {words.count(written, 'record')} written")

    batches = await (in_thread(encode) if may_compress else compute(encode, len(records)))
    turn = Turn(trio.current_time)
    for batch in batches:
        if len(batch.data) > (limit := target.max_message_bytes):
            problem = f"the record is larger than max.message.bytes of {target.topic} allows ({limit:,})"
            raise rejection(ErrorCode.MESSAGE_TOO_LARGE, batch.indexes[0], problem)
        try:
            await send(cluster, target, batch)
        except RecordRejected as error:
            raise rejection(error.code, error.index, error.message or "the record is invalid") from None
        written += len(batch.indexes)
        if turn.is_over:
            await turn.pass_on()
    return written


def encode_batches(
    target: Target,
    records: list[NewRecord],
    round_robin: Iterator[int],
    *,
    keeps_order: bool = False,
    may_compress: bool = False,
) -> list[Batch]:
    """Encodes the records. They stay in order within each partition, and with `keeps_order` also across partitions.

    A record that exceeds max.message.bytes is alone in its batch. With `may_compress` that batch is compressed, but it
    may still be too large. Raises KafkaError for a partition that does not exist.
    """
    partitions, limit = len(target.leaders), target.max_message_bytes
    max_bytes = min(_MAX_ORDERED_BATCH_BYTES if keeps_order else _MAX_BATCH_BYTES, limit)
    groups: list[tuple[int, list[int]]] = []
    newest: dict[int, list[int]] = {}
    room = [0] * partitions
    for index, record in enumerate(records):
        number, size = choose_partition(target.topic, partitions, record, round_robin), size_of(record)
        if size > room[number] or (keeps_order and groups[-1][0] != number):
            newest[number], room[number] = [], max_bytes
            groups.append((number, newest[number]))
        newest[number].append(index)
        room[number] -= size

    def encode(indexes: list[int]) -> bytes:
        group = [records[index] for index in indexes]
        return fitting_batch(group, target.now, limit) if may_compress else batch_of(group, target.now)

    return [Batch(number, indexes, encode(indexes)) for number, indexes in groups]


async def send(cluster: Cluster, target: Target, batch: Batch) -> Appended:
    """Sends a batch with acks=all, and updates `target` if its leader has moved. Raises KafkaError, LookupError."""
    for callback in list(cluster.before_write):
        await callback(target.topic, batch.partition, batch.data)
    appended = await _send_to_leader(cluster, target, batch)
    if appended is None:
        await cluster.spread()
        if current := await cluster.brokers.call_any(target_of, target.topic):
            target.leaders[: len(current.leaders)] = current.leaders
            appended = await _send_to_leader(cluster, target, batch)
    if appended is None:
        raise BrokerUnavailable(f"partition {batch.partition} of {target.topic} has no leader")
    if appended.rejected is not None:
        rejected = RecordRejected(ErrorCode(appended.error_code), appended.error_message)
        rejected.index = batch.indexes[appended.rejected]
        raise rejected
    if appended.error_code:
        raise KafkaError(ErrorCode(appended.error_code), appended.error_message)
    return appended


async def _send_to_leader(cluster: Cluster, target: Target, batch: Batch) -> Appended | None:
    if (leader := target.leaders[batch.partition]) < 0:
        return None
    return await cluster.brokers.call(leader, append, target.topic, batch.partition, batch.data, batch.offset)


@broker_call
async def append(local: LocalBroker, topic: str, partition: int, batch: bytes, offset: int | None) -> Appended | None:
    """Returns None if this broker is not the leader. Nothing was written then, so the caller may retry."""
    replica = local.broker.replicas.find(topic, partition)
    if replica is None or not replica.is_leader:
        return None
    if offset not in (None, replica.log.log_end_offset):
        return Appended(-1, -1, int(ErrorCode.INVALID_REQUEST), OVERTAKEN, None)
    data = TopicProduceData(topic, partition_data=[PartitionProduceData(partition, batch)])
    request = ProduceRequest(acks=-1, timeout_ms=_PRODUCE_TIMEOUT_MS, topic_data=[data])
    response = (await local.client.ask(request, _PRODUCE_VERSION)).responses[0].partition_responses[0]
    message, rejected = response.error_message, None
    if response.record_errors:
        first = response.record_errors[0]
        message, rejected = first.batch_index_error_message or message, first.batch_index
    return Appended(response.base_offset, response.log_append_time_ms, int(response.error_code), message, rejected)


@broker_call
async def target_of(local: LocalBroker, topic: str) -> Target | None:
    broker = local.broker
    if (image := broker.image.topics.get(topic)) is None:
        return None
    leaders = [image.partitions[number].leader for number in range(len(image.partitions))]
    return Target(topic, leaders, broker.dynamic_config.topic_config(topic).max_message_bytes, broker.clock.wall_ms())


@broker_call
async def auto_creation(local: LocalBroker) -> tuple[int, int] | None:
    """Returns the partitions and replicas of an automatically created topic, or None if that is disabled."""
    config = local.broker.config
    return (config.num_partitions, config.default_replication_factor) if config.auto_create_topics_enable else None


async def target_or_create(cluster: Cluster, topic: str) -> Target:
    """Creates a missing topic, as the broker does for any producer. Raises KafkaError."""
    while (target := await cluster.brokers.call_any(target_of, topic)) is None:
        if (defaults := await cluster.brokers.call_any(auto_creation)) is None:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, await no_such_topic(cluster, topic))
        await ensure_topic(cluster, topic, *defaults, {})
    return target
