"""Eviction and limits of fetch sessions. The handler's test_fetch_sessions.py covers what clients see."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pykbroker.broker.replica.fetch import fetch_session
from pykbroker.broker.replica.fetch.fetch_session import MIN_EVICTION_SECONDS, FetchSessionCache
from pykbroker.broker.replica.fetch.fetched_partition import FetchEntry, PartitionKey
from pykbroker.clock import ManualClock
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import NO_SESSION


def rows(count: int) -> dict[PartitionKey, FetchEntry]:
    return {("t", index): FetchEntry("t", index, -1, 0, -1, 100) for index in range(count)}


class Cache:
    def __init__(self, slots: int) -> None:
        self.clock = ManualClock()
        self.sessions = FetchSessionCache(slots, self.clock, seed=1)

    def create(self, size: int = 1, *, follower: bool = False) -> int:
        return self.sessions.create(rows(size), False, follower)

    def use(self, session_id: int, epoch: int, asked: dict[PartitionKey, FetchEntry] | None = None) -> None:
        self.sessions.resume(session_id, epoch, False, asked or {}, [])

    def has(self, session_id: int) -> bool:
        return session_id in self.sessions._sessions


def test_recent_sessions_are_not_evicted() -> None:
    cache = Cache(2)
    first, second = cache.create(1), cache.create(1)
    assert cache.create(9) == NO_SESSION
    assert cache.has(first)
    assert cache.has(second)


def test_a_stale_session_is_evicted_first() -> None:
    cache = Cache(2)
    first, second = cache.create(5), cache.create(1)
    cache.clock.advance(MIN_EVICTION_SECONDS)
    cache.use(second, 1)
    assert cache.create(1) == NO_SESSION, "not longer than that"
    cache.clock.advance(1)
    third = cache.create(1)
    assert third != NO_SESSION
    assert [cache.has(one) for one in (first, second, third)] == [False, True, True]


def test_an_old_session_is_evicted_for_a_larger_one() -> None:
    cache = Cache(2)
    small, large = cache.create(2), cache.create(4)
    cache.clock.advance(MIN_EVICTION_SECONDS + 1)
    cache.use(small, 1)
    cache.use(large, 1)
    assert cache.create(2) == NO_SESSION, "as large is not larger"
    assert cache.create(3) != NO_SESSION
    assert [cache.has(small), cache.has(large)] == [False, True]
    assert cache.create(4) == NO_SESSION, "the other one is young"


def test_follower_sessions_evict_consumer_sessions() -> None:
    cache = Cache(2)
    small, large = cache.create(1), cache.create(9)
    follower = cache.create(1, follower=True)
    assert [cache.has(one) for one in (small, large, follower)] == [False, True, True]
    cache.create(1, follower=True)
    assert not cache.has(large)
    assert cache.create(9, follower=True) == NO_SESSION, "followers among themselves: only the old"
    cache.clock.advance(MIN_EVICTION_SECONDS + 1)
    cache.use(follower, 1)
    assert cache.create(9) != NO_SESSION, "the other follower was idle"


def test_a_cache_without_slots_creates_no_sessions() -> None:
    assert Cache(0).create() == NO_SESSION


def test_epochs_wrap_to_one() -> None:
    cache = Cache(1)
    session_id = cache.create()
    session = cache.sessions._sessions[session_id]
    session.epoch = 0x7FFFFFFF
    cache.use(session_id, 0x7FFFFFFF)
    assert session.epoch == 1


def test_eviction_uses_the_current_size_of_a_session() -> None:
    """A session that has grown since it was opened is harder to evict."""
    cache = Cache(1)
    session_id = cache.create(1)
    cache.clock.advance(MIN_EVICTION_SECONDS + 1)
    cache.use(session_id, 1, rows(5))
    assert cache.create(5) == NO_SESSION
    assert cache.create(6) != NO_SESSION


@pytest.mark.slow
@given(st.lists(st.tuples(st.sampled_from("cfur"), st.integers(0, 9), st.integers(0, 90)), max_size=60))
def test_eviction_keys_stay_consistent_with_the_sessions(steps: list[tuple[str, int, int]]) -> None:
    cache = Cache(4)
    for what, number, seconds in steps:
        cache.clock.advance(seconds)
        known = list(cache.sessions._sessions)
        if what in "cf":
            cache.create(number, follower=what == "f")
        elif known:
            chosen = known[number % len(known)]
            if what == "u":
                cache.use(chosen, cache.sessions._sessions[chosen].epoch, rows(number))
            else:
                cache.sessions.remove(chosen)
        sessions = cache.sessions._sessions
        assert len(sessions) <= 4
        assert cache.sessions.partitions == sum(key[1] for key in (one.eviction_key for one in sessions.values()))
        assert [one.last_used for one in sessions.values()] == sorted(one.last_used for one in sessions.values())
        for keys in (cache.sessions._evictable_by_all, cache.sessions._evictable_by_privileged):
            assert keys == sorted(keys)
            assert all(sessions[key[2]].eviction_key == key for key in keys)
        unprivileged = {one.id for one in sessions.values() if not one.is_privileged}
        assert unprivileged <= {key[2] for key in cache.sessions._evictable_by_privileged}


def test_partitions_are_bounded_over_all_sessions(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fetch_session, "MAX_PARTITIONS", 10)
    cache = Cache(5)
    first = cache.create(4)
    assert cache.create(7) == NO_SESSION
    second = cache.create(6)
    assert cache.sessions.partitions == 10
    with pytest.raises(KafkaError) as caught:
        cache.use(first, 1, rows(5))
    assert caught.value.code == ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    assert [cache.has(one) for one in (first, second)] == [False, True]
    assert cache.sessions.partitions == 6


@pytest.mark.parametrize("grows", [False, True], ids=["new session", "growing session"])
def test_abandoned_sessions_give_up_their_partitions(monkeypatch: pytest.MonkeyPatch, grows: bool) -> None:
    monkeypatch.setattr(fetch_session, "MAX_PARTITIONS", 10)
    cache = Cache(9)
    live, *abandoned = (cache.create(size) for size in (1, 3, 3, 3))
    cache.clock.advance(MIN_EVICTION_SECONDS + 1)
    cache.use(live, 1)
    if grows:
        cache.use(live, 2, rows(6))
    else:
        assert cache.create(5) != NO_SESSION
    assert [cache.has(session_id) for session_id in (live, *abandoned)] == [True, False, False, True]
    assert cache.sessions.partitions == 9


def test_session_errors_are_checked_in_kafkas_order() -> None:
    cache = Cache(1)
    session_id = cache.create()
    for arguments, code in (
        ((session_id ^ 1, 9, True), ErrorCode.FETCH_SESSION_ID_NOT_FOUND),
        ((session_id, 9, True), ErrorCode.INVALID_FETCH_SESSION_EPOCH),
        ((session_id, 1, True), ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR),
    ):
        with pytest.raises(KafkaError) as caught:
            cache.sessions.resume(*arguments, {}, [])
        assert caught.value.code == code
