"""aborted-input: a copy of a topic's first record is written before it, in a transaction that is aborted."""

from collections.abc import Iterator
from typing import Any

import trio

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.admin.faults.rules import Serve
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.capture.entries import first_error
from pykbroker.controller_link.auto_topic_creation import InternalTopic
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.metadata.topic_names import TRANSACTION_STATE_TOPIC
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest, AddPartitionsToTxnTopic
from pykbroker.protocol.messages.end_txn import EndTxnRequest
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.builder import build_batch
from pykbroker.record.reader import iterate_records
from pykbroker.services import Services
from pykbroker.shake.mishaps.mishap import MAX_TARGETS, Mishap
from pykbroker.shake.observation.history import History
from pykbroker.shake.observation.recorder import batch_headers, produced

TRANSACTIONAL_ID = "pykbroker-aborted-input"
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


class AbortedInput(Mishap):
    KEYS = (ApiKey.PRODUCE,)
    OPTIONS = ("topic",)
    CHANGES_OFFSETS = True
    WHY = "A topic has such records whenever a transactional producer aborts and retries."
    REMEDY = (
        "Set isolation.level=read_committed in the consumer, and do not expect consecutive offsets. Leave this mishap "
        "out if no transactional producer writes the topic."
    )
    MISSED = "no record was written to the topic"
    _has_begun = False
    _failure: str | None = None

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        # A consumer that neither writes nor commits probably belongs to the test, and only checks a client's records.
        committed = {partition.topic for commit in history.commits for partition in commit.offsets}
        for topic in history.inputs[:MAX_TARGETS]:
            if topic in history.written_by_test or (history.written[topic] and (history.outputs or topic in committed)):
                yield {"topic": topic}

    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        self.kit.before_write.append(self._before_write)

    def remove(self) -> None:
        self.kit.before_write.remove(self._before_write)
        super().remove()

    @property
    def missed(self) -> str:
        return self._failure or self.MISSED

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return not self._has_begun

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        for (topic, number), batch in produced(exchange, request):
            await self._before_write(topic, number, batch)
        return await serve(request)

    async def _before_write(self, topic: str, number: int, batch: bytes) -> None:
        is_due = topic in self.history.topics and self.is_addressed("topic", topic)
        if self._has_begun or not is_due or not batch_headers(batch):
            return
        self._has_begun = True
        try:
            with trio.fail_after(TIMEOUT):
                await _write_aborted(self.kit, TopicPartition(topic, number), batch)
        except (KafkaError, trio.TooSlowError) as error:
            self._failure = f"the broker did not accept the transaction: {str(error) or 'it timed out'}"
        else:
            self.reach(None, f'A copy of the first record of "{topic}" was written before it, and then aborted.')


async def _write_aborted(kit: LocalCluster, partition: TopicPartition, batch: bytes) -> None:
    """Writes the batch's first record in a transaction, and returns when that is aborted. Raises KafkaError."""
    (topic, number), name = partition, TRANSACTIONAL_ID
    record = next(iterate_records(batch))
    replicas = ((node.number, node.broker.replicas.find(topic, number)) for node in kit.nodes.serving())
    leader, replica = next(((node, each) for node, each in replicas if each and each.is_leader), (-1, None))
    if replica is None:
        raise KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, f"{partition} has no leader")
    coordinator = await _coordinator(kit.nodes.all[leader].broker)
    producer = await _ask(kit, coordinator, InitProducerIdRequest(name, TIMEOUT * 1000), 2)
    identity, epoch = producer.producer_id, producer.producer_epoch
    add = AddPartitionsToTxnRequest(
        v3_and_below_transactional_id=name,
        v3_and_below_producer_id=identity,
        v3_and_below_producer_epoch=epoch,
        v3_and_below_topics=[AddPartitionsToTxnTopic(topic, [number])],
    )
    await _ask(kit, coordinator, add, 3)
    rows = [(record.key, record.value, record.headers, record.timestamp)]
    copy = build_batch(rows, producer_id=identity, producer_epoch=epoch, base_sequence=0, is_transactional=True)
    data = TopicProduceData(topic, partition_data=[PartitionProduceData(number, bytes(copy))])
    try:
        written = await _ask(kit, leader, ProduceRequest(name, -1, TIMEOUT * 1000, [data]), 9)
    finally:
        await _ask(kit, coordinator, EndTxnRequest(name, identity, epoch, committed=False), 3)
    offset = written.responses[0].partition_responses[0].base_offset
    await kit.nodes.changes.until(lambda: replica.log.last_stable_offset > offset or None)


async def _coordinator(broker: Services) -> int:
    """Does not send FindCoordinator, which fails unless the kit's client uses the name of a real listener."""
    if not (internal := InternalTopic(TRANSACTION_STATE_TOPIC, broker)).exists:
        await internal.create()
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
