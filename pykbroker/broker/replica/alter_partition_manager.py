"""Batches ISR changes into AlterPartition requests, with one request in flight at a time. Sans-I/O.

Kafka: AlterPartitionManager; KIP-497. isr_loop sends the requests.
"""

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.replica.isr import Peers, PendingPartitionChange
from pykbroker.ids import Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import error_of
from pykbroker.protocol.messages.alter_partition import (
    AlterPartitionRequest,
    AlterPartitionResponse,
    AlterPartitionResponsePartitionData,
    BrokerState,
    PartitionData,
    TopicData,
)

if TYPE_CHECKING:
    from pykbroker.broker.replica.partition import Partition

logger = get_logger(__name__)
# Seconds before a retry.
RETRY_PAUSE = 0.05
# The LeaderRecoveryState that a leader always reports, because it has no recovery step to perform (KIP-704).
RECOVERED = 0

Key = tuple[Uuid, int]


class AlterPartitionItem(NamedTuple):
    partition: Partition
    change: PendingPartitionChange


class AlterPartitionManager:
    """Queues ISR changes and passes the results to their partitions. Calls `on_work` when a request may be due."""

    def __init__(self, peers: Peers) -> None:
        self._peers = peers
        self.on_work: Callable[[], None] = _do_nothing
        self._unsent: dict[Key, AlterPartitionItem] = {}
        self._in_flight: dict[Key, AlterPartitionItem] | None = None
        self._not_before = -inf

    def submit(self, partition: Partition, change: PendingPartitionChange) -> None:
        """Queues an ISR change. Rejects it immediately if the partition already has one pending."""
        key = (partition.topic_id, partition.topic_partition.partition)
        if key in self._unsent:
            partition.on_isr_rejected(change, ErrorCode.OPERATION_NOT_ATTEMPTED)
            return
        self._unsent[key] = AlterPartitionItem(partition, change)
        self.on_work()

    def next_time(self) -> float:
        """Returns when the next request is due, in monotonic seconds, or inf if there is nothing to send."""
        return self._not_before if self._unsent and self._in_flight is None else inf

    def next_request(self, now: float) -> AlterPartitionRequest | None:
        """Returns a request if one is due. The caller must then call on_response() or on_failure()."""
        if self.next_time() > now:
            return None
        self._in_flight = dict(self._unsent)
        topics: dict[Uuid, list[PartitionData]] = {}
        for (topic_id, index), (_, change) in self._in_flight.items():
            topics.setdefault(topic_id, []).append(
                PartitionData(
                    partition_index=index,
                    leader_epoch=change.sent.leader_epoch,
                    new_isr_with_epochs=[BrokerState(*member) for member in change.sent.isr],
                    leader_recovery_state=RECOVERED,
                    partition_epoch=change.sent.partition_epoch,
                )
            )
        return AlterPartitionRequest(
            broker_id=self._peers.node_id,
            broker_epoch=self._peers.broker_epoch,
            topics=[TopicData(topic_id, partitions) for topic_id, partitions in topics.items()],
        )

    def on_failure(self, reason: object, now: float) -> None:
        """Schedules a retry after a request has failed as a whole."""
        logger.info("AlterPartition failed, retrying: %s", reason)
        self._in_flight = None
        self._not_before = now + RETRY_PAUSE

    def on_response(self, response: AlterPartitionResponse, now: float) -> None:
        if response.error_code:
            self.on_failure(error_of(response.error_code).name, now)
            return
        sent, self._in_flight = self._in_flight or {}, None
        results = {
            (topic.topic_id, partition.partition_index): partition
            for topic in response.topics
            for partition in topic.partitions
        }
        for key, item in sent.items():
            partition_result = results.get(key)
            if partition_result is None:
                logger.warning(
                    "The AlterPartition response has no entry for %s, retrying", item.partition.topic_partition
                )
                self._not_before = now + RETRY_PAUSE
                continue
            # Remove the change before delivering its result, because the partition may submit another change
            # immediately.
            del self._unsent[key]
            if self._deliver(item, partition_result):
                self._not_before = now + RETRY_PAUSE
                self.submit(item.partition, item.change)
        if self._unsent:
            self.on_work()

    def _deliver(self, item: AlterPartitionItem, partition_result: AlterPartitionResponsePartitionData) -> bool:
        """Passes the result to the partition, and returns whether the change should be retried."""
        if not partition_result.error_code:
            item.partition.isr_agreed(
                item.change,
                partition_result.leader_epoch,
                partition_result.partition_epoch,
                tuple(partition_result.isr),
            )
            return False
        return item.partition.on_isr_rejected(item.change, partition_result.error_code)


def _do_nothing() -> None:
    return
