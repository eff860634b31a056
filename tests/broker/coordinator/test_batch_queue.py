"""Tests the Produce requests that carry batches to partitions led by other brokers."""

import pytest

from pykbroker.broker.coordinator.batch_queue import MAX_REQUEST_BYTES, BatchQueue
from pykbroker.broker.coordinator.broker_queue import BrokerRequest
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicIdPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.produce import (
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)

TOPIC = Uuid(b"the letter topic")


def partition(index: int) -> TopicIdPartition:
    return TopicIdPartition(TOPIC, "letters", index)


def next_request(queue: BatchQueue) -> BrokerRequest:
    (request,) = queue.next_requests()
    return request


def sent(request: BrokerRequest) -> dict[int, bytes]:
    assert isinstance(request.message, ProduceRequest)
    (topic,) = request.message.topic_data
    assert (topic.name, topic.topic_id, request.message.acks) == ("letters", TOPIC, -1)
    return {row.index: bytes(row.records or b"") for row in topic.partition_data}


def answer(*codes: int, version: int) -> ProduceResponse:
    rows = [PartitionProduceResponse(index=index, error_code=code) for index, code in enumerate(codes)]
    topic = TopicProduceResponse(partition_responses=rows)
    if version >= 13:
        topic.topic_id = TOPIC
    else:
        topic.name = "letters"
    return ProduceResponse(responses=[topic])


def error(pending: Pending[None]) -> int:
    with pytest.raises(KafkaError) as caught:
        pending.result()
    return caught.value.code


@pytest.mark.parametrize("version", [12, 13])
def test_each_partition_gets_its_own_result(version: int) -> None:
    queue = BatchQueue()
    first, second, third = (queue.append(2, partition(index), b"%d" % index) for index in range(3))
    request = next_request(queue)
    assert sent(request) == {0: b"0", 1: b"1", 2: b"2"}
    request.on_response(answer(E.NONE, E.NOT_LEADER_OR_FOLLOWER, version=version))
    assert first.result() is None
    assert error(second) == E.NOT_LEADER_OR_FOLLOWER
    assert error(third) == E.UNKNOWN_SERVER_ERROR


def test_batches_of_one_partition_are_sent_one_at_a_time() -> None:
    queue = BatchQueue()
    for data in (b"a", b"b"):
        queue.append(2, partition(0), data)
    request = next_request(queue)
    assert sent(request) == {0: b"a"}
    assert queue.next_requests() == []
    request.on_response(answer(E.NONE, version=13))
    assert sent(next_request(queue)) == {0: b"b"}


def test_request_size_is_limited() -> None:
    queue = BatchQueue()
    for index in range(3):
        queue.append(2, partition(index), bytes(MAX_REQUEST_BYTES // 2))
    request = next_request(queue)
    assert len(sent(request)) == 2
    request.on_response(answer(E.NONE, E.NONE, version=13))
    assert list(sent(next_request(queue))) == [2]


def test_network_failure_fails_the_pending_append() -> None:
    queue = BatchQueue()
    pending = queue.append(2, partition(0), b"a")
    next_request(queue).on_failure(KafkaError(E.NETWORK_EXCEPTION))
    assert error(pending) == E.NETWORK_EXCEPTION
