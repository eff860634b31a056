"""Early responses to empty fetches, on a mock clock: when they come, and that a client learns nothing from them."""

from collections.abc import Awaitable
from random import Random

import pytest
import trio

from pykbroker.broker.handlers.broker import fetch
from pykbroker.broker.handlers.empty_fetches import MAX_EARLY_RESPONSES, EmptyFetches
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchResponse, FetchTopic
from pykbroker.record.builder import build_batch
from tests.support.memory_replicas import NODE_ID, context, partition_image
from tests.support.requests.asker import read_part


class Consumer:
    """Fetches as librdkafka does. `ends` has (ms, partition, offset) for each partition that came without records."""

    def __init__(self, stand, topic="t", software=b"librdkafka", has_early_responses=True):
        self.stand, self.topic, self.software = stand, topic, software
        stand.clock.monotonic = trio.current_time
        stand.create(topic, 3)
        self.empty_fetches = EmptyFetches() if has_early_responses else None
        self.positions = {0: 0}
        self.ends = []
        self._began = trio.current_time()

    @property
    def ms(self):
        return round((trio.current_time() - self._began) * 1000)

    async def fetch(self, **fields):
        rows = [FetchPartition(index, -1, offset, partition_max_bytes=9999) for index, offset in self.positions.items()]
        fields = {"max_wait_ms": 500, "min_bytes": 1, "session_epoch": -1, "max_bytes": 1 << 20, **fields}
        request = FetchRequest(topics=[FetchTopic(self.topic, partitions=rows)], **fields)
        ctx = context(ApiKey.FETCH, 12)
        ctx.empty_fetches, ctx.introduction = self.empty_fetches, (3, self.software)
        ctx.received_at = trio.current_time()
        raw = fetch.handle_frame(self.stand, ctx, memoryview(request.encode(12)), 0)
        raw = await raw if isinstance(raw, Awaitable) else raw
        response, _ = FetchResponse.decode(b"".join(map(read_part, raw.parts)), 12)
        for row in (row for topic in response.responses for row in topic.partitions):
            if row.records:
                self.positions[row.partition_index] = row.high_watermark
            elif not row.error_code:
                self.ends.append((self.ms, row.partition_index, row.high_watermark))
        return response

    async def response_times(self, count, **fields):
        times = []
        for _ in range(count):
            await self.fetch(**fields)
            times.append(self.ms)
        return times

    async def fetch_until(self, ms):
        while self.ms < ms:
            await self.fetch()

    def append(self, partition=0):
        records = build_batch([(b"k", b"v", [], 1_700_000_000_000)])
        self.stand.partition(self.topic, partition).append(records, 1, self.stand.clock.wall_ms())

    async def append_at(self, schedule):
        for ms, partition in schedule:
            await trio.sleep_until(self._began + ms / 1000)
            self.append(partition)


async def test_early_responses_name_no_partition_and_the_end_comes_after_the_full_wait(stand, autojump_clock):
    consumer = Consumer(stand)
    assert await consumer.response_times(6) == [20, 40, 80, 160, 500, 1000]
    assert consumer.ends == [(500, 0, 0), (1000, 0, 0)]
    consumer.append()
    assert await consumer.response_times(2) == [1000, 1500]
    consumer.empty_fetches.on_offset_lookup()
    assert await consumer.response_times(5) == [1520, 1540, 1580, 1660, 2000]
    assert consumer.ends[2:] == [(1500, 0, 1), (2000, 0, 1)]
    assert not stand.partition("t").waiters


async def test_a_trickle_of_records_has_no_end_and_a_limited_number_of_early_responses(stand, autojump_clock):
    consumer, fetches = Consumer(stand), 0
    async with trio.open_nursery() as nursery:
        nursery.start_soon(consumer.append_at, [(100 * count, 0) for count in range(1, 21)])
        while not consumer.ends:
            consumer.empty_fetches.on_offset_lookup()
            await consumer.fetch()
            fetches += 1
    assert consumer.ends == [(2500, 0, 20)]
    assert fetches == 20 + MAX_EARLY_RESPONSES + 1


@pytest.mark.parametrize("left", range(1, 6))
async def test_the_last_early_response_does_not_move_the_end(stand, autojump_clock, left):
    consumer = Consumer(stand)
    for _ in range(MAX_EARLY_RESPONSES - left):
        await consumer.fetch()
        consumer.append()
        await consumer.fetch()
        consumer.empty_fetches.on_offset_lookup()
    began = consumer.ms
    await consumer.fetch_until(began + 500)
    assert [ms - began for ms, _, _ in consumer.ends] == [500]


