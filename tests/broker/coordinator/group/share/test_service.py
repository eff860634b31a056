"""Tests the share group service with a fake persister."""

from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.coordinator.group.service import MANY_TOPICS, GroupCoordinatorService
from pykbroker.broker.coordinator.group.share.initialization_loop import ShareInitializationLoop
from pykbroker.broker.coordinator.group.share.service import ShareGroupService
from pykbroker.broker.pending import Pending
from pykbroker.broker.request import RequestContext
from pykbroker.clock import ManualClock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages import delete_share_group_state as deleting
from pykbroker.protocol.messages import initialize_share_group_state as initializing
from pykbroker.protocol.messages import read_share_group_state_summary as reading
from pykbroker.protocol.messages.alter_share_group_offsets import (
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
)
from pykbroker.protocol.messages.delete_share_group_offsets import (
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsRequestTopic,
)
from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from tests.broker.coordinator.group.consumer.plays import topic_id, topics_image
from tests.broker.coordinator.memory_log import MemoryLog

CTX = RequestContext(76, 1, client_id="c", client_host="10.0.0.1")
T = topic_id("t")


class FakePersister:
    """Stores the start offset and delivered count by partition. If `error` is set, every request fails with it."""

    def __init__(self) -> None:
        self.offsets: dict[int, tuple[int, int]] = {}
        self.error = 0

    async def initialize_state(self, request: Any) -> Any:
        results = []
        for topic in request.topics:
            for row in topic.partitions:
                if not self.error:
                    self.offsets[row.partition] = (row.start_offset, 0 if row.start_offset >= 0 else -1)
            rows = [initializing.PartitionResult(p.partition, self.error, "no") for p in topic.partitions]
            results.append(initializing.InitializeStateResult(topic.topic_id, rows))
        return initializing.InitializeShareGroupStateResponse(results=results)

    async def delete_state(self, request: Any) -> Any:
        results = []
        for topic in request.topics:
            for row in topic.partitions:
                if not self.error:
                    self.offsets.pop(row.partition, None)
            rows = [deleting.PartitionResult(p.partition, self.error, "no") for p in topic.partitions]
            results.append(deleting.DeleteStateResult(topic.topic_id, rows))
        return deleting.DeleteShareGroupStateResponse(results=results)

    async def read_summary(self, request: Any) -> Any:
        results = []
        for topic in request.topics:
            rows = []
            for row in topic.partitions:
                start, delivered = self.offsets.get(row.partition, (-1, -1))
                result = reading.PartitionResult(row.partition, self.error, "no")
                result.start_offset, result.delivery_complete_count, result.leader_epoch = start, delivered, 2
                rows.append(result)
            results.append(reading.ReadStateSummaryResult(topic.topic_id, rows))
        return reading.ReadShareGroupStateSummaryResponse(results=results)


class ShareGroupHarness:
    def __init__(self) -> None:
        self.persister = FakePersister()
        self.end: int | Pending[int] | KafkaError = 10
        image = topics_image({"t": 2})
        self.groups = GroupCoordinatorService(
            BrokerConfig(), ManualClock(), MemoryLog(), lambda: 1, image=lambda: image
        )
        self.groups.on_elected(0, 1)
        self.initializations = ShareInitializationLoop()
        self.service = ShareGroupService(
            self.groups,
            self.persister,
            lambda: image,
            self._end,
            soon=self.initializations.soon,
        )

    def _end(self, tp: TopicPartition) -> int | Pending[int]:
        if isinstance(self.end, KafkaError):
            raise self.end
        return self.end

    async def beat(self, epoch: int, **fields: Any) -> Any:
        values: dict[str, Any] = {"group_id": "g", "member_id": "a", "member_epoch": epoch}
        return await self.service.heartbeat(CTX, ShareGroupHeartbeatRequest(**(values | fields)))

    async def alter(self, offsets: dict[int, int], group: str = "g") -> Any:
        rows = [AlterShareGroupOffsetsRequestPartition(partition_index=p, start_offset=o) for p, o in offsets.items()]
        topics = [AlterShareGroupOffsetsRequestTopic(topic_name="t", partitions=rows)]
        return await self.service.alter_offsets(AlterShareGroupOffsetsRequest(group_id=group, topics=topics))

    async def delete_offsets(self, group: str = "g") -> Any:
        topics = [DeleteShareGroupOffsetsRequestTopic(topic_name="t")]
        return await self.service.delete_offsets(DeleteShareGroupOffsetsRequest(group_id=group, topics=topics))

    @property
    def states(self) -> Any:
        group: Any = self.groups.runtime.shard(0).groups.get("g")
        return group.states

    async def described(self) -> list[tuple[int, int, int, int, int]]:
        topics = await self.service.describe_offsets("g", None)
        return [
            (row.partition_index, row.start_offset, row.leader_epoch, row.lag, row.error_code)
            for topic in topics
            for row in topic.partitions
        ]


async def test_partitions_are_initialized_in_the_background() -> None:
    harness = ShareGroupHarness()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.initializations.run)
        answer = await harness.beat(0, subscribed_topic_names=["t"])
        assert (answer.member_epoch, answer.assignment.topic_partitions) == (2, [])
        await trio.testing.wait_all_tasks_blocked()
        assert list(harness.states.initialized) == [T]
        nursery.cancel_scope.cancel()
    assert await harness.described() == [(0, -1, 2, -1, 0), (1, -1, 2, -1, 0)]


