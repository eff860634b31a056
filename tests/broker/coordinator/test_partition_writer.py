"""Tests a coordinator on the real PartitionWriter of the replica layer, with segment files on disk."""

from pathlib import Path

import pytest

from pykbroker.broker.coordinator.group.service import OFFSETS_TOPIC, GroupCoordinatorService
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.broker.pending import eventually
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequestGroup
from tests.support.memory_replicas import MemoryBroker, partition_image

CTX = RequestContext(8, 9)
TP = TopicPartition(OFFSETS_TOPIC, 0)


def commit_of(offset: int, metadata: str = "") -> OffsetCommitRequest:
    row = OffsetCommitRequestPartition(committed_offset=offset, committed_metadata=metadata)
    return OffsetCommitRequest(group_id="g", topics=[OffsetCommitRequestTopic(name="t", partitions=[row])])


async def offset_in(service: GroupCoordinatorService) -> list[int]:
    group = await service.offset_fetch(CTX, OffsetFetchRequestGroup(group_id="g", topics=None), False)
    return [row.committed_offset for topic in group.topics for row in topic.partitions]


def service_on(stand: MemoryBroker) -> GroupCoordinatorService:
    stand.config.offsets_topic_num_partitions = 1
    service = GroupCoordinatorService(stand.config, stand.clock, stand.replicas)
    service.on_elected(0, 0)
    return service


async def test_offsets_survive_a_restart(tmp_path: Path) -> None:
    stand = MemoryBroker(tmp_path)
    topic_id = stand.create(OFFSETS_TOPIC, cleanup_policy="compact")
    service = service_on(stand)
    for offset in range(100):
        answer = await eventually(service.offset_commit(CTX, commit_of(offset)))
        assert answer.topics[0].partitions[0].error_code == 0
    assert await offset_in(service) == [99]
    stand.logs.shutdown(1)
    stand.close()

    stand = MemoryBroker(tmp_path)
    stand.set_topic(TopicImage(OFFSETS_TOPIC, topic_id, {0: partition_image(1, 0)}))
    service = service_on(stand)
    assert await offset_in(service) == [99]
    await eventually(service.offset_commit(CTX, commit_of(100)))
    assert await offset_in(service) == [100]
    stand.close()


async def test_commit_larger_than_max_message_bytes_fails(tmp_path: Path) -> None:
    stand = MemoryBroker(tmp_path)
    stand.create(OFFSETS_TOPIC, max_message_bytes="500")
    service = service_on(stand)
    answer = await eventually(service.offset_commit(CTX, commit_of(1, "m" * 600)))
    assert answer.topics[0].partitions[0].error_code == ErrorCode.UNKNOWN_SERVER_ERROR
    answer = await eventually(service.offset_commit(CTX, commit_of(1, "m" * 300)))
    assert answer.topics[0].partitions[0].error_code == 0
    stand.close()


async def test_commit_requires_leadership_in_the_current_epoch(tmp_path: Path) -> None:
    stand = MemoryBroker(tmp_path)
    service = service_on(stand)
    with pytest.raises(KafkaError) as caught:
        service.runtime.shard(0)
    assert caught.value.code == ErrorCode.NOT_COORDINATOR
    topic_id = stand.create(OFFSETS_TOPIC)
    service.on_elected(0, 1)
    assert await offset_in(service) == []
    # The leader epoch has changed, but the coordinator has not been notified yet.
    stand.set_topic(TopicImage(OFFSETS_TOPIC, topic_id, {0: partition_image(1, 5)}))
    answer = await eventually(service.offset_commit(CTX, commit_of(1)))
    assert answer.topics[0].partitions[0].error_code == ErrorCode.NOT_COORDINATOR
    service.on_elected(0, 5)
    answer = await eventually(service.offset_commit(CTX, commit_of(1)))
    assert answer.topics[0].partitions[0].error_code == 0
    stand.close()
