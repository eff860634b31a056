"""Queues record batches that this broker produces to partitions led by other brokers. Sans-I/O."""

from typing import TYPE_CHECKING, Final, NamedTuple, cast

from pykbroker.broker.coordinator.broker_queue import BrokerQueue
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicIdPartition, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.produce import (
    PartitionProduceData,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

ACKS_ALL: Final = -1
TIMEOUT_MS: Final = 30_000
# Limit on the batches in one Produce request. A single larger batch is still sent.
MAX_REQUEST_BYTES: Final = 8 << 20


class _Entry(NamedTuple):
    partition: TopicIdPartition
    batch: bytes | bytearray
    pending: Pending[None]


class BatchQueue(BrokerQueue[_Entry]):
    def append(self, broker_id: int, partition: TopicIdPartition, batch: bytes | bytearray) -> Pending[None]:
        """Queues a batch. The result completes on commit. After a KafkaError the batch may still have been written."""
        entry = _Entry(partition, batch, Pending())
        self.put(broker_id, entry)
        return entry.pending

    def choose(self, entries: list[_Entry]) -> tuple[list[_Entry], list[_Entry]]:
        """Selects at most one batch per partition for the next Produce request."""
        chosen: list[_Entry] = []
        left: list[_Entry] = []
        seen: set[TopicIdPartition] = set()
        size = 0
        for entry in entries:
            size += len(entry.batch)
            fits = entry.partition not in seen and (size <= MAX_REQUEST_BYTES or not chosen)
            (chosen if fits else left).append(entry)
            seen.add(entry.partition)
        return chosen, left

    def request(self, entries: list[_Entry]) -> tuple[int, int, Message]:
        """Builds the Produce request. It has both topic ids and topic names, so it can be sent in any API version."""
        topics: dict[Uuid, TopicProduceData] = {}
        for entry in entries:
            topic_id, name, index = entry.partition
            topic = topics.setdefault(topic_id, TopicProduceData(name=name, topic_id=topic_id))
            topic.partition_data.append(PartitionProduceData(index=index, records=entry.batch))
        request = ProduceRequest(acks=ACKS_ALL, timeout_ms=TIMEOUT_MS, topic_data=list(topics.values()))
        return ApiKey.PRODUCE, ProduceRequest.MIN_VERSION, request

    def answer(self, entries: list[_Entry], response: Message) -> None:
        errors = {
            (topic.name or topic.topic_id, item.index): item.error_code
            for topic in cast(ProduceResponse, response).responses
            for item in topic.partition_responses
        }
        for entry in entries:
            topic_id, name, index = entry.partition
            code = errors.get((name, index), errors.get((topic_id, index), ErrorCode.UNKNOWN_SERVER_ERROR))
            if code == ErrorCode.NONE:
                entry.pending.try_complete(None)
            else:
                entry.pending.try_fail(KafkaError(code))

    def fail(self, entries: list[_Entry], error: KafkaError) -> None:
        for entry in entries:
            entry.pending.try_fail(error)
