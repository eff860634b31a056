"""Produce with followers: acks=all waits for the high watermark (DelayedProduce)."""

from collections.abc import Awaitable, Coroutine
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from pykbroker.broker.handlers.broker import produce
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.produce import ProduceResponse
from tests.support.memory_replicas import NODE_ID, MemoryBroker, context, partition_image
from tests.support.requests.asker import Topic, batch, for_version, produce_request

VERSION = 12
TWO = partition_image(NODE_ID, 0)._replace(replicas=(NODE_ID, 2), isr=(NODE_ID, 2))


@pytest.fixture
def topic(stand: MemoryBroker) -> Topic:
    """Returns a topic whose partition 0 has an in-sync follower. Partition 1 has none."""
    topic = Topic("t", stand.create("t", 2))
    stand.set_partition("t", TWO)
    return topic


class Answer:
    rows: dict[int, Any]
    nodes: list[tuple[int, str | None]]
    at: float


async def send(
    stand: MemoryBroker, topic: Topic, answer: Answer, acks: int = -1, records: bytearray | None = None
) -> None:
    """Produces to both partitions and stores the result in `answer`. `records` go to partition 0."""
    request = for_version(produce_request(topic, [(0, records or batch()), (1, batch())], acks=acks), VERSION)
    ctx = context(ApiKey.PRODUCE, VERSION)
    start = ctx.received_at = trio.current_time()
    found = produce.handle_frame(stand, ctx, memoryview(request.encode(VERSION)), 0)
    raw = await found if isinstance(found, Awaitable) else found
    assert isinstance(raw, bytearray)
    response, _ = ProduceResponse.decode(raw, VERSION, 9)
    answer.at = trio.current_time() - start
    answer.rows = {row.index: row for row in response.responses[0].partition_responses}
    answer.nodes = [(node.node_id, node.rack) for node in response.node_endpoints]


async def after(seconds: float, action: Any, *arguments: Any) -> None:
    await trio.sleep(seconds)
    action(*arguments)


async def test_acks_all_waits_for_the_high_watermark(
    stand: MemoryBroker, topic: Topic, autojump_clock: MockClock
) -> None:
    answer = Answer()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(send, stand, topic, answer)
        nursery.start_soon(after, 2, stand.set_partition, "t", TWO._replace(isr=(NODE_ID,)))
    assert answer.at == pytest.approx(2)
    assert [(row.error_code, row.base_offset) for row in answer.rows.values()] == [(0, 0), (0, 0)]
    assert not stand.partition("t").waiters


async def test_a_commit_before_the_wait_begins_is_not_missed(
    stand: MemoryBroker, topic: Topic, autojump_clock: MockClock
) -> None:
    request = for_version(produce_request(topic, [(0, batch())], acks=-1), VERSION)
    ctx = context(ApiKey.PRODUCE, VERSION)
    ctx.received_at = trio.current_time()
    found = produce.handle_frame(stand, ctx, memoryview(request.encode(VERSION)), 0)
    assert isinstance(found, Awaitable)
    stand.set_partition("t", TWO._replace(isr=(NODE_ID,)))
    await found
    assert trio.current_time() == ctx.received_at


async def test_acks_one_does_not_wait(stand: MemoryBroker, topic: Topic, autojump_clock: MockClock) -> None:
    answer = Answer()
    await send(stand, topic, answer, acks=1)
    assert (answer.at, answer.rows[0].error_code) == (0, 0)


async def test_acks_all_times_out_without_the_follower(
    stand: MemoryBroker, topic: Topic, autojump_clock: MockClock
) -> None:
    """The batch is still in the log, and the response has its offset."""
    answer = Answer()
    await send(stand, topic, answer)
    assert answer.at == pytest.approx(5)
    assert (answer.rows[0].error_code, answer.rows[0].base_offset) == (ErrorCode.REQUEST_TIMED_OUT, 0)
    assert answer.rows[1].error_code == 0
    assert not stand.partition("t").waiters


