"""Encodes batches and sends them to the leaders, for the test kit, the HTTP API, the page and the registry."""

from collections.abc import Iterator
from functools import partial
from typing import Any, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.remote_log import RemoteLog
from pykbroker.workbench.admin.rpc.other_nodes import OtherNodes
from pykbroker.workbench.serde.batches import batch_of, fitting_batch, size_of
from pykbroker.workbench.serde.partitioners import MURMUR2, Partitioner, choose_partition
from pykbroker.workbench.serde.record import NewRecord

PRODUCE_VERSION = 12  # the last version that needs no topic id
_PRODUCE_TIMEOUT_MS = 10_000
MAX_BATCH_BYTES = 200_000
# The first rounds are one small batch each, because a shaken test gets the order of writing only batch by batch.
_SMALL_ROUNDS, _SMALL_BATCH_BYTES = 500, 16_384


class Target(NamedTuple):
    """A topic as a writer needs to know it. `leaders` is by partition, and `now` is the broker's time in ms."""

    topic: str
    leaders: list[int]
    max_message_bytes: int
    now: int
    segment_bytes: int = 2**31 - 1


class Batch(NamedTuple):
    """An encoded batch. `indexes` are the positions of its records in the list that was encoded.

    If `offset` is given, send() writes the batch only if the log ends there. A separate node cannot check that.
    `is_declared` marks a project's record, which is written even if an earlier release finds too few replicas.
    """

    partition: int
    indexes: list[int]
    data: bytes
    offset: int | None = None
    is_declared: bool = False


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


def encode_batches(
    target: Target,
    records: list[NewRecord],
    round_robin: Iterator[int],
    partitioner: Partitioner = MURMUR2,
    *,
    in_rounds: bool = False,
    may_compress: bool = False,
) -> list[Batch]:
    """Encodes the records. They stay in order within each partition.

    With `in_rounds`, all batches end when one is full, so each round has consecutive records.
    A record that exceeds max.message.bytes is alone in its batch. With `may_compress` that batch is compressed, but it
    may still be too large. Raises KafkaError for a partition that does not exist.
    """
    partitions, limit = len(target.leaders), min(target.max_message_bytes, target.segment_bytes)
    groups: list[tuple[int, list[int]]] = []
    newest: dict[int, list[int]] = {}
    room: dict[int, int] = {}
    for index, record in enumerate(records):
        number, size = choose_partition(target.topic, partitions, record, round_robin, partitioner), size_of(record)
        if size > room.get(number, 0):
            is_small = in_rounds and len(groups) < _SMALL_ROUNDS
            if is_small or (in_rounds and number in room):
                room.clear()
            newest[number], room[number] = [], min(_SMALL_BATCH_BYTES if is_small else MAX_BATCH_BYTES, limit)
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
    for callback in list(cluster.after_write):
        await callback(target.topic, batch.partition, batch.data)
    return appended


async def _send_to_leader(cluster: Cluster, target: Target, batch: Batch) -> Appended | None:
    if (leader := target.leaders[batch.partition]) < 0:
        return None
    if leader not in cluster.brokers.ids:
        # call_any() could write the batch twice.
        if not (serving := await cluster.brokers.serving()):
            raise BrokerUnavailable(cluster.brokers.none_serving)
        return await cluster.brokers.call(serving[0], append_at, leader, target.topic, batch.partition, batch.data)
    return await cluster.brokers.call(
        leader, append, target.topic, batch.partition, batch.data, batch.offset, batch.is_declared
    )


@broker_call
async def append(
    local: LocalBroker, topic: str, partition: int, batch: bytes, offset: int | None, is_declared: bool = False
) -> Appended | None:
    """Returns None if this broker is not the leader. Nothing was written then, so the caller may retry."""
    replica = local.broker.replicas.find(topic, partition)
    if replica is None or not replica.is_leader:
        return None
    if offset not in (None, replica.log.log_end_offset):
        from pykbroker.workbench.registry.errors import OVERTAKEN  # only the registry gives an offset

        return Appended(-1, -1, int(ErrorCode.INVALID_REQUEST), OVERTAKEN, None)
    request = produce_request(topic, partition, batch)
    if is_declared and replica.has_too_few_replicas:
        request.acks = 1  # a stored min.insync.replicas must not stop the start
    return appended_of(await local.client.ask(request, PRODUCE_VERSION))


@broker_call(timeout=30.0)
async def append_at(local: LocalBroker, leader: int, topic: str, partition: int, batch: bytes) -> Appended:
    """Sends the batch to a leader that was started separately."""
    nodes = local.part(OtherNodes)
    # The leader may learn of a new topic later than we do. Produce cannot be repeated safely, so a read waits for that.
    await RemoteLog(partial(nodes.ask, leader), TopicPartition(topic, partition)).end()
    request = produce_request(topic, partition, batch)
    return appended_of(await nodes.ask(leader, request, PRODUCE_VERSION, _PRODUCE_TIMEOUT_MS / 1000 + 2))


def produce_request(topic: str, partition: int, batch: bytes, timeout_ms: int = _PRODUCE_TIMEOUT_MS) -> ProduceRequest:
    data = TopicProduceData(topic, partition_data=[PartitionProduceData(partition, batch)])
    return ProduceRequest(acks=-1, timeout_ms=timeout_ms, topic_data=[data])


def appended_of(produced: Any) -> Appended:
    [response] = produced.responses[0].partition_responses
    message, rejected = response.error_message, None
    if response.record_errors:
        first = response.record_errors[0]
        message, rejected = first.batch_index_error_message or message, first.batch_index
    return Appended(response.base_offset, response.log_append_time_ms, int(response.error_code), message, rejected)


@broker_call
async def target_of(local: LocalBroker, topic: str) -> Target | None:
    broker = local.broker
    if (leaders := await leaders_of(local, topic)) is None:
        return None
    config = broker.dynamic_config.log_config(topic)
    return Target(topic, leaders, config.max_message_bytes, broker.clock.wall_ms(), config.segment_bytes)


@broker_call
async def leaders_of(local: LocalBroker, topic: str) -> list[int] | None:
    image = local.broker.image.topics.get(topic)
    return None if image is None else [image.partitions[number].leader for number in range(len(image.partitions))]
