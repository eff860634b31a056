"""OffsetCommit lists each topic once in its response. Kafka: KafkaApis.handleOffsetCommitRequest."""

from typing import Any

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.handlers import large_messages
from pykbroker.broker.handlers.broker import offset_commit
from pykbroker.broker.pending import eventually
from pykbroker.broker.request import RequestContext
from pykbroker.ids import ZERO_UUID, TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequestGroup
from pykbroker.record.batch import iterate_batches
from tests.support.memory_replicas import MemoryBroker

COMMIT = 8
BY_NAME, BY_ID = 9, 10
NO_TOPIC, NO_TOPIC_ID = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID

Asked = tuple[str | Uuid, list[int]]
Rows = list[tuple[str | Uuid, list[tuple[int, int]]]]


@pytest.fixture
def broker(stand: MemoryBroker) -> MemoryBroker:
    stand.create("__consumer_offsets", 1)
    stand.groups = type(stand.groups)(stand.config, stand.clock, stand.replicas, lambda: 1)
    stand.groups.on_elected(0, 0)
    return stand


async def commit(broker: MemoryBroker, version: int, *asked: Asked, handle: Any = offset_commit.handle) -> Rows:
    """Commits (topic name or id, partitions) entries. Each partition's offset is its index."""
    topics = []
    for topic, indexes in asked:
        rows = [OffsetCommitRequestPartition(partition_index=index, committed_offset=index) for index in indexes]
        name, topic_id = ("", topic) if isinstance(topic, Uuid) else (topic, ZERO_UUID)
        topics.append(OffsetCommitRequestTopic(name=name, topic_id=topic_id, partitions=rows))
    request = OffsetCommitRequest(group_id="g", topics=topics)
    response = await eventually(handle(broker, RequestContext(COMMIT, version), request))
    return [
        (
            topic.topic_id if version >= BY_ID else topic.name,
            [(row.partition_index, row.error_code) for row in topic.partitions],
        )
        for topic in response.topics
    ]


async def committed(broker: MemoryBroker, topic: str) -> list[tuple[int, int]]:
    request = OffsetFetchRequestGroup(group_id="g", topics=None)
    response = await broker.groups.offset_fetch(RequestContext(9, 8), request, require_stable=False)
    return [
        (row.partition_index, row.committed_offset)
        for found in response.topics
        for row in found.partitions
        if found.name == topic
    ]


async def test_commits_offsets_by_topic_name(broker: MemoryBroker) -> None:
    broker.create("t", 3)
    assert await commit(broker, BY_NAME, ("t", [0, 2])) == [("t", [(0, 0), (2, 0)])]
    assert sorted(await committed(broker, "t")) == [(0, 0), (2, 2)]


