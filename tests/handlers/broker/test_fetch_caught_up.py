"""Fetches without a session share the results of unchanged partitions. That saves work, and changes no response."""

from collections.abc import Callable
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import fetch as generated
from pykbroker.record.control import end_transaction_batch
from pykbroker.replica import fetch_read
from tests.support.memory_replicas import NODE_ID, MemoryBroker
from tests.support.requests.asker import TIMESTAMP, MemoryAsker, Topic, batch, fetch, produce, rows_of, wants
from tests.support.work_meter import WorkMeter


def lines_of_an_idle_fetch(asker: MemoryAsker, partitions: int, epoch: int) -> int:
    """Counts the second fetch, which has another order, as librdkafka's has."""
    topic = asker.create(partitions)
    entries = [wants(number, 0, current_leader_epoch=epoch) for number in range(partitions)]
    fetch(asker, (topic, entries), version=16)
    meter = WorkMeter()
    with meter.counting(calls_only_in=generated.__file__):  # only the test uses the generated codec
        response = fetch(asker, (topic, entries[::-1]), version=16)
    assert rows_of(response) == [(number, 0, 0, 0, 0) for number in reversed(range(partitions))]
    return meter.lines


@pytest.mark.parametrize("epoch", [0, -1])
def test_an_unchanged_partition_takes_little_work(stand: MemoryBroker, epoch: int) -> None:
    asker = MemoryAsker(stand)
    few, many = (lines_of_an_idle_fetch(asker, partitions, epoch) for partitions in (10, 100))
    assert many <= 10 * few
    assert (many - few) / 90 < 150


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
            patch.setattr(stand.replicas, "caught_up", {})
            patch.setattr(fetch_read, "_is_idle_still", lambda *_: False)
            assert shared == [ask(*request) for request in requests]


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
    assert not stand.replicas.caught_up
    assert rows_of(fetch(asker, (topic, [wants(0, 0)]), version=16)) == [(0, ErrorCode.UNKNOWN_TOPIC_ID, -1, -1, 0)]


def test_each_fetch_is_authorized_once_for_each_topic(stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch) -> None:
    asker = MemoryAsker(stand)
    topics = [(asker.create(2, name), [wants(0, 0), wants(1, 0)]) for name in ("a", "b")]
    allowed, checked = {"a", "b"}, []

    def authorize(*arguments: Any, **_: Any) -> bool:
        checked.append(arguments[-1])
        return arguments[-1] in allowed

    monkeypatch.setattr(stand, "authorizer", SimpleNamespace(access_log=None, authorize=authorize))
    assert [code for _, code, *_ in rows_of(fetch(asker, *topics, version=16))] == [0] * 4
    allowed.remove("b")
    denied = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    assert [code for _, code, *_ in rows_of(fetch(asker, *topics, version=16))] == [0, 0, denied, denied]
    assert checked == ["a", "b"] * 2


def test_a_fetch_session_has_entries_of_its_own(stand: MemoryBroker) -> None:
    asker = MemoryAsker(stand)
    topic = asker.create()
    fetch(asker, (topic, [wants(0, 0)]))
    session_id = fetch(asker, (topic, [wants(0, 0)]), session_epoch=0).session_id
    fetch(asker, (topic, [wants(0, 5)]), session_id=session_id, session_epoch=1)
    assert rows_of(fetch(asker, (topic, [wants(0, 0)]))) == [(0, 0, 0, 0, 0)]


def test_the_shared_entries_are_limited(stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fetch_read, "MAX_CAUGHT_UP", 3)
    asker = MemoryAsker(stand)
    topic = asker.create()
    for offset in range(2):
        fetch(asker, (topic, [wants(0, offset)]))
        (entry,) = stand.replicas.caught_up.values()
        produce(asker, topic, [(0, batch())])
        fetch(asker, (topic, [wants(0, offset)]))
        assert entry.idle is None, "a dropped entry must not be in a reference cycle"
    for max_bytes in range(10):
        fetch(asker, (topic, [wants(0, 2, max_bytes)]))
        assert 0 < len(stand.replicas.caught_up) <= 3