async def test_a_leader_change_fails_a_waiting_produce(
    stand: MemoryBroker, topic: Topic, autojump_clock: MockClock
) -> None:
    answer = Answer()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(send, stand, topic, answer)
        nursery.start_soon(after, 1, stand.set_partition, "t", TWO._replace(leader=2, leader_epoch=1))
    assert (answer.at, answer.rows[0].error_code) == (pytest.approx(1), ErrorCode.NOT_LEADER_OR_FOLLOWER)


async def test_a_produce_to_the_wrong_broker_returns_the_leader(
    stand: MemoryBroker, topic: Topic, autojump_clock: MockClock
) -> None:
    """KIP-951."""
    stand.register(2, rack="east")
    stand.elect("t", 2, 5)
    answer = Answer()
    await send(stand, topic, answer)
    row = answer.rows[0]
    assert row.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert (row.current_leader.leader_id, row.current_leader.leader_epoch) == (2, 5)
    assert answer.nodes == [(2, "east")]
    assert answer.rows[1].error_code == 0


async def test_below_min_isr_returns_not_enough_replicas(stand: MemoryBroker, autojump_clock: MockClock) -> None:
    topic = Topic("t", stand.create("t", 2, min_insync_replicas="2"))
    stand.set_partition("t", TWO._replace(isr=(NODE_ID,)))
    answer = Answer()
    await send(stand, topic, answer)
    assert (answer.at, answer.rows[0].error_code) == (0, ErrorCode.NOT_ENOUGH_REPLICAS)
    assert answer.rows[0].log_start_offset == 0
    assert answer.rows[1].error_code == 0


async def test_a_failed_directory_returns_a_storage_error(
    stand: MemoryBroker, topic: Topic, autojump_clock: MockClock
) -> None:
    stand.logs.fail(stand.logs.directories[0], OSError(5, "gone"))
    answer = Answer()
    await send(stand, topic, answer)
    assert [row.error_code for row in answer.rows.values()] == [ErrorCode.KAFKA_STORAGE_ERROR] * 2


async def test_producing_to_an_internal_topic_is_rejected(stand: MemoryBroker, autojump_clock: MockClock) -> None:
    topic = Topic("__consumer_offsets", stand.create("__consumer_offsets", 2))
    answer = Answer()
    await send(stand, topic, answer)
    assert [row.error_code for row in answer.rows.values()] == [ErrorCode.INVALID_TOPIC_EXCEPTION] * 2
    assert stand.partition("__consumer_offsets").log.log_end_offset == 0


async def test_a_transactional_produce_fails_without_a_coordinator(
    stand: MemoryBroker, topic: Topic, autojump_clock: MockClock
) -> None:
    """The transaction state topic does not exist yet, so no coordinator can verify the partition."""
    records = batch(producer_id=5, producer_epoch=0, base_sequence=0, is_transactional=True)
    request = for_version(produce_request(topic, [(1, records)], acks=0, transactional_id="tx"), VERSION)
    answer = produce.handle_frame(
        stand,
        context(ApiKey.PRODUCE, VERSION),
        memoryview(request.encode(VERSION)),
        0,
    )
    assert isinstance(answer, Coroutine)
    with pytest.raises(MalformedFrame, match="NOT_ENOUGH_REPLICAS"):
        await answer
    assert stand.partition("t", 1).log.log_end_offset == 0


async def test_a_single_batch_waits_for_the_follower_too(
    stand: MemoryBroker, topic: Topic, autojump_clock: MockClock
) -> None:
    request = for_version(produce_request(topic, [(0, batch())]), VERSION)
    ctx = context(ApiKey.PRODUCE, VERSION)
    ctx.received_at = trio.current_time()
    frame = await produce.handle_frame(stand, ctx, memoryview(request.encode(VERSION)), 0)
    (row,) = ProduceResponse.decode(frame, VERSION, 9)[0].responses[0].partition_responses
    assert (row.error_code, stand.partition("t").log.log_end_offset) == (ErrorCode.REQUEST_TIMED_OUT, 1)
