"""Tests behaviour common to the share coordinator's APIs: multi-partition requests, log errors and commit waits."""

import pytest
import trio
import trio.testing

from pykbroker.broker.coordinator.share.service import ShareCoordinatorService
from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.write_share_group_state import (
    PartitionData,
    WriteShareGroupStateRequest,
    WriteStateData,
)
from tests.broker.coordinator.share.plays import (
    GROUP,
    OTHER,
    STATE,
    TOPIC,
    SharePlay,
    initialize_request,
    row_of,
    write_request,
)

ELSEWHERE = "Unable to write share group state: This is not the correct coordinator."


async def test_response_waits_for_the_commit() -> None:
    play = SharePlay()
    await play.service.initialize_state(initialize_request())
    play.log.auto_commit = False
    answers: list[object] = []

    async def write() -> None:
        answers.append(row_of(await play.service.write_state(write_request((0, 1, 2, 1)))).error_code)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(write)
        await trio.testing.wait_all_tasks_blocked()
        assert answers == []
        play.log.commit(STATE)
    assert answers == [0]


async def test_all_partitions_of_a_request_are_written_before_any_commit() -> None:
    play = SharePlay()
    for topic in (TOPIC, OTHER):
        await play.service.initialize_state(initialize_request(SharePartitionKey(GROUP, topic, 0)))
    play.log.auto_commit = False
    topics = [WriteStateData(OTHER, [PartitionData(0)]), WriteStateData(TOPIC, [PartitionData(0), PartitionData(1)])]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(play.service.write_state, WriteShareGroupStateRequest(GROUP, topics))
        await trio.testing.wait_all_tasks_blocked()
        assert len(play.records()) == 4
        play.log.commit(STATE)


@pytest.mark.parametrize(
    ("code", "client_code", "message"),
    [
        (E.NOT_ENOUGH_REPLICAS, E.COORDINATOR_NOT_AVAILABLE, None),
        (E.NOT_LEADER_OR_FOLLOWER, E.NOT_COORDINATOR, None),
        (E.UNKNOWN_TOPIC_OR_PARTITION, E.COORDINATOR_NOT_AVAILABLE, "This server does not host this topic-partition."),
        (E.MESSAGE_TOO_LARGE, E.UNKNOWN_SERVER_ERROR, None),
    ],
)
def test_log_errors_are_mapped_to_coordinator_errors(code: int, client_code: int, message: str | None) -> None:
    play = SharePlay()
    play.initialize()
    play.log.failures.append(KafkaError(code))
    row = play.write((0, 1, 2, 1))
    assert row.error_code == client_code
    assert row.error_message.startswith("Unable to write share group state: ")
    if message is not None:
        assert row.error_message.endswith(message)
    assert play.write((0, 1, 2, 1)).error_code == 0


def test_write_timeout_returns_coordinator_not_available() -> None:
    play = SharePlay(share_coordinator_write_timeout_ms=3000)
    play.initialize()
    play.log.auto_commit = False

    async def answer() -> int:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(late)
            response = await play.service.write_state(write_request())
            return int(row_of(response).error_code)

    async def late() -> None:
        await trio.testing.wait_all_tasks_blocked()
        play.clock.advance(3)
        play.service.runtime.step()

    assert trio.run(answer) == E.COORDINATOR_NOT_AVAILABLE


def test_write_returns_not_coordinator_unless_the_shard_is_loaded() -> None:
    play = SharePlay()
    play.initialize()
    play.service.on_resigned(0, None)
    row = play.write()
    assert (row.error_code, row.error_message) == (E.NOT_COORDINATOR, ELSEWHERE)
    play.epoch += 1
    play.log.fail_reads.append(KafkaError(E.KAFKA_STORAGE_ERROR))
    play.service.on_elected(0, play.epoch)
    assert play.write().error_code == E.NOT_COORDINATOR
    play.reload()
    assert play.write().error_code == 0


def test_the_number_of_partitions_is_fixed_once_seen() -> None:
    play = SharePlay()
    counts = iter([None, None, 10, 99])
    service = ShareCoordinatorService(
        play.config, play.clock, play.log, partitions=lambda: next(counts), image=lambda: play.image
    )
    play.config.share_coordinator_state_topic_num_partitions = 50
    topic = type(TOPIC).parse("siUfYwalTFbUkza3RPuuTw")
    assert [service.partition_for(SharePartitionKey("g", topic, 0)) for _ in range(4)] == [34, 34, 4, 4]


async def test_failed_pruning_is_retried_and_successful_pruning_is_not_repeated() -> None:
    play = SharePlay()
    await play.service.initialize_state(initialize_request())
    await play.service.initialize_state(initialize_request())
    play.service.on_elected(1, 0)
    play.log.watermarks[STATE] = 0  # only in the log, without notifying the coordinator, so that pruning fails
    await play.service.prune()
    assert STATE not in play.log.start
    play.log.commit(STATE)
    await play.service.prune()
    assert play.log.start[STATE] == 1
    play.log.start[STATE] = 0
    await play.service.prune()
    assert play.log.start[STATE] == 0  # the same offset is not pruned twice