async def test_large_subscription_is_deduplicated_and_sorted() -> None:
    harness = ShareGroupHarness()
    names = [f"t{number}" for number in range(MANY_TOPICS + 1)]
    await harness.beat(0, subscribed_topic_names=[*reversed(names), "t1"])
    (group,) = await harness.service.describe(["g"])
    assert group.members[0].subscribed_topic_names == sorted(names)
    await harness.beat(0, member_id="b", subscribed_topic_names=["t1", "t"])
    await harness.beat(-1)
    assert harness.groups.runtime.shard(0).groups.get("g").subscribers == {"t": 1, "t1": 1}


async def test_initialization_is_abandoned_if_the_persister_fails() -> None:
    harness = ShareGroupHarness()
    harness.persister.error = E.COORDINATOR_NOT_AVAILABLE
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.initializations.run)
        await harness.beat(0, subscribed_topic_names=["t"])
        await trio.testing.wait_all_tasks_blocked()
        assert (harness.states.initializing, harness.states.initialized) == ({}, {})
        nursery.cancel_scope.cancel()


async def test_initialization_loop_survives_a_coordinator_resignation() -> None:
    harness = ShareGroupHarness()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.initializations.run)
        await harness.beat(0, subscribed_topic_names=["t"])
        harness.groups.on_resigned(0, 2)
        await trio.testing.wait_all_tasks_blocked()
        nursery.cancel_scope.cancel()
    with pytest.raises(KafkaError) as raised:
        await harness.beat(2)
    assert raised.value.code == E.NOT_COORDINATOR


async def test_described_offsets_include_start_offset_lag_and_errors() -> None:
    harness = ShareGroupHarness()
    (row,) = await harness.alter({0: 4, 1: 0})
    assert [p.error_code for p in row.partitions] == [0, 0]
    harness.persister.offsets[0] = (4, 3)
    assert await harness.described() == [(0, 4, 2, 3, 0), (1, 0, 2, 10, 0)]
    harness.end = KafkaError(E.NOT_LEADER_OR_FOLLOWER)
    assert {row[1:] for row in await harness.described()} == {(0, 0, -1, E.NOT_LEADER_OR_FOLLOWER)}
    harness.persister.error = E.NOT_COORDINATOR
    assert await harness.described() == [(0, -1, 0, -1, 0), (1, -1, 0, -1, 0)]


@pytest.mark.parametrize(
    ("answer", "row"),
    [(12, (0, 4, 2, 5, 0)), (KafkaError(E.NETWORK_EXCEPTION), (0, 0, 0, -1, E.NETWORK_EXCEPTION))],
)
async def test_lag_uses_the_end_offset_from_a_remote_leader(answer: int | KafkaError, row: tuple[int, ...]) -> None:
    harness = ShareGroupHarness()
    await harness.alter({0: 4})
    harness.persister.offsets[0] = (4, 3)
    harness.end = pending = Pending()
    described = []

    async def describe() -> None:
        described.extend(await harness.described())

    async with trio.open_nursery() as nursery:
        nursery.start_soon(describe)
        await trio.testing.wait_all_tasks_blocked()
        if isinstance(answer, KafkaError):
            pending.fail(answer)
        else:
            pending.complete(answer)
    assert described == [row]


async def test_alteration_returns_the_error_of_the_persister() -> None:
    harness = ShareGroupHarness()
    harness.persister.error = E.FENCED_STATE_EPOCH
    (row,) = await harness.alter({0: 4, 5: 0})
    returned = [(p.error_code, p.error_message) for p in row.partitions]
    unknown = "This server does not host this topic-partition."
    assert returned == [(E.FENCED_STATE_EPOCH, "no"), (E.UNKNOWN_TOPIC_OR_PARTITION, unknown)]
    assert not harness.states.initialized


async def test_deletion_can_be_retried_after_a_persister_error() -> None:
    harness = ShareGroupHarness()
    await harness.alter({0: 0, 1: 0})
    harness.persister.error = E.COORDINATOR_LOAD_IN_PROGRESS
    (row,) = await harness.delete_offsets()
    assert (row.topic_name, row.error_code) == ("t", E.COORDINATOR_LOAD_IN_PROGRESS)
    assert list(harness.states.deleting) == [T]
    (group,) = await harness.service.delete_groups(CTX, ["g"])
    assert group.error_code == E.COORDINATOR_LOAD_IN_PROGRESS
    harness.persister.error = 0
    (row,) = await harness.delete_offsets()
    assert (row.topic_id, row.error_code, row.error_message) == (T, 0, None)
    assert (harness.persister.offsets, list(harness.states.deleting)) == ({}, [])
    rows = await harness.service.delete_groups(CTX, ["g", "nosuch"])
    assert {row.group_id: row.error_code for row in rows} == {"g": 0, "nosuch": E.GROUP_ID_NOT_FOUND}


async def test_blank_group_id_is_rejected() -> None:
    harness = ShareGroupHarness()
    for ask in (harness.alter({0: 0}, ""), harness.delete_offsets(" ")):
        with pytest.raises(KafkaError) as raised:
            await ask
        assert raised.value.code == E.INVALID_GROUP_ID
    (row,) = await harness.service.describe([""])
    assert row.error_code == E.INVALID_GROUP_ID
