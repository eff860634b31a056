"""The interface through which a coordinator appends to, reads and watches its partitions (PartitionWriter)."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol, TypeAlias

from pykbroker.ids import TopicPartition

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.shard import Marker

HighWatermarkListener: TypeAlias = Callable[[int], None]


class PartitionWriter(Protocol):
    """Implemented by ReplicaManager. All calls are synchronous."""

    def append_batch(self, tp: TopicPartition, batch: bytearray, leader_epoch: int, guard: object | None = None) -> int:
        """Appends one record batch and returns the offset after its last record.

        Raises KafkaError: NOT_LEADER_OR_FOLLOWER (also when `leader_epoch` is not the current one), MESSAGE_TOO_LARGE,
        NOT_ENOUGH_REPLICAS, KAFKA_STORAGE_ERROR and others. A transactional batch needs an open transaction or a
        verification `guard`, or else raises INVALID_TXN_STATE or INVALID_PRODUCER_EPOCH. May call high watermark
        listeners before it returns.
        """

    def append_marker(self, tp: TopicPartition, marker: Marker, leader_epoch: int) -> int:
        """Appends a transaction marker and returns the offset after it. Raises KafkaError if the append fails.

        For a stale marker, the code is INVALID_PRODUCER_EPOCH or TRANSACTION_COORDINATOR_FENCED.
        """

    def read_for_load(self, tp: TopicPartition, offset: int, max_bytes: int) -> bytes:
        """Reads one or more whole batches, starting with the one that contains `offset`. Returns b"" at the log end.

        Raises KafkaError NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, OFFSET_OUT_OF_RANGE.
        """

    def leads(self, tp: TopicPartition) -> bool:
        """Returns whether this broker is the partition's leader."""

    def log_bounds(self, tp: TopicPartition) -> tuple[int, int]:
        """Returns (log start offset, high watermark).

        Raises KafkaError NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION.
        """

    def delete_records(self, tp: TopicPartition, offset: int) -> None:
        """Moves the log start offset. Raises KafkaError NOT_LEADER_OR_FOLLOWER, OFFSET_OUT_OF_RANGE."""

    def add_high_watermark_listener(self, tp: TopicPartition, callback: HighWatermarkListener) -> None:
        """Registers `callback` to be called with each new high watermark, also while this broker is a follower."""

    def remove_high_watermark_listener(self, tp: TopicPartition, callback: HighWatermarkListener) -> None:
        """Removes the listener, if it is registered."""
