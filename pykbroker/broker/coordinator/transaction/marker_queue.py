"""Queues transaction markers for partitions that other brokers lead (TransactionMarkerChannelManager). Sans-I/O."""

from typing import TYPE_CHECKING, Final, NamedTuple, cast

from pykbroker.broker.coordinator.broker_queue import BrokerQueue
from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

# The number of markers is limited, because the receiving broker writes all markers of a request without yielding.
MAX_MARKERS_PER_REQUEST: Final = 1000


class _Entry(NamedTuple):
    tp: TopicPartition
    marker: Marker
    pending: Pending[None]


class MarkerQueue(BrokerQueue[_Entry]):
    """Queues WriteTxnMarkers requests. Does not retry: the caller does, after looking up the leader again."""

    def write(self, broker_id: int, tp: TopicPartition, marker: Marker) -> Pending[None]:
        """Queues a marker. The result completes when the marker is committed, or fails with a KafkaError.

        To cancel a marker that is not sent yet, the caller completes the result itself.
        """
        pending: Pending[None] = Pending()
        self.put(broker_id, _Entry(tp, marker, pending))
        return pending

    def choose(self, entries: list[_Entry]) -> tuple[list[_Entry], list[_Entry]]:
        """Selects the entries for the next request, so that all entries of a producer have the same marker.

        The response identifies only the producer and the partition, so it could not distinguish two markers.
        """
        chosen: list[_Entry] = []
        left: list[_Entry] = []
        markers: dict[int, Marker] = {}
        for entry in entries:
            if entry.pending.done:
                continue
            is_first = markers.setdefault(entry.marker.producer_id, entry.marker) == entry.marker
            (chosen if is_first and len(chosen) < MAX_MARKERS_PER_REQUEST else left).append(entry)
        return chosen, left

    def request(self, entries: list[_Entry]) -> tuple[int, int, Message]:
        markers: dict[Marker, dict[str, list[int]]] = {}
        for entry in entries:
            topics = markers.setdefault(entry.marker, {})
            topics.setdefault(entry.tp.topic, []).append(entry.tp.partition)
        items = [
            WritableTxnMarker(
                producer_id=marker.producer_id,
                producer_epoch=marker.epoch,
                transaction_result=marker.commit,
                topics=[
                    WritableTxnMarkerTopic(name=name, partition_indexes=indexes) for name, indexes in topics.items()
                ],
                coordinator_epoch=marker.coordinator_epoch,
                transaction_version=marker.transaction_version,
            )
            for marker, topics in markers.items()
        ]
        return ApiKey.WRITE_TXN_MARKERS, 1, WriteTxnMarkersRequest(markers=items)

    def answer(self, entries: list[_Entry], response: Message) -> None:
        codes = {
            (result.producer_id, topic.name, partition.partition_index): partition.error_code
            for result in cast(WriteTxnMarkersResponse, response).markers
            for topic in result.topics
            for partition in topic.partitions
        }
        for entry in entries:
            code = codes.get((entry.marker.producer_id, *entry.tp), ErrorCode.UNKNOWN_SERVER_ERROR)
            if code == ErrorCode.NONE:
                entry.pending.try_complete(None)
            else:
                entry.pending.try_fail(_error(code))

    def fail(self, entries: list[_Entry], error: KafkaError) -> None:
        for entry in entries:
            entry.pending.try_fail(error)


def _error(code: int) -> KafkaError:
    if code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        # The leader does not know a partition that exists in this broker's metadata. One of the two brokers has stale
        # metadata, so return a retriable error.
        return KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the leader does not know the partition")
    return KafkaError(code)