async def test_records_of_a_partition_that_is_added_later_come_early_but_no_end_does(stand, autojump_clock):
    consumer = Consumer(stand)
    consumer.append(1)
    await consumer.fetch()
    consumer.positions |= {1: 0, 2: 0}
    await consumer.fetch()
    assert (consumer.ms, consumer.positions[1]) == (20, 1)
    await consumer.fetch_until(1000)
    assert consumer.ends == [(500, 0, 0), (1000, 0, 0), (1000, 1, 1), (1000, 2, 0)]


@pytest.mark.parametrize("seed", range(30))
async def test_no_end_comes_sooner_than_with_kafkas_waits(stand, autojump_clock, seed):
    random = Random(seed)
    schedule = sorted((random.randrange(3, 2000, 7), random.randrange(3)) for _ in range(random.randrange(8)))
    first_ends = []
    for topic, has_early_responses in (("kafka", False), ("ours", True)):
        consumer = Consumer(stand, topic, has_early_responses=has_early_responses)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(consumer.append_at, schedule)
            await consumer.fetch()
            consumer.positions |= {1: 0, 2: 0}
            await consumer.fetch_until(3500)
        first_ends.append({(partition, offset): ms for ms, partition, offset in reversed(consumer.ends)})
    kafka, ours = first_ends
    assert ours.keys() <= kafka.keys()
    assert all(kafka[end] <= ms <= kafka[end] + 500 for end, ms in ours.items()), (schedule, kafka, ours)


async def test_after_a_seek_back_the_end_comes_no_sooner_than_in_kafka(stand, autojump_clock):
    consumer = Consumer(stand)
    consumer.append()
    consumer.positions[0] = 1
    await consumer.fetch()
    consumer.positions[0] = 0
    await consumer.fetch_until(1000)
    assert consumer.ends == [(1000, 0, 1)]


async def test_a_fetch_after_a_pause_waits_in_full_for_the_end(stand, autojump_clock):
    consumer = Consumer(stand)
    await consumer.fetch()
    await trio.sleep(0.4)
    await consumer.fetch_until(900)
    assert consumer.ends == [(920, 0, 0)]


async def test_an_error_is_reported_during_the_wait(stand, autojump_clock):
    consumer = Consumer(stand)
    await consumer.fetch()
    consumer.positions[1] = 99
    (row,) = (await consumer.fetch()).responses[0].partitions
    assert (consumer.ms, row.partition_index, row.error_code) == (20, 1, 1)


async def test_another_client_gets_early_responses_only_in_a_fetch_session(stand, autojump_clock):
    consumer = Consumer(stand, software=b"apache-kafka-java")
    assert await consumer.response_times(1) == [500]
    session = (await consumer.fetch(session_epoch=0)).session_id
    consumer.positions[1] = 0
    times = [(await consumer.response_times(1, session_id=session, session_epoch=epoch))[0] for epoch in range(1, 6)]
    assert times == [1020, 1040, 1080, 1160, 1500]
    assert consumer.ends == [(500, 0, 0), (1000, 0, 0), (1500, 1, 0)]
    consumer.append()
    times = [(await consumer.response_times(1, session_id=session, session_epoch=epoch))[0] for epoch in (6, 7)]
    assert times == [1500, 1520]


async def test_a_fetch_that_opens_a_session_names_every_partition(stand, autojump_clock):
    consumer = Consumer(stand)
    await consumer.fetch()
    consumer.positions[1] = 0
    await consumer.fetch(session_epoch=0)
    assert consumer.ends == [(520, 0, 0), (520, 1, 0)]


@pytest.mark.parametrize("fields", [{"max_wait_ms": 499}, {"max_wait_ms": 5000}, {"min_bytes": 2}])
async def test_settings_other_than_the_defaults_apply_exactly(stand, autojump_clock, fields):
    assert await Consumer(stand).response_times(1, **fields) == [fields.get("max_wait_ms", 500)]


async def test_a_follower_waits_in_full(stand, autojump_clock):
    consumer, follower = Consumer(stand), NODE_ID + 1
    stand.register(follower)
    stand.set_partition("t", partition_image(NODE_ID, 1)._replace(replicas=(NODE_ID, follower), partition_epoch=9))
    assert await consumer.response_times(1, replica_id=follower) == [500]


@pytest.mark.parametrize("earlier_responses", [0, 2])
async def test_a_fault_restores_the_full_wait(stand, autojump_clock, earlier_responses):
    consumer = Consumer(stand)
    await consumer.response_times(earlier_responses)
    stand.has_fault = lambda _: True
    assert await consumer.response_times(1) == [500]
    assert consumer.ends == [(500, 0, 0)]