@pytest.mark.parametrize("version", [BY_NAME, BY_ID])
async def test_a_commit_handled_in_pieces_gets_the_same_response(
    broker: MemoryBroker, version: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(large_messages, "PIECE", 2)
    ids = {name: broker.create(name, 5) for name in ("t", "u")}
    asked = [("t", [0, 1, 2, 7, 4]), ("nobody", [0]), ("u", [3]), ("t", [3])]
    if version == BY_ID:
        asked = [(ids.get(name, Uuid(b"n" * 16)), rows) for name, rows in asked]
    whole = await commit(broker, version, *asked)
    pieces = await commit(broker, version, *asked, handle=offset_commit.handle_large)
    assert {topic: sorted(rows) for topic, rows in pieces} == {topic: sorted(rows) for topic, rows in whole}
    assert sorted(await committed(broker, "t")) == [(index, index) for index in range(5)]


async def test_commits_offsets_by_topic_id(broker: MemoryBroker) -> None:
    topic_id, stranger = broker.create("t", 3), Uuid.random()
    assert await commit(broker, BY_ID, (topic_id, [1])) == [(topic_id, [(1, 0)])]
    assert await commit(broker, BY_ID, (stranger, [0]), (topic_id, [2])) == [
        (stranger, [(0, NO_TOPIC_ID)]),
        (topic_id, [(2, 0)]),
    ]
    assert sorted(await committed(broker, "t")) == [(1, 1), (2, 2)]


async def test_unknown_partitions_come_first_in_the_response(broker: MemoryBroker) -> None:
    broker.create("t", 2)
    assert await commit(broker, BY_NAME, ("t", [0, 7]), ("nobody", [0])) == [
        ("t", [(7, NO_TOPIC), (0, 0)]),
        ("nobody", [(0, NO_TOPIC)]),
    ]
    assert await committed(broker, "t") == [(0, 0)]


async def test_a_commit_of_only_unknown_partitions_returns_their_errors(broker: MemoryBroker) -> None:
    broker.create("t", 1)
    assert await commit(broker, BY_NAME, ("nobody", [0]), ("t", [9])) == [
        ("nobody", [(0, NO_TOPIC)]),
        ("t", [(9, NO_TOPIC)]),
    ]
    assert await commit(broker, BY_NAME, ("t", [])) == []


async def test_a_duplicate_topic_appears_once_in_the_response(broker: MemoryBroker) -> None:
    broker.create("t", 2)
    assert await commit(broker, BY_NAME, ("t", [0]), ("t", [1])) == [("t", [(0, 0), (1, 0)])]


async def test_a_commit_to_the_wrong_broker_returns_not_coordinator(stand: MemoryBroker) -> None:
    stand.create("t", 1)
    assert await commit(stand, BY_NAME, ("t", [0])) == [("t", [(0, ErrorCode.NOT_COORDINATOR)])]


def stored_batches(broker: MemoryBroker) -> tuple[int, int]:
    """Returns the number of batches in the offsets topic, and their size."""
    data = broker.replicas.read_for_load(TopicPartition("__consumer_offsets", 0), 0, 1 << 24)
    return len(list(iterate_batches(data))), len(data)


@pytest.mark.parametrize(("group", "metadata"), [(1, 0), (1, 900), (900, 0)])
async def test_a_large_commit_is_rejected_only_if_it_exceeds_one_batch(
    broker: MemoryBroker, monkeypatch: pytest.MonkeyPatch, group: int, metadata: int
) -> None:
    monkeypatch.setattr(large_messages, "PIECE", 50)
    broker.create("t", 2)

    async def send(handle: Any, code: int) -> None:
        # A third of the entries name an unknown partition, and take no room.
        rows = [OffsetCommitRequestPartition(n % 3, n, committed_metadata="é" * metadata) for n in range(150)]
        request = OffsetCommitRequest(group_id="g" * group, topics=[OffsetCommitRequestTopic("t", partitions=rows)])
        [topic] = (await eventually(handle(broker, RequestContext(COMMIT, BY_NAME), request))).topics
        assert [row.error_code for row in topic.partitions] == [NO_TOPIC] * 50 + [code] * 100

    await send(offset_commit.handle, 0)
    _, size = stored_batches(broker)
    for limit, code in ((size, 0), (size - 1, ErrorCode.UNKNOWN_SERVER_ERROR)):
        broker.overrides["__consumer_offsets"] = {"max.message.bytes": str(limit)}
        broker.partition("__consumer_offsets").log.config = broker.config_for("__consumer_offsets")
        await send(offset_commit.handle_large, code)
        assert stored_batches(broker) == (2, 2 * size)


async def test_a_large_commit_that_fits_after_compression_is_stored(
    broker: MemoryBroker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(large_messages, "PIECE", 50)
    broker.config = BrokerConfig({**broker.config.texts, "offsets.topic.compression.codec": "1"})
    broker.groups = type(broker.groups)(broker.config, broker.clock, broker.replicas, lambda: 1)
    broker.groups.on_elected(0, 0)
    broker.create("t", 1)
    rows = [OffsetCommitRequestPartition(0, n, committed_metadata="m" * 4000) for n in range(300)]
    request = OffsetCommitRequest(group_id="g", topics=[OffsetCommitRequestTopic("t", partitions=rows)])
    await offset_commit.handle_large(broker, RequestContext(COMMIT, BY_NAME), request)
    assert (await committed(broker, "t"), stored_batches(broker)[0]) == ([(0, 299)], 1)


async def test_a_large_commit_to_the_wrong_broker_fails_in_every_part(
    stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(large_messages, "PIECE", 1)
    topic_id, wrong = stand.create("t", 2), ErrorCode.NOT_COORDINATOR
    rows = await commit(stand, BY_ID, (topic_id, [7, 0, 1]), handle=offset_commit.handle_large)
    assert rows == [(topic_id, [(7, NO_TOPIC), (0, wrong), (1, wrong)])]
