"""Tests share sessions: their epochs, partitions, limits and removal."""

import pytest

from pykbroker.broker.share import share_session
from pykbroker.broker.share.share_session import (
    FINAL_EPOCH,
    PartitionKey,
    SessionEntry,
    SessionKey,
    ShareSessionCache,
    next_epoch,
)
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode

TOPIC = Uuid(b"0123456789abcdef")
ANN, BOB, EVE = SessionKey("group", "ann"), SessionKey("group", "bob"), SessionKey("other", "eve")


def rows_of(*partitions: int) -> dict[PartitionKey, SessionEntry]:
    return {(TOPIC, index): SessionEntry((TOPIC, index), "topic", must_include=False) for index in partitions}


def partitions_of(rows: dict[PartitionKey, SessionEntry]) -> list[int]:
    return [index for _, index in rows]


class RecordingCache(ShareSessionCache):
    """A session cache that records its member-leave and group-empty callbacks."""

    def __init__(self, max_sessions: int = 10) -> None:
        super().__init__(max_sessions)
        self.left: list[SessionKey] = []
        self.empty: list[str] = []
        self.on_member_leave = self.left.append
        self.on_group_empty = self.empty.append


@pytest.mark.parametrize(("epoch", "following"), [(0, 1), (1, 2), (2**31 - 2, 2**31 - 1), (2**31 - 1, 1), (-1, -1)])
def test_session_epoch_increments_and_wraps_to_1(epoch: int, following: int) -> None:
    assert next_epoch(epoch) == following


def test_partition_is_in_the_response_only_if_it_is_new_or_has_records() -> None:
    row = SessionEntry((TOPIC, 0), "topic", must_include=True)
    assert row.tell(has_records=False, is_error=False)
    assert not row.tell(has_records=False, is_error=False)
    assert row.tell(has_records=True, is_error=False)
    assert not row.tell(has_records=False, is_error=False)


def test_partition_is_in_the_response_once_more_after_an_error() -> None:
    row = SessionEntry((TOPIC, 0), "topic", must_include=False)
    assert row.tell(has_records=False, is_error=True)
    assert row.tell(has_records=False, is_error=False)
    assert not row.tell(has_records=False, is_error=False)


class TestRequire:
    def test_each_request_carries_the_next_epoch(self) -> None:
        cache = RecordingCache()
        session = cache.create(ANN, rows_of(0), "connection")
        assert cache.require(ANN, 1) is session
        cache.advance(session)
        assert cache.require(ANN, 2) is session
        assert cache.require(ANN, FINAL_EPOCH) is session

    @pytest.mark.parametrize("epoch", [0, 2, 2**31 - 1])
    def test_wrong_epoch_is_rejected(self, epoch: int) -> None:
        cache = RecordingCache()
        cache.create(ANN, rows_of(0), "connection")
        with pytest.raises(KafkaError) as caught:
            cache.require(ANN, epoch)
        assert caught.value.code == ErrorCode.INVALID_SHARE_SESSION_EPOCH

    def test_unknown_session_is_rejected(self) -> None:
        cache = RecordingCache()
        cache.create(ANN, rows_of(0), "connection")
        with pytest.raises(KafkaError) as caught:
            cache.require(BOB, FINAL_EPOCH)
        assert caught.value.code == ErrorCode.SHARE_SESSION_NOT_FOUND


class TestRows:
    def test_partitions_are_added_and_forgotten(self) -> None:
        cache = RecordingCache()
        session = cache.create(ANN, rows_of(0, 1), "connection")
        known = session.rows[TOPIC, 1]
        cache.update(session, rows_of(1, 2), [(TOPIC, 0), (TOPIC, 9)])
        assert partitions_of(session.rows) == [1, 2]
        assert session.rows[TOPIC, 1] is known
        assert cache.partition_count == 2

    def test_partition_that_returned_records_moves_to_the_end(self) -> None:
        session = RecordingCache().create(ANN, rows_of(0, 1, 2), "connection")
        session.move_to_end((TOPIC, 0))
        assert partitions_of(session.rows) == [1, 2, 0]

    def test_total_partition_count_of_all_sessions_is_limited(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(share_session, "MAX_PARTITIONS", 4)
        cache = RecordingCache()
        session = cache.create(ANN, rows_of(0, 1), "one")
        with pytest.raises(KafkaError) as caught:
            cache.create(BOB, rows_of(0, 1, 2), "two")
        assert caught.value.code == ErrorCode.SHARE_SESSION_LIMIT_REACHED
        cache.create(BOB, rows_of(0, 1), "two")
        with pytest.raises(KafkaError) as caught:
            cache.update(session, rows_of(5), [])
        assert caught.value.code == ErrorCode.SHARE_SESSION_LIMIT_REACHED
        assert partitions_of(session.rows) == [0, 1]
        cache.remove(BOB)
        cache.update(session, rows_of(5), [])
        assert cache.partition_count == 3


class TestLimit:
    def test_session_count_is_limited(self) -> None:
        cache = RecordingCache(max_sessions=1)
        cache.create(ANN, rows_of(0), "one")
        with pytest.raises(KafkaError) as caught:
            cache.create(BOB, rows_of(0), "two")
        assert caught.value.code == ErrorCode.SHARE_SESSION_LIMIT_REACHED
        assert (len(cache), cache.get(BOB)) == (1, None)

    def test_new_session_replaces_the_old_session_of_its_member(self) -> None:
        cache = RecordingCache(max_sessions=1)
        cache.advance(cache.create(ANN, rows_of(0, 1), "one"))
        session = cache.create(ANN, rows_of(7), "two")
        assert (cache.get(ANN), session.epoch, len(cache), cache.partition_count) == (session, 1, 1, 1)


class TestConnections:
    def test_session_is_removed_when_its_connection_closes(self) -> None:
        cache = RecordingCache()
        cache.create(ANN, rows_of(0), "one")
        cache.create(BOB, rows_of(0), "two")
        cache.create(EVE, rows_of(0), "three")
        cache.disconnected("one")
        assert (cache.left, cache.empty, cache.get(ANN), len(cache)) == ([ANN], [], None, 2)
        cache.disconnected("two")
        assert (cache.left, cache.empty) == ([ANN, BOB], ["group"])
        cache.disconnected("two")
        cache.disconnected("never seen")
        assert (cache.left, cache.empty, len(cache), cache.partition_count) == ([ANN, BOB], ["group"], 1, 1)

    def test_session_on_a_new_connection_survives_closing_of_the_old_one(self) -> None:
        cache = RecordingCache()
        cache.create(ANN, rows_of(0), "old")
        session = cache.create(ANN, rows_of(0), "new")
        cache.disconnected("old")
        assert (cache.left, cache.empty, cache.get(ANN)) == ([], [], session)
        cache.disconnected("new")
        assert (cache.left, cache.empty, cache.get(ANN)) == ([ANN], ["group"], None)

    def test_disconnect_after_a_closed_session_reports_only_the_empty_group(self) -> None:
        cache = RecordingCache()
        cache.create(ANN, rows_of(0), "one")
        removed = cache.remove(ANN)
        assert removed is not None
        assert removed.key == ANN
        assert cache.remove(ANN) is None
        assert cache.empty == []
        cache.disconnected("one")
        assert (cache.left, cache.empty) == ([], ["group"])

    def test_disconnect_after_clear_reports_no_leaving_member(self) -> None:
        cache = RecordingCache()
        cache.create(ANN, rows_of(0, 1), "one")
        cache.clear()
        assert (len(cache), cache.partition_count) == (0, 0)
        cache.disconnected("one")
        assert (cache.left, cache.empty) == ([], ["group"])
