"""A fetch skips its idle partitions, with or without a session. That saves work, and changes no response."""

from collections.abc import Callable
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.handlers import fetch_response
from pykbroker.broker.handlers.broker import fetch as handler
from pykbroker.broker.replica.fetch import fetch_read
from pykbroker.broker.replica.fetch.idle import cache
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import fetch as generated
from pykbroker.record.control import end_transaction_batch
from tests.broker.handlers.broker.test_fetch_waiting import SIZE, Client, append, at_once
from tests.support.memory_replicas import NODE_ID, MemoryBroker
from tests.support.requests.asker import TIMESTAMP, MemoryAsker, Topic, batch, fetch, produce, rows_of, wants
from tests.support.work_meter import WorkMeter


def lines_of_an_idle_fetch(asker: MemoryAsker, topics: int, partitions: int, has_session: bool) -> int:
    """Counts the cheapest of the third to fifth fetch, because a garbage collection may run finalizers in one.

    Without a session, each fetch has another order, as librdkafka's has.
    """
    entries = [(asker.create(partitions), [wants(number, 0) for number in range(partitions)]) for _ in range(topics)]
    session_id = fetch(asker, *entries, version=16, session_epoch=0 if has_session else -1).session_id
    meter, counts = WorkMeter(), []
    for epoch in range(1, 5):
        entries = [*entries[1:], entries[0]]
        request = {"session_id": session_id, "session_epoch": epoch} if has_session else {}
        meter.lines = 0
        with meter.counting(calls_only_in=generated.__file__):  # only the test uses the generated codec
            response = fetch(asker, *(() if has_session else entries), version=16, **request)
        assert len(rows_of(response)) == (0 if has_session else topics * partitions)
        counts.append(meter.lines)
    return min(counts[1:])


