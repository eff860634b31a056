"""Tests share group admin requests with so many topics that they run in a thread, concurrently with other changes."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.coordinator.group.service import GroupCoordinatorService
from pykbroker.broker.coordinator.group.share.service import ShareGroupService
from pykbroker.broker.pending import SLICE
from pykbroker.clock import ManualClock
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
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
from tests.broker.coordinator.group.consumer.plays import topics_image
from tests.broker.coordinator.group.share.test_service import CTX, FakePersister
from tests.broker.coordinator.memory_log import MemoryLog

TOPICS = [f"t{number}" for number in range(2 * SLICE + 2)]
HALF = SLICE + 1


class ShareGroupHarness:
    """A share group service with many topics. `settings` override the broker config."""

    def __init__(self, log: MemoryLog | None = None, **settings: int) -> None:
        self.log = log or MemoryLog()
        self.persister = FakePersister()
        self.image = topics_image(dict.fromkeys(TOPICS, 1))
        config = BrokerConfig()
        for name, value in settings.items():
            setattr(config, name, value)
        self.groups = GroupCoordinatorService(config, ManualClock(), self.log, lambda: 1, image=lambda: self.image)
        self.groups.on_elected(0, 1)
        self.service = ShareGroupService(
            self.groups, self.persister, lambda: self.image, lambda _: 0, soon=lambda _: None
        )

    async def alter(self, names: Sequence[str]) -> list[int]:
        """Alters the start offsets of these topics, and returns the error codes."""
        rows = [AlterShareGroupOffsetsRequestPartition(partition_index=0, start_offset=1)]
        topics = [AlterShareGroupOffsetsRequestTopic(topic_name=name, partitions=rows) for name in names]
        answer = await self.service.alter_offsets(AlterShareGroupOffsetsRequest(group_id="g", topics=topics))
        return [row.error_code for topic in answer for row in topic.partitions]

    async def delete(self, names: Sequence[str]) -> dict[str, int]:
        topics = [DeleteShareGroupOffsetsRequestTopic(topic_name=name) for name in names]
        answer = await self.service.delete_offsets(DeleteShareGroupOffsetsRequest(group_id="g", topics=topics))
        return {topic.topic_name: topic.error_code for topic in answer}

    async def join(self, group_id: str) -> None:
        await self.service.heartbeat(
            CTX, ShareGroupHeartbeatRequest(group_id=group_id, member_id="a", subscribed_topic_names=["t0"])
        )

    def known(self) -> tuple[set[str], int]:
        """Returns the initialized topics, and the number of topics being initialized or deleted."""
        group: Any = self.groups.runtime.shard(0).groups.get("g")
        states = group.states
        return {state.name for state in states.initialized.values()}, len(states.initializing) + len(states.deleting)


@pytest.mark.parametrize("settings", [{}, {"offsets_topic_compression_codec": 1}])
async def test_records_computed_in_a_thread_are_written(settings: dict[str, int]) -> None:
    harness = ShareGroupHarness(**settings)
    assert await harness.alter(TOPICS) == [0] * len(TOPICS)
    assert harness.known() == (set(TOPICS), 0)
    assert await harness.delete(TOPICS[:HALF]) == dict.fromkeys(TOPICS[:HALF], 0)
    assert harness.known() == (set(TOPICS[HALF:]), 0)
    assert ShareGroupHarness(harness.log).known() == (set(TOPICS[HALF:]), 0)
    assert [row.error_code for row in await harness.service.delete_groups(CTX, ["g"])] == [0]


async def test_thread_result_is_written_after_lingering_records() -> None:
    harness = ShareGroupHarness(group_coordinator_append_linger_ms=5)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.join, "other")
        await trio.testing.wait_all_tasks_blocked()
        assert await harness.alter(TOPICS) == [0] * len(TOPICS)
    again = ShareGroupHarness(harness.log)
    assert again.known() == (set(TOPICS), 0)
    assert not again.groups.runtime.shard(0).groups.require("other").is_empty


async def test_concurrent_alterations_do_not_overwrite_each_other() -> None:
    harness = ShareGroupHarness()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(harness.alter, TOPICS[:HALF])
        nursery.start_soon(harness.alter, TOPICS[HALF:])
    assert harness.known() == (set(TOPICS), 0)


async def alteration_error(harness: ShareGroupHarness, meanwhile: Callable[[], Awaitable[None]]) -> int:
    """Runs `meanwhile` during an alteration that must fail, and returns the error code."""
    async with trio.open_nursery() as nursery:
        nursery.start_soon(meanwhile)
        with pytest.raises(KafkaError) as raised:
            await harness.alter(TOPICS)
    return raised.value.code


async def test_alteration_fails_if_a_member_joins_concurrently() -> None:
    harness = ShareGroupHarness()
    assert await alteration_error(harness, lambda: harness.join("g")) == E.NON_EMPTY_GROUP


async def test_alteration_fails_if_the_coordinator_resigns_concurrently() -> None:
    harness = ShareGroupHarness()

    async def resign() -> None:
        harness.groups.on_resigned(0, 2)

    assert await alteration_error(harness, resign) == E.NOT_COORDINATOR
