"""Writes a transaction marker to a partition that this broker leads (KafkaApis.handleWriteTxnMarkersRequest)."""

from typing import Protocol

from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode

# Group coordinator errors that become NOT_LEADER_OR_FOLLOWER, because the marker's sender only tracks leaders.
_LEADER_MOVED = frozenset(
    (ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.NOT_COORDINATOR)
)


class Partitions(Protocol):
    """Writes markers to ordinary partitions. Implemented by ReplicaManager."""

    def write_marker(self, tp: TopicPartition, marker: Marker) -> Pending[None] | None:
        """Writes a marker. Returns a Pending for the commit, or None if committed. Raises or fails with KafkaError."""


class Groups(Protocol):
    """Writes markers to `__consumer_offsets`. Implemented by GroupCoordinatorService."""

    def write_marker(self, partition: int, marker: Marker) -> Pending[None] | None:
        """Writes a marker to a partition of `__consumer_offsets`, and applies it to the pending offsets."""


class MarkerWriter:
    def __init__(self, partitions: Partitions, groups: Groups) -> None:
        self._partitions = partitions
        self._groups = groups

    def write(self, tp: TopicPartition, marker: Marker) -> Pending[None] | None:
        """Writes a marker. Returns a Pending for the commit, or None if committed. Raises or fails with KafkaError."""
        if tp.topic != GROUP_METADATA_TOPIC:
            return self._partitions.write_marker(tp, marker)
        try:
            return self._groups.write_marker(tp.partition, marker)
        except KafkaError as error:
            if error.code in _LEADER_MOVED:
                raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, str(error)) from error
            raise
