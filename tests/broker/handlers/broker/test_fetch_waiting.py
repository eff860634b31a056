"""Delayed fetches on a mock clock: min_bytes, max_wait_ms, and the events that complete a fetch early."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import trio
import trio.testing
from trio.testing import MockClock

from pykbroker.broker.handlers import fetch_response
from pykbroker.broker.handlers.broker import fetch
from pykbroker.broker.metadata.local_changes import LocalChanges
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.broker.request import RawResponse
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchResponse, FetchTopic
from pykbroker.record.builder import build_batch
from tests.support.memory_replicas import NODE_ID, MemoryBroker, context, partition_image
from tests.support.requests.asker import read_part

VERSION = 17
SIZE = len(build_batch([(b"k", b"x" * 100, [], 1_700_000_000_000)]))


class Client:
    """Calls the Fetch handler. `at` is the time from request to response, in seconds."""

    def __init__(self, stand: MemoryBroker, topic_id: Uuid, version: int = VERSION) -> None:
        self.stand = stand
        self.topic_id = topic_id
        self.version = version
        self.at = -1.0
        self.response = FetchResponse()
        # Runs after the handler returns and before the connection's task awaits the result.
        self.meanwhile: Callable[[], object] = lambda: None

    async def fetch(
        self, offset: int = 0, *, partitions: tuple[int, ...] = (0,), partition_max: int = 1 << 20, **fields: Any
    ) -> FetchResponse:
        rows = [
            FetchPartition(partition=index, fetch_offset=offset, partition_max_bytes=partition_max)
            for index in partitions
        ]
        topic = FetchTopic(topic_id=self.topic_id, topic="t" if self.version < 13 else "", partitions=rows)
        if self.version < 13:
            topic.topic_id = Uuid(16)
        request = FetchRequest(
            **{"max_wait_ms": 10_000, "min_bytes": 1, "session_epoch": -1, "max_bytes": 1 << 20, **fields},
            topics=[topic] if partitions else [],
        )
        return await self.ask(request)

    async def ask(self, request: FetchRequest) -> FetchResponse:
        ctx = context(ApiKey.FETCH, self.version)
        start = ctx.received_at = trio.current_time()
        answer = fetch.handle_frame(self.stand, ctx, memoryview(request.encode(self.version)), 0)
        self.meanwhile()
        raw: RawResponse = await answer if isinstance(answer, Awaitable) else answer
        self.at = trio.current_time() - start
        self.response, _ = FetchResponse.decode(b"".join(map(read_part, raw.parts)), self.version)
        return self.response

    @property
    def row(self) -> Any:
        return self.response.responses[0].partitions[0]


def append(stand: MemoryBroker, partition: int = 0) -> None:
    records = build_batch([(b"k", b"x" * 100, [], 1_700_000_000_000)])
    leader, now_ms = stand.partition("t", partition), stand.clock.wall_ms()
    if not leader.append_plain(records, 1, now_ms):  # as Produce does
        leader.append(records, 1, now_ms)


@pytest.fixture(params=[False, True], ids=["few", "many"])
def client(stand: MemoryBroker, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Client:
    """Runs each test on both code paths: the usual one, and the sliced one for thousands of partitions."""
    if request.param:
        monkeypatch.setattr(fetch, "MANY", 0)
        for module in (fetch, fetch_response):
            monkeypatch.setattr(module, "in_thread", at_once)
    return Client(stand, stand.create("t", 2))


async def at_once(function: Callable[[], Any]) -> Any:
    """Replaces the worker thread, because the mock clock would not wait for it."""
    return function()


async def after(seconds: float, action: Any, *arguments: Any) -> None:
    await trio.sleep(seconds)
    action(*arguments)


async def test_an_append_just_before_the_wait_begins_is_not_missed(
    stand: MemoryBroker, client: Client, autojump_clock: MockClock
) -> None:
    """Regression: a benchmark showed one record in several hundred arriving half a second late."""
    client.meanwhile = lambda: append(stand)
    await client.fetch()
    assert (client.at, len(client.row.records)) == (0, SIZE)
    assert not stand.partition("t").waiters


async def test_a_fetch_of_an_empty_log_waits_for_max_wait(client: Client, autojump_clock: MockClock) -> None:
    await client.fetch(max_wait_ms=700)
    assert (client.at, client.row.error_code, client.row.high_watermark) == (pytest.approx(0.7), 0, 0)
    assert not client.stand.partition("t").waiters


@pytest.mark.parametrize("fields", [{"max_wait_ms": 0}, {"max_wait_ms": -1}, {"min_bytes": 0}])
async def test_zero_max_wait_or_min_bytes_returns_immediately(
    client: Client, fields: dict[str, int], autojump_clock: MockClock
) -> None:
    await client.fetch(**fields)
    assert client.at == 0


async def test_an_append_completes_a_waiting_fetch_immediately(client: Client, autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        nursery.start_soon(client.fetch)
        nursery.start_soon(after, 2, append, client.stand)
    assert (client.at, len(client.row.records)) == (pytest.approx(2), SIZE)
    assert not client.stand.partition("t").waiters


async def test_bytes_are_counted_over_all_partitions(client: Client, autojump_clock: MockClock) -> None:
    append(client.stand)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: client.fetch(partitions=(0, 1), min_bytes=3 * SIZE))
        nursery.start_soon(after, 1, append, client.stand, 0)
        nursery.start_soon(after, 3, append, client.stand, 1)
    assert client.at == pytest.approx(3)
    assert [len(row.records) for row in client.response.responses[0].partitions] == [2 * SIZE, SIZE]


async def test_a_segment_roll_completes_a_waiting_fetch(client: Client, autojump_clock: MockClock) -> None:
    append(client.stand)

    def roll() -> None:
        client.stand.partition("t").log.roll(0)
        append(client.stand)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: client.fetch(min_bytes=2 * SIZE))
        nursery.start_soon(after, 1, roll)
    assert (client.at, len(client.row.records)) == (pytest.approx(1), SIZE)


async def test_max_wait_returns_the_available_records(client: Client, autojump_clock: MockClock) -> None:
    append(client.stand)
    await client.fetch(min_bytes=1 << 16, max_wait_ms=500)
    assert (client.at, len(client.row.records)) == (pytest.approx(0.5), SIZE)


async def test_min_bytes_is_capped_at_max_bytes(client: Client, autojump_clock: MockClock) -> None:
    append(client.stand)
    await client.fetch(min_bytes=1 << 20, max_bytes=SIZE)
    assert client.at == 0


async def test_min_bytes_above_the_partition_limit_waits_for_max_wait(
    client: Client, autojump_clock: MockClock
) -> None:
    append(client.stand)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: client.fetch(min_bytes=3 * SIZE, partition_max=SIZE, max_wait_ms=2000))
        for second in (0.5, 1, 1.5):
            nursery.start_soon(after, second, append, client.stand)
    assert (client.at, len(client.row.records)) == (pytest.approx(2), SIZE)


async def test_an_unknown_partition_does_not_end_the_wait_for_a_known_one(
    client: Client, autojump_clock: MockClock
) -> None:
    await client.fetch(partitions=(0, 9), max_wait_ms=700)
    assert client.at == pytest.approx(0.7)
    await client.fetch(partitions=(9,), max_wait_ms=700)
    assert client.at == 0


async def test_a_partition_error_returns_immediately(client: Client, autojump_clock: MockClock) -> None:
    await client.fetch(5, partitions=(0, 1))
    assert (client.at, client.row.error_code) == (0, ErrorCode.OFFSET_OUT_OF_RANGE)


async def test_a_leader_change_does_not_end_the_wait_from_version_11(client: Client, autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        nursery.start_soon(client.fetch)
        nursery.start_soon(after, 1, client.stand.elect, "t", 2, 1)
    assert client.at == pytest.approx(10), "from v11 on a follower serves consumers too: nothing is wrong yet"
    client.version = 10
    await client.fetch()
    assert (client.at, client.row.error_code) == (0, ErrorCode.NOT_LEADER_OR_FOLLOWER)


async def test_a_leader_change_ends_the_wait_before_version_11(client: Client, autojump_clock: MockClock) -> None:
    client.version = 10
    async with trio.open_nursery() as nursery:
        nursery.start_soon(client.fetch)
        nursery.start_soon(after, 1, client.stand.elect, "t", 2, 1)
    assert (client.at, client.row.error_code) == (pytest.approx(1), ErrorCode.NOT_LEADER_OR_FOLLOWER)


async def test_a_new_epoch_alone_does_not_end_the_wait(client: Client, autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        nursery.start_soon(client.fetch)
        nursery.start_soon(after, 1, client.stand.elect, "t", NODE_ID, 1)
        nursery.start_soon(after, 3, append, client.stand)
    assert (client.at, len(client.row.records)) == (pytest.approx(3), SIZE)


async def test_a_deleted_topic_ends_the_wait(client: Client, autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        nursery.start_soon(client.fetch)
        nursery.start_soon(after, 1, client.stand.delete, "t")
    assert (client.at, client.row.error_code) == (pytest.approx(1), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)


async def test_a_failed_directory_ends_the_wait(client: Client, autojump_clock: MockClock) -> None:
    directory = client.stand.logs.directories[0]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(client.fetch)
        nursery.start_soon(after, 1, client.stand.logs.fail, directory, OSError(5, "gone"))
    assert (client.at, client.row.error_code) == (pytest.approx(1), ErrorCode.KAFKA_STORAGE_ERROR)
    client.version = 5
    await client.fetch()
    assert client.row.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER, "old clients do not know the error"


async def test_a_cancelled_fetch_removes_its_waiter(client: Client, autojump_clock: MockClock) -> None:
    with trio.move_on_after(1):
        await client.fetch()
    assert not client.stand.partition("t").waiters


@pytest.mark.slow
async def test_one_append_completes_many_waiting_fetches(client: Client, autojump_clock: MockClock) -> None:
    clients = [Client(client.stand, client.topic_id) for _ in range(500)]
    async with trio.open_nursery() as nursery:
        for one in clients:
            nursery.start_soon(one.fetch)
        await trio.testing.wait_all_tasks_blocked()
        assert client.stand.replicas.waiting_partitions == 500
        append(client.stand)
        assert client.stand.replicas.waiting_partitions == 500
    assert client.stand.replicas.waiting_partitions == 0
    assert {one.at for one in clients} == {0}
    assert all(len(one.row.records) == SIZE for one in clients)


async def test_a_fetch_over_the_limit_of_waiting_partitions_returns_immediately(
    client: Client, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(fetch, "MAX_WAITING_PARTITIONS", 3)
    late = Client(client.stand, client.topic_id)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: client.fetch(partitions=(0, 8)))
        await trio.testing.wait_all_tasks_blocked()
        await late.fetch(partitions=(0, 9))
        assert late.at == 0
        await late.fetch(partitions=(1,), max_wait_ms=1000)
        assert late.at == pytest.approx(1)
        nursery.cancel_scope.cancel()
    assert client.stand.replicas.waiting_partitions == 0


async def test_the_later_of_two_concurrent_session_fetches_wins(client: Client, autojump_clock: MockClock) -> None:
    """The earlier fetch gets INVALID_FETCH_SESSION_EPOCH, as in Kafka's IncrementalFetchContext."""
    await client.fetch(session_epoch=0, max_wait_ms=0)
    session = client.response.session_id
    late = Client(client.stand, client.topic_id)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: client.fetch(partitions=(), session_id=session, session_epoch=1))
        await trio.testing.wait_all_tasks_blocked()
        nursery.start_soon(lambda: late.fetch(partitions=(), session_id=session, session_epoch=2))
        await trio.testing.wait_all_tasks_blocked()
        append(client.stand)
    assert client.response.error_code == ErrorCode.INVALID_FETCH_SESSION_EPOCH
    assert client.response.session_id == session
    assert len(late.row.records) == SIZE


