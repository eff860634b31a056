"""The base class of the mishaps that add records or transactions to an input topic."""

from collections.abc import Awaitable, Callable, Iterator
from typing import Any, ClassVar

import trio

from pykbroker.broker.controller_link.auto_topic_creation import InternalTopic
from pykbroker.broker.metadata.topic_names import TRANSACTION_STATE_TOPIC
from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest, AddPartitionsToTxnTopic
from pykbroker.protocol.messages.end_txn import EndTxnRequest
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.builder import RecordLike, SimpleRecord, build_batch
from pykbroker.record.reader import iterate_records
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.capture.entries import first_error
from pykbroker.workbench.shake.mishaps.mishap import Mishap, other_consumer
from pykbroker.workbench.shake.mishaps.spec import Spec
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.recorder import batch_headers, produced
from pykbroker.workbench.shake.runs.inference import is_only_checked, roles_of

TRANSACTIONAL_ID = "pykbroker-mishap"
TIMEOUT = 10  # seconds
_RETRY_SECONDS = 0.01
# These errors occur while the transaction coordinator starts.
_RETRIABLE = (
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.CONCURRENT_TRANSACTIONS,
    ErrorCode.NOT_ENOUGH_REPLICAS,
)


class InputMishap(Mishap):
    """Happens before the first write to the topic, by the kit or by a client. A subclass defines insert()."""

    KEYS: ClassVar[tuple[int, ...]] = (ApiKey.PRODUCE,)
    OPTIONS: ClassVar[tuple[str, ...]] = ("topic",)
    CHANGES_OFFSETS = True
    MISSED = "no record was written to the topic"
    has_begun = False
    _failure: str | None = None

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        for topic in roles_of(history).inputs:
            if topic in history.written_by_test or (history.written[topic] and not is_only_checked(history, topic)):
                yield {"topic": topic}

    @classmethod
    def obstacle(cls, history: History, spec: Spec) -> str | None:
        return other_consumer(history, spec.topic)

    async def insert(self, partition: TopicPartition, first: SimpleRecord) -> str:
        """Writes something before the record `first`, and returns the sentence for the report. Raises KafkaError."""
        raise NotImplementedError

    @property
    def hooks(self) -> list[Callable[[str, int, bytes], Awaitable[None]]]:
        return self.kit.before_write

    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        self.hooks.append(self.on_write)

    def remove(self) -> None:
        self.hooks.remove(self.on_write)
        super().remove()

    @property
    def missed(self) -> str:
        return self._failure or self.MISSED

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return not self.has_begun

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        for (topic, number), batch in produced(exchange, request):
            await self.on_write(topic, number, batch)
        return await serve(request)

    def is_topic(self, topic: str) -> bool:
        return topic in self.history.topics and self.is_addressed("topic", topic)

    async def on_write(self, topic: str, number: int, batch: bytes) -> None:
        if self.has_begun or not self.is_topic(topic) or not batch_headers(batch):
            return
        self.has_begun = True

        async def insert() -> str:
            await self.kit.nodes.spread()  # the topic may be new
            record = next(iterate_records(batch))
            first = SimpleRecord(record.key, record.value, record.headers, record.timestamp)
            return await self.insert(TopicPartition(topic, number), first)

        await self.attempt(insert())

    async def attempt(self, writing: Awaitable[str]) -> None:
        """Reaches the mishap with the sentence that `writing` returns, or notes why that has failed."""
        try:
            with trio.fail_after(TIMEOUT):
                self.reach(None, await writing)
        except (KafkaError, trio.TooSlowError) as error:
            self._failure = f"the broker did not accept its write: {str(error) or 'it timed out'}"


def _leader_of(kit: LocalCluster, partition: TopicPartition) -> tuple[int, Partition]:
    for node in kit.nodes.serving():
        if (replica := node.broker.replicas.find(*partition)) and replica.is_leader:
            return node.number, replica
    raise KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, f"{partition} has no leader")


async def write_record(kit: LocalCluster, partition: TopicPartition, record: RecordLike) -> None:
    """Writes a record that the history does not count as the test's. Raises KafkaError."""
    await _write(kit, partition, build_batch([record]), None)


async def _write(kit: LocalCluster, partition: TopicPartition, batch: bytearray, transactional_id: str | None) -> None:
    data = TopicProduceData(partition.topic, partition_data=[PartitionProduceData(partition.partition, bytes(batch))])
    await _ask(kit, _leader_of(kit, partition)[0], ProduceRequest(transactional_id, -1, TIMEOUT * 1000, [data]), 9)


async def write_transaction(
    kit: LocalCluster, partition: TopicPartition, records: list[RecordLike], *, is_committed: bool
) -> None:
    """Returns when consumers can fetch the transaction's marker. `records` may be empty. Raises KafkaError."""
    (topic, number), name = partition, TRANSACTIONAL_ID
    leader, replica = _leader_of(kit, partition)
    coordinator = await _coordinator(kit, kit.nodes.all[leader].broker)
    producer = await _ask(kit, coordinator, InitProducerIdRequest(name, TIMEOUT * 1000), 2)
    identity, epoch = producer.producer_id, producer.producer_epoch
    add = AddPartitionsToTxnRequest(
        v3_and_below_transactional_id=name,
        v3_and_below_producer_id=identity,
        v3_and_below_producer_epoch=epoch,
        v3_and_below_topics=[AddPartitionsToTxnTopic(topic, [number])],
    )
    await _ask(kit, coordinator, add, 3)
    try:
        if records:
            batch = build_batch(
                records, producer_id=identity, producer_epoch=epoch, base_sequence=0, is_transactional=True
            )
            await _write(kit, partition, batch, name)
    finally:
        end = replica.log.log_end_offset
        await _ask(kit, coordinator, EndTxnRequest(name, identity, epoch, committed=is_committed), 3)
    await kit.nodes.changes.until(lambda: replica.log.last_stable_offset > end or None)


async def _coordinator(kit: LocalCluster, broker: Services) -> int:
    """Does not send FindCoordinator, which fails unless the kit's client uses the name of a real listener."""
    if not (internal := InternalTopic(TRANSACTION_STATE_TOPIC, broker)).exists:
        await internal.create()
        await kit.nodes.spread()
    if (topic := broker.image.topics.get(TRANSACTION_STATE_TOPIC)) is None:
        raise KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, f"{TRANSACTION_STATE_TOPIC} could not be created")
    return topic.partitions[broker.transactions.partition_for(TRANSACTIONAL_ID)].leader


async def _ask(kit: LocalCluster, broker: int, request: Message, version: int) -> Any:
    while True:
        response = await kit.nodes.all[broker].client.ask(request, version)
        if not (code := first_error(response)):
            return response
        if code not in _RETRIABLE:
            raise KafkaError(ErrorCode(code))
        await trio.sleep(_RETRY_SECONDS)