@pytest.fixture
def unverified(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(handler, "VERIFY", False)


@pytest.mark.usefixtures("unverified")
@pytest.mark.parametrize(("has_session", "topics", "max_lines"), [(True, 1, 0.1), (False, 1, 25), (False, 5, 20)])
def test_an_idle_partition_takes_little_work(
    stand: MemoryBroker, has_session: bool, topics: int, max_lines: int
) -> None:
    asker = MemoryAsker(stand)
    few, many = (lines_of_an_idle_fetch(asker, topics, total // topics, has_session) for total in (10, 100))
    assert (many - few) / 90 < max_lines


@pytest.mark.parametrize("seed", range(5))
def test_shared_results_equal_fresh_ones(stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch, seed: int) -> None:
    random, asker = Random(seed), MemoryAsker(stand)
    topics = [asker.create(name="t")]
    epoch = 0

    def append(records: Any, *origin: str) -> None:
        if stand.partition("t").is_leader:
            stand.partition("t").append(bytearray(records), 1, TIMESTAMP, *origin)

    def elect(leader: int) -> None:
        nonlocal epoch
        epoch += 1
        stand.elect("t", leader, epoch)

    def recreate() -> None:
        nonlocal epoch
        asker.delete(topics[-1])
        topics.append(asker.create(name="t"))
        epoch = 0

    def end_transaction() -> None:
        ids = {"producer_id": producers[-1], "producer_epoch": 0, "coordinator_epoch": 0}
        append(end_transaction_batch(commit=random.random() < 0.5, timestamp=TIMESTAMP, **ids), "coordinator")

    def begin_transaction() -> None:
        end_transaction()
        producers.append(len(producers))
        append(batch(producer_id=producers[-1], producer_epoch=0, base_sequence=0, is_transactional=True))

    producers = [0]
    changes: list[Callable[[], object]] = [
        lambda: append(batch()),
        lambda: stand.partition("t").log.increment_log_start_offset(stand.partition("t").log.last_stable_offset),
        lambda: elect(random.choice((NODE_ID, NODE_ID, 2))),
        recreate,
        begin_transaction,
        end_transaction,
    ]

    def ask(topic: Topic, entry: Any, fields: dict[str, int]) -> Any:
        return fetch(asker, (topic, [entry]), max_wait_ms=0, **fields)

    requests: list[tuple[Topic, Any, dict[str, int]]] = []
    for _ in range(25):
        epochs = {
            "current_leader_epoch": random.choice((-1, epoch)),
            "last_fetched_epoch": random.choice((-1, -1, epoch)),
        }
        entry = wants(0, stand.partition("t").log.last_stable_offset, **epochs)
        for level in random.sample((0, 1), random.choice((1, 2))):
            versions = (10, 12, 16) if entry.last_fetched_epoch < 0 else (12, 16)
            request = topics[-1], entry, {"version": random.choice(versions), "isolation_level": level}
            requests = [*requests[-3:], request]
            ask(*request)
        random.choice(changes)()
        shared = [ask(*request) for request in requests]
        with monkeypatch.context() as patch:
            patch.setattr(handler, "split_fetch_request", lambda *_: None)
            assert shared == [ask(*request) for request in requests]


@pytest.mark.slow
@pytest.mark.parametrize("version", [4, 5, 9, 11, 12, 13, 17])
def test_any_order_and_repetition_of_partitions_gets_the_uncached_response(
    stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch, version: int
) -> None:
    random, asker = Random(version), MemoryAsker(stand)
    topics = [asker.create(3, name) for name in "abc"]

    def entry(topic: Topic, index: int) -> Any:
        end = stand.partition(topic.name, index).log.high_watermark if index < 3 else 0
        tags = {"replica_directory_id": topic.id} if version >= 17 and random.random() < 0.05 else {}
        return wants(index, end + random.choice((0,) * 10 + (-1, 1)), **tags)

    hits = 0
    for _ in range(150):
        if random.random() < 0.2:
            produce(asker, random.choice(topics), [(random.randrange(3), batch())])
        request = [
            (topic, [entry(topic, index) for index in random.choice(([0], [1, 2], [0, 1, 2], [2], [1, 1], [], [3, 0]))])
            for topic in random.choices(topics, k=random.randrange(4))
        ]
        cached = fetch(asker, *request, version=version, max_wait_ms=0)
        hits += bool(stand.replicas.caught_up and stand.replicas.caught_up.topic_entries[version, 0])
        with monkeypatch.context() as patch:
            patch.setattr(handler, "split_fetch_request", lambda *_: None)
            assert cached == fetch(asker, *request, version=version, max_wait_ms=0)
    assert hits > 20


@pytest.mark.parametrize("seed", range(3))
def test_a_session_gets_the_same_responses_as_one_that_skips_nothing(
    stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    random, asker = Random(seed), MemoryAsker(stand)
    topic = asker.create(4, "t")
    ids = [fetch(asker, (topic, [wants(index, 0) for index in range(4)]), session_epoch=0).session_id for _ in "ab"]
    for epoch in range(1, 80):
        log = stand.partition("t", index := random.randrange(4)).log
        fields: dict[str, Any] = {"session_epoch": epoch, "max_wait_ms": 0, "max_bytes": 1, "forget": []}
        fields["isolation_level"] = random.random() < 0.1
        moved = []
        match random.randrange(8):
            case 0 | 1:
                produce(asker, topic, [(index, batch())])
            case 2:
                log.increment_log_start_offset(log.high_watermark)
            case 3 if index:
                fields["forget"] = [(topic, [index])]
            case _:
                moved = [(topic, [wants(index, log.high_watermark)])]
        skipping = fetch(asker, *moved, session_id=ids[0], **fields)
        with monkeypatch.context() as patch:
            patch.setattr(fetch_read, "_is_caught_up", lambda *_: False)
            assert skipping.responses == fetch(asker, *moved, session_id=ids[1], **fields).responses


@pytest.mark.parametrize("has_session", [False, True])
@pytest.mark.parametrize("many", [1, 2000])
async def test_an_idle_partition_ends_a_wait_only_with_enough_bytes(
    stand: MemoryBroker, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch, has_session: bool, many: int
) -> None:
    monkeypatch.setattr(handler, "MANY", many)
    monkeypatch.setattr(fetch_response, "in_thread", at_once)
    client = Client(stand, stand.create("t", 3))
    await client.fetch(partitions=(0, 1), max_wait_ms=0, session_epoch=0 if has_session else -1)
    session = {"session_id": client.response.session_id, "session_epoch": 1} if has_session else {}
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lambda: client.fetch(partitions=(0, 1), min_bytes=2 * SIZE, **session))
        await trio.testing.wait_all_tasks_blocked()
        assert len(stand.partition("t").log.idle_readers) == 1
        for index in (2, 0, 1):
            await trio.sleep(1)  # advances the mock clock, so that client.at shows which append ended the wait
            append(stand, index)
    assert client.at == pytest.approx(3)
    assert [size for *_, size in rows_of(client.response)] == [SIZE, SIZE]
    assert not any(partition.waiters for partition in stand.replicas)


@pytest.mark.parametrize("has_session", [False, True])
def test_idle_partitions_count_in_the_metrics(stand: MemoryBroker, has_session: bool) -> None:
    asker = MemoryAsker(stand)
    topic = asker.create(3, "t")
    _, readers = stand.replicas.stats.watch_clients()
    produce(asker, topic, [(0, batch())])
    entries = topic, [wants(index, 0) for index in range(3)]
    session_id = fetch(asker, entries, session_epoch=0 if has_session else -1).session_id
    for epoch in (1, 2):
        fetch(asker, entries, session_id=session_id, session_epoch=epoch if has_session else -1)
    assert [stand.partition("t").stats.fetches, *(flow.requests for flow in readers.values())] == [9, 9]


def test_a_session_leaves_no_idle_entries_behind(stand: MemoryBroker) -> None:
    asker = MemoryAsker(stand)
    topic = asker.create(2, "t")
    session_id = fetch(asker, (topic, [wants(0, 0), wants(1, 0)]), session_epoch=0).session_id
    counts = []
    for epoch, forget in ((1, []), (2, [(topic, [0])]), (-1, [])):
        fetch(asker, session_id=session_id, session_epoch=epoch, forget=forget)
        counts.append([len(partition.log.idle_readers) for partition in stand.replicas])
    assert counts == [[1, 1], [0, 1], [0, 0]]


def test_a_consumer_without_epochs_learns_of_another_leader(stand: MemoryBroker) -> None:
    asker = MemoryAsker(stand)
    topic = asker.create()
    fetch(asker, (topic, [wants(0, 0)]), version=10)
    stand.elect(topic.name, 2, 1)
    response = fetch(asker, (topic, [wants(0, 0)]), version=10)
    assert rows_of(response) == [(0, ErrorCode.NOT_LEADER_OR_FOLLOWER, -1, -1, 0)]


def test_the_id_of_a_deleted_topic_is_unknown(stand: MemoryBroker) -> None:
    asker = MemoryAsker(stand)
    topic = asker.create()
    fetch(asker, (topic, [wants(0, 0)]), version=16)
    asker.delete(topic)
    assert rows_of(fetch(asker, (topic, [wants(0, 0)]), version=16)) == [(0, ErrorCode.UNKNOWN_TOPIC_ID, -1, -1, 0)]


@pytest.mark.parametrize("has_session", [False, True])
def test_each_fetch_is_authorized_once_for_each_topic(
    stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch, has_session: bool
) -> None:
    asker = MemoryAsker(stand)
    topics = [(asker.create(2, name), [wants(0, 0), wants(1, 0)]) for name in ("a", "b")]
    allowed, checked = {"a", "b"}, []

    def authorize(*arguments: Any, **_: Any) -> bool:
        checked.append(arguments[-1])
        return arguments[-1] in allowed

    monkeypatch.setattr(stand, "authorizer", SimpleNamespace(access_log=None, authorize=authorize))
    session_id = fetch(asker, *topics, version=16, session_epoch=0 if has_session else -1).session_id

    def errors(epoch: int) -> list[int]:
        session = {"session_id": session_id, "session_epoch": epoch} if has_session else {}
        response = fetch(asker, *(() if has_session else topics), version=16, **session)
        return [code for _, code, *_ in rows_of(response) if code]

    assert errors(1) == []
    allowed.remove("b")
    assert errors(2) == [ErrorCode.TOPIC_AUTHORIZATION_FAILED] * 2
    assert checked == ["a", "b"] * 3


def test_a_fetch_session_has_entries_of_its_own(stand: MemoryBroker) -> None:
    asker = MemoryAsker(stand)
    topic = asker.create()
    fetch(asker, (topic, [wants(0, 0)]))
    session_id = fetch(asker, (topic, [wants(0, 0)]), session_epoch=0).session_id
    fetch(asker, (topic, [wants(0, 5)]), session_id=session_id, session_epoch=1)
    assert rows_of(fetch(asker, (topic, [wants(0, 0)]))) == [(0, 0, 0, 0, 0)]


def test_the_shared_entries_are_limited(stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cache, "MAX_CACHED", 6)
    asker = MemoryAsker(stand)
    topic = asker.create(name="t")
    sizes = []
    for max_bytes in range(10):
        assert rows_of(fetch(asker, (topic, [wants(0, 0, max_bytes)]))) == [(0, 0, 0, 0, 0)]
        sizes.append(len(stand.partition("t").log.idle_readers))
    assert set(sizes) == {1, 2, 3}
    produce(asker, topic, [(0, batch())])
    assert (stand.replicas.caught_up.size, stand.partition("t").log.idle_readers) == (1, {})
