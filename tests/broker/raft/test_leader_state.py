"""The state of the metadata log's leader: the progress of observers, and fetches that wait for a commit."""

from pathlib import Path

import pytest

from pykbroker.broker.raft.quorum.leader_state import OBSERVER_SESSION_MS, Leader, LeaderState
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode
from tests.broker.raft.test_metadata_log import lead
from tests.support.metadata_logs import append, open_log

DIRECTORY = Uuid(b"directory-of-two")


def leading(folder: Path, epoch: int = 3) -> LeaderState:
    log = open_log(folder)
    lead(log, epoch)
    append(log, "a", "b")
    log.sync()
    return LeaderState(log, 1, "cluster", {"ADVERTISED": ("far", 9)})


def test_leader_address_is_the_advertised_one_or_the_local_one(tmp_path: Path) -> None:
    state = leading(tmp_path)
    assert state.leader("ADVERTISED", ("here", 1)) == Leader(1, 3, ("far", 9))
    assert state.leader("OTHER", ("here", 1)) == Leader(1, 3, ("here", 1))


def test_cluster_id_is_optional_but_must_match(tmp_path: Path) -> None:
    state = leading(tmp_path)
    assert [state.is_this_cluster(each) for each in (None, "cluster", "", "other")] == [True, True, False, False]


def test_only_the_current_epoch_is_accepted(tmp_path: Path) -> None:
    state = leading(tmp_path)
    assert [state.error_of_epoch(epoch) for epoch in (2, 3, 4)] == [
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.NONE,
        ErrorCode.UNKNOWN_LEADER_EPOCH,
    ]
    state.close()
    assert state.error_of_epoch(3) == ErrorCode.BROKER_NOT_AVAILABLE


def test_observer_at_the_log_end_is_caught_up_now(tmp_path: Path) -> None:
    state = leading(tmp_path)
    state.fetched(2, DIRECTORY, 3, 1000)
    (observer,) = state.observers(1000)
    assert (observer.id, observer.directory_id, observer.end_offset) == (2, DIRECTORY, 3)
    assert (observer.last_fetch_ms, observer.last_caught_up_ms) == (1000, 1000)


def test_observer_at_the_previous_log_end_was_caught_up_at_its_last_fetch(tmp_path: Path) -> None:
    state = leading(tmp_path)
    state.fetched(2, DIRECTORY, 1, 1000)
    assert state.observers(1000)[0].last_caught_up_ms == -1
    append(state.log, "c")
    state.fetched(2, DIRECTORY, 3, 1500)
    (observer,) = state.observers(1500)
    assert (observer.end_offset, observer.last_fetch_ms, observer.last_caught_up_ms) == (3, 1500, 1000)


def test_have_all_needs_every_observer_at_the_log_end(tmp_path: Path) -> None:
    state = leading(tmp_path)
    assert state.have_all([])
    state.fetched(2, DIRECTORY, 3, 1000)
    next_fetch = state.next_fetch
    state.fetched(3, DIRECTORY, 2, 1000)
    assert next_fetch.done
    assert [state.have_all(each) for each in ([2], [3], [2, 3], [4])] == [True, False, False, False]


def test_consumer_and_the_leader_itself_are_not_observers(tmp_path: Path) -> None:
    state = leading(tmp_path)
    state.fetched(-1, DIRECTORY, 3, 1000)
    state.fetched(1, DIRECTORY, 3, 1000)
    assert state.observers(1000) == []


def test_an_observer_is_forgotten_after_its_session(tmp_path: Path) -> None:
    state = leading(tmp_path)
    state.fetched(2, DIRECTORY, 3, 1000)
    state.fetched(3, DIRECTORY, 3, 1001)
    assert [each.id for each in state.observers(1000 + OBSERVER_SESSION_MS)] == [3]


def test_oldest_observers_are_evicted_above_the_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pykbroker.broker.raft.quorum.leader_state.MAX_OBSERVERS", 3)
    state = leading(tmp_path)
    for number in range(5):
        state.fetched(2, Uuid(bytes(15) + bytes([number])), 3, 1000 + number)
    assert [each.directory_id[-1] for each in state.observers(1004)] == [2, 3, 4]


def test_commit_wakes_waiting_fetches(tmp_path: Path) -> None:
    state = leading(tmp_path)
    pending, gone = state.wait(), state.wait()
    state.forget(gone)
    state.committed()
    assert (pending.done, gone.done) == (True, False)
    state.committed()  # a commit without waiters is harmless


def test_closing_the_leader_wakes_waiting_fetches(tmp_path: Path) -> None:
    state = leading(tmp_path)
    pending = state.wait()
    state.close()
    assert pending.done
