"""Routes each transaction marker to the partition's local or remote leader (addTxnMarkersToBrokerQueue)."""

from collections.abc import Callable
from typing import Protocol

from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.coordinator.transaction.marker_writer import MarkerWriter
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode


class RemoteMarkerWriter(Protocol):
    """Sends markers to other brokers. Implemented by MarkerQueue."""

    def write(self, broker_id: int, tp: TopicPartition, marker: Marker) -> Pending[None]: ...


class MarkerRouter:
    """Routes markers. `leader_of` returns a node id, a negative id if leaderless, or None for an unknown partition."""

    def __init__(
        self,
        node_id: int,
        leader_of: Callable[[TopicPartition], int | None],
        local: MarkerWriter,
        elsewhere: Callable[[], RemoteMarkerWriter],
    ) -> None:
        self._node_id = node_id
        self._leader_of = leader_of
        self._local = local
        self._elsewhere = elsewhere

    def write(self, tp: TopicPartition, marker: Marker) -> Pending[None] | None:
        """Writes a marker. Returns a Pending for the commit, or None if committed.

        Raises or fails with KafkaError. UNKNOWN_TOPIC_OR_PARTITION means that the partition was deleted.
        """
        leader = self._leader_of(tp)
        if leader == self._node_id:
            return self._local.write(tp, marker)
        if leader is None:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        if leader < 0:
            raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the partition has no leader")
        return self._elsewhere().write(leader, tp, marker)
