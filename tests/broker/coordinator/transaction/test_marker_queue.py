"""Tests the WriteTxnMarkers requests to other brokers, and the handling of their responses."""

from typing import Any

import pytest

from pykbroker.broker.coordinator.broker_queue import BrokerRequest
from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.coordinator.transaction.marker_queue import MAX_MARKERS_PER_REQUEST, MarkerQueue
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.headers import decode_request_header
from pykbroker.protocol.messages.write_txn_markers import (
    WritableTxnMarkerPartitionResult,
    WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)
from tests.support.golden_data import golden_lines

A, B = TopicPartition("t", 0), TopicPartition("t", 1)
COMMIT = Marker(1000, 1, 5, True, 2)


def only(queue: MarkerQueue) -> tuple[BrokerRequest, Any]:
    (request,) = queue.next_requests()
    return request, request.message


def answer(request: BrokerRequest, *rows: tuple[int, TopicPartition, int]) -> None:
    """Completes the request with results given as (producer id, partition, error code)."""
    results = [
        WritableTxnMarkerResult(
            producer_id,
            [WritableTxnMarkerTopicResult(tp.topic, [WritableTxnMarkerPartitionResult(tp.partition, code)])],
        )
        for producer_id, tp, code in rows
    ]
    request.on_response(WriteTxnMarkersResponse(markers=results))


def code_of(pending: Pending[None]) -> int:
    try:
        pending.result()
    except KafkaError as error:
        return error.code
    return E.NONE


def test_requests_match_those_of_kafka_byte_for_byte() -> None:
    """Kafka lists partitions in hash order, so the first marker has partition 2 before 1."""
    sent = [
        bytes.fromhex(line["hex"])
        for name in ("kraft-interbroker-1", "kraft-interbroker-2", "kraft-4.4-interbroker")
        for line in golden_lines(f"conversations/{name}.jsonl.gz")
        if line.get("api") == "WriteTxnMarkers" and line["dir"] == ">"
    ]
    assert len(sent) == 9
    for frame in sent:
        body = frame[_body(frame) :]
        queue = MarkerQueue()
        for marker in WriteTxnMarkersRequest.decode(body, 2)[0].markers:
            for topic in marker.topics:
                for index in topic.partition_indexes:
                    queue.write(2, TopicPartition(topic.name, index), _marker(marker))
        request, message = only(queue)
        assert (request.api_key, request.broker_id) == (ApiKey.WRITE_TXN_MARKERS, 2)
        assert bytes(message.encode(2)) == body


def _body(frame: bytes) -> int:
    return decode_request_header(memoryview(frame))[-1]


def _marker(row: Any) -> Marker:
    return Marker(
        row.producer_id, row.producer_epoch, row.coordinator_epoch, row.transaction_result, row.transaction_version
    )


def test_partitions_of_one_transaction_share_a_marker_entry() -> None:
    queue = MarkerQueue()
    pendings = [queue.write(2, tp, COMMIT) for tp in (A, B)]
    request, message = only(queue)
    (marker,) = message.markers
    assert [(topic.name, topic.partition_indexes) for topic in marker.topics] == [("t", [0, 1])]
    assert (marker.transaction_version, marker.coordinator_epoch) == (2, 5)
    answer(request, (1000, A, 0), (1000, B, E.NOT_LEADER_OR_FOLLOWER))
    assert [code_of(pending) for pending in pendings] == [0, E.NOT_LEADER_OR_FOLLOWER]


def test_producers_share_a_request_and_get_separate_results() -> None:
    queue = MarkerQueue()
    other = COMMIT._replace(producer_id=2000, commit=False)
    first, second = queue.write(2, A, COMMIT), queue.write(2, A, other)
    request, message = only(queue)
    assert [(row.producer_id, row.transaction_result) for row in message.markers] == [(1000, True), (2000, False)]
    answer(request, (2000, A, E.INVALID_PRODUCER_EPOCH), (1000, A, 0))
    assert (code_of(first), code_of(second)) == (0, E.INVALID_PRODUCER_EPOCH)


def test_two_transactions_of_one_producer_use_separate_requests() -> None:
    """A response identifies a marker only by its producer id."""
    queue = MarkerQueue()
    first, second = queue.write(2, A, COMMIT), queue.write(2, A, COMMIT._replace(epoch=2))
    request, message = only(queue)
    assert len(message.markers) == 1
    answer(request, (1000, A, 0))
    assert (first.done, second.done) == (True, False)
    _, message = only(queue)
    assert [row.producer_epoch for row in message.markers] == [2]


def test_unknown_partition_at_a_remote_leader_is_retriable() -> None:
    queue = MarkerQueue()
    pending = queue.write(2, A, COMMIT)
    request, _ = only(queue)
    answer(request, (1000, A, E.UNKNOWN_TOPIC_OR_PARTITION))
    assert code_of(pending) == E.NOT_LEADER_OR_FOLLOWER


def test_marker_missing_from_the_response_fails() -> None:
    queue = MarkerQueue()
    pending = queue.write(2, A, COMMIT)
    request, _ = only(queue)
    answer(request, (1000, B, 0))
    assert code_of(pending) == E.UNKNOWN_SERVER_ERROR


def test_network_failure_fails_the_marker() -> None:
    queue = MarkerQueue()
    pending = queue.write(2, A, COMMIT)
    request, _ = only(queue)
    request.on_failure(KafkaError(E.NETWORK_EXCEPTION))
    assert code_of(pending) == E.NETWORK_EXCEPTION


def test_cancelled_marker_is_not_sent() -> None:
    queue = MarkerQueue()
    queue.write(2, A, COMMIT).complete(None)
    assert queue.next_requests() == []


@pytest.mark.parametrize("more", [0, 1])
def test_markers_per_request_are_limited(more: int) -> None:
    queue = MarkerQueue()
    for index in range(MAX_MARKERS_PER_REQUEST + more):
        queue.write(2, TopicPartition("t", index), COMMIT)
    request, message = only(queue)
    assert len(message.markers[0].topics[0].partition_indexes) == MAX_MARKERS_PER_REQUEST
    request.on_failure(KafkaError(E.NETWORK_EXCEPTION))
    assert len(queue.next_requests()) == more
