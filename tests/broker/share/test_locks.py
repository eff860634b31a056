"""Tests acquisition locks when a batch is split into per-offset states."""

from math import inf

from pykbroker.broker.share.in_flight import InFlightBatch, InFlightState, Limits, RecordState
from pykbroker.broker.share.locks import AcquisitionLocks

LIMITS = Limits(30.0, 5, 100, True)


def acquired_batch(locks: AcquisitionLocks, deadline: float) -> tuple[InFlightBatch, InFlightState]:
    state = InFlightState(RecordState.ACQUIRED, 1, "ann", locks.add(10, 12, deadline))
    return InFlightBatch(10, 12, state), state


def test_split_offsets_keep_the_lock_deadline_of_their_batch() -> None:
    locks = AcquisitionLocks()
    batch, _ = acquired_batch(locks, 30.0)
    batch.split(locks)
    assert len(locks) == 3
    expired = []
    while (lock := locks.pop_expired(30.0)) is not None:
        expired.append((lock.first_offset, lock.last_offset))
    assert expired == [(10, 10), (11, 11), (12, 12)]
    assert locks.pop_expired(1000.0) is None


def test_expired_lock_does_not_expire_again_after_a_split() -> None:
    """While a release is being written, the lock expires and the batch is split. Then the write fails."""
    locks = AcquisitionLocks()
    batch, state = acquired_batch(locks, 30.0)
    assert state.start_transition(RecordState.AVAILABLE, LIMITS)
    assert locks.pop_expired(30.0) is state.lock
    batch.split(locks)
    assert locks.next_deadline() == inf
    for part, _, _ in state.pieces(10, 12):
        part.complete_transition(commit=False)
        assert (part.state, part.member_id, part.lock) == (RecordState.AVAILABLE, "", None)
    assert len(locks) == 0


def test_failed_write_before_lock_expiry_returns_each_offset_to_its_member() -> None:
    locks = AcquisitionLocks()
    batch, state = acquired_batch(locks, 30.0)
    assert state.start_transition(RecordState.AVAILABLE, LIMITS)
    batch.split(locks)
    for part, _, _ in state.pieces(10, 12):
        part.complete_transition(commit=False)
        assert (part.state, part.member_id) == (RecordState.ACQUIRED, "ann")
    assert locks.next_deadline() == 30.0


def test_records_archived_during_a_write_stay_archived_if_it_fails() -> None:
    locks = AcquisitionLocks()
    _, state = acquired_batch(locks, 30.0)
    assert state.start_transition(RecordState.AVAILABLE, LIMITS)
    state.archive()
    assert not state.is_done
    state.complete_transition(commit=False)
    assert (state.state, state.member_id, state.is_done) == (RecordState.ARCHIVED, "", True)
    assert locks.next_deadline() == inf
