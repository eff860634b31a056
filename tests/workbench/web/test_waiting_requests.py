"""A fault from the page applies to a Fetch that was waiting before any fault was on."""

from contextlib import contextmanager

import pytest

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from tests.support.http_broker import served
from tests.support.raw_client import RawClient
from tests.support.requests.asker import batch

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def broker():
    with served() as started:
        yield started


@contextmanager
def woken_fetch(broker, topic, *, has_session=False, **fault):
    """Yields a client whose Fetch was waiting when the fault was switched on, and then got a record."""
    broker.call("topics/create", name=topic, partitions=3)
    topics = [FetchTopic(topic, partitions=[FetchPartition(number, partition_max_bytes=1000) for number in range(3)])]
    with RawClient(broker.bootstrap, "reader") as reader, RawClient(broker.bootstrap, "writer") as writer:
        request = FetchRequest(topics=topics, session_epoch=0 if has_session else -1)
        session_id = reader.ask(request, 12).session_id
        if has_session:
            request = FetchRequest(session_id=session_id, session_epoch=1)
        request.max_wait_ms, request.min_bytes = 600_000, 1
        reader.send(request, 12)
        writer.ask(MetadataRequest([]), 9)  # the broker has read the Fetch once it responds to a later request
        broker.call("faults/on", api="Fetch", **fault)
        try:
            data = [TopicProduceData(name=topic, partition_data=[PartitionProduceData(index=1, records=batch())])]
            writer.ask(ProduceRequest(acks=1, timeout_ms=60_000, topic_data=data), 9)
            yield reader
        finally:
            broker.call("faults/off")


def partition_1(reader):
    [topic] = reader.receive(ApiKey.FETCH, 12).responses
    return next((row.error_code, bool(row.records)) for row in topic.partitions if row.partition_index == 1)


@pytest.mark.parametrize("has_session", [False, True])
def test_an_error_replaces_the_records(broker, has_session):
    topic, error = f"fail-{has_session}", ErrorCode.NOT_LEADER_OR_FOLLOWER
    with woken_fetch(broker, topic, has_session=has_session, kind="fail", error=error.name) as reader:
        assert partition_1(reader) == (error, False)
        assert [fault["fired"] for fault in broker.get("faults/list")["faults"]] == [1]


def test_a_throttle_time_is_added(broker):
    with woken_fetch(broker, "throttled", kind="throttle", seconds=2) as reader:
        assert reader.receive(ApiKey.FETCH, 12).throttle_time_ms == 2000


def test_a_fault_for_another_client_changes_nothing(broker):
    with woken_fetch(broker, "spared", kind="disconnect", client_id="another") as reader:
        assert partition_1(reader) == (ErrorCode.NONE, True)
