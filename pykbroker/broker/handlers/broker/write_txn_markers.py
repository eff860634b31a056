"""WriteTxnMarkers (27): writes commit or abort markers. KIP-98, 664, 1228.

Transaction coordinators send this request, and so do admin clients that abort a transaction.
"""

from collections.abc import Iterator
from typing import NamedTuple

from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.handlers.authorization import may, require_cluster
from pykbroker.broker.metadata.image import CLUSTER_NAME
from pykbroker.broker.pending import SLICE, Pending, give_way, pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerPartitionResult,
    WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)

NEEDS = ("coordinator.services_loop",)
MARKER = 40  # writing one marker takes as long as processing this many request entries


class Waiting(NamedTuple):
    row: WritableTxnMarkerPartitionResult
    pending: Pending[None]


async def handle(broker: Services, ctx: RequestContext, request: WriteTxnMarkersRequest) -> WriteTxnMarkersResponse:
    """Writes the markers. Raises KafkaError unless the client has ALTER or CLUSTER_ACTION on the cluster."""
    if not may(broker, ctx, AclOperation.ALTER, ResourceType.CLUSTER, CLUSTER_NAME, is_requested=False, is_needed=True):
        require_cluster(broker, ctx, AclOperation.CLUSTER_ACTION)
    waiting: list[Waiting] = []
    results: dict[int, WritableTxnMarkerResult] = {}
    spent = 0
    for cost in _write_all(broker, request, results, waiting):
        spent += cost
        if spent >= SLICE:
            spent = 0
            await give_way()
    deadline = ctx.received_at + broker.config.request_timeout_ms / 1000
    for count, (entry, pending) in enumerate(waiting, 1):
        entry.error_code = await _outcome(pending, deadline)
        await pause_after(count)
    return WriteTxnMarkersResponse(markers=list(results.values()))


def error_response(request: WriteTxnMarkersRequest, error: KafkaError, version: int) -> WriteTxnMarkersResponse:
    return WriteTxnMarkersResponse(
        markers=[
            WritableTxnMarkerResult(
                producer_id=marker.producer_id,
                topics=[
                    WritableTxnMarkerTopicResult(
                        name=topic.name,
                        partitions=[
                            WritableTxnMarkerPartitionResult(index, error.code) for index in topic.partition_indexes
                        ],
                    )
                    for topic in marker.topics
                ],
            )
            for marker in request.markers
        ]
    )


def _end(wanted: WritableTxnMarker) -> Marker:
    return Marker(
        wanted.producer_id,
        wanted.producer_epoch,
        wanted.coordinator_epoch,
        wanted.transaction_result,
        wanted.transaction_version,
    )


def _write_all(
    broker: Services,
    request: WriteTxnMarkersRequest,
    results: dict[int, WritableTxnMarkerResult],
    waiting: list[Waiting],
) -> Iterator[int]:
    """Writes the markers and fills `results`. Yields the cost of each step, so that the caller can pause."""
    for wanted in request.markers:
        yield 1
        marker = _end(wanted)
        result = results.setdefault(wanted.producer_id, WritableTxnMarkerResult(producer_id=wanted.producer_id))
        for topic in wanted.topics:
            yield 1
            topic_response = WritableTxnMarkerTopicResult(name=topic.name)
            result.topics.append(topic_response)
            for index in topic.partition_indexes:
                entry = WritableTxnMarkerPartitionResult(partition_index=index)
                topic_response.partitions.append(entry)
                _write(broker, marker, TopicPartition(topic.name, index), entry, waiting)
                yield MARKER


def _write(
    broker: Services,
    marker: Marker,
    tp: TopicPartition,
    entry: WritableTxnMarkerPartitionResult,
    waiting: list[Waiting],
) -> None:
    try:
        pending = broker.transactions.marker_writer.write(tp, marker)
    except KafkaError as error:
        entry.error_code = error.code
    else:
        if pending is not None:
            waiting.append(Waiting(entry, pending))


async def _outcome(pending: Pending[None], deadline: float) -> int:
    if not await pending.wait_until(deadline):
        pending.try_fail(KafkaError(ErrorCode.REQUEST_TIMED_OUT))
    try:
        pending.result()
    except KafkaError as error:
        return error.code
    return ErrorCode.NONE