async def test_a_fenced_fetch_returns_the_current_leader(client: Client, autojump_clock: MockClock) -> None:
    """KIP-951: from v16, the response includes the leader's address."""
    client.stand.elect("t", NODE_ID, 3)
    topic = FetchTopic(
        topic_id=client.topic_id,
        partitions=[FetchPartition(partition=0, current_leader_epoch=0, partition_max_bytes=100)],
    )
    response = await client.ask(FetchRequest(max_wait_ms=100, min_bytes=1, topics=[topic]))
    assert client.at == 0
    row = response.responses[0].partitions[0]
    assert row.error_code == ErrorCode.FENCED_LEADER_EPOCH
    assert (row.current_leader.leader_id, row.current_leader.leader_epoch) == (NODE_ID, 3)
    assert [(node.node_id, node.host) for node in response.node_endpoints] == [(NODE_ID, f"broker-{NODE_ID}")]


async def test_a_fetch_from_the_wrong_broker_returns_the_leader_and_its_endpoint(
    client: Client, autojump_clock: MockClock
) -> None:
    elsewhere = partition_image(2, 7)._replace(replicas=(2,), isr=(2,))
    topic_id = Uuid.random()
    client.stand.image.topics = type(client.stand.image.topics)(
        {topic_id: TopicImage("far", topic_id, {0: elsewhere})}, {"far": TopicImage("far", topic_id, {0: elsewhere})}
    )
    for _ in client.stand.replicas.apply(LocalChanges({}, {}, set(), set()), client.stand.image):
        pass
    client.topic_id = topic_id
    await client.fetch()
    assert (client.at, client.row.error_code) == (0, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    assert (client.row.current_leader.leader_id, client.row.current_leader.leader_epoch) == (2, 7)
    assert [(node.node_id, node.rack) for node in client.response.node_endpoints] == [(2, None)]
    client.stand.register(2, rack="east")
    await client.fetch()
    assert [(node.node_id, node.rack) for node in client.response.node_endpoints] == [(2, "east")]
    client.stand.lacks_listener.add(2)
    await client.fetch()
    assert client.row.current_leader.leader_id == 2
    assert client.response.node_endpoints == [], "it has no listener of this name; the other partitions are served"


@pytest.mark.parametrize("is_enough", [True, False])
async def test_a_woken_fetch_responds_early_or_in_its_coroutine(
    stand: MemoryBroker, autojump_clock: MockClock, is_enough: bool
) -> None:
    rows = [FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=1 << 20)]
    topics = [FetchTopic(topic_id=stand.create("t", 1), partitions=rows)]
    request = FetchRequest(max_wait_ms=100, min_bytes=2 * SIZE, session_epoch=-1, max_bytes=1 << 20, topics=topics)
    ctx, wakes = context(ApiKey.FETCH, VERSION), []
    ctx.received_at = trio.current_time()
    waiting = fetch.handle_frame(stand, ctx, memoryview(request.encode(VERSION)), 0)
    ctx.early.on_wake(lambda: wakes.append(True))
    append(stand)
    assert not wakes
    if is_enough:
        append(stand)
    else:
        stand.partition("t").wake_all()
    assert wakes
    early, late = ctx.early.try_respond(), await waiting
    assert (early is None, late is None) == (not is_enough, is_enough)
    response, _ = FetchResponse.decode(b"".join(map(read_part, (early or late).parts)), VERSION)
    assert len(response.responses[0].partitions[0].records) == (1 + is_enough) * SIZE
    assert (ctx.early, stand.replicas.waiting_partitions, stand.partition("t").stats.fetches) == (None, 0, 1)


@pytest.mark.parametrize("max_wait_ms", [0, 5])
@pytest.mark.parametrize("has_records", ["before the fetch", "during the wait"])
async def test_expired_fetch_with_too_few_bytes_responds_before_empty_fetches(
    stand: MemoryBroker, mock_clock: MockClock, max_wait_ms: int, has_records: str
) -> None:
    topic_id = stand.create("t", 2)
    order: list[int] = []

    async def consume(partition: int) -> None:
        client = Client(stand, topic_id)
        if partition and has_records == "during the wait":
            client.meanwhile = lambda: append(stand, 1)
        await client.fetch(partitions=(partition,), max_wait_ms=max_wait_ms, min_bytes=10 * SIZE)
        assert client.at >= max_wait_ms / 1000
        order.append(partition)

    if has_records == "before the fetch":
        append(stand, 1)
    async with trio.open_nursery() as nursery:
        for _ in range(30):
            nursery.start_soon(consume, 0)
        await trio.lowlevel.checkpoint()
        nursery.start_soon(consume, 1)
        for _ in range(3):
            await trio.lowlevel.checkpoint()
        mock_clock.jump(max_wait_ms / 1000)
    assert order.index(1) < 10
