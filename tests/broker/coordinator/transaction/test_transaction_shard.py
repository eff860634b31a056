"""Tests every transition of a transactional id, including the time between a write and its commit."""

from typing import Any

import pytest

from pykbroker.broker.coordinator.transaction.transaction_metadata import (
    COMPLETE_ABORT,
    COMPLETE_COMMIT,
    EMPTY,
    LAST_EPOCH,
    NO_IDENTITY,
    ONGOING,
    PREPARE_ABORT,
    PREPARE_COMMIT,
    ProducerIdentity,
)
from pykbroker.protocol.error_codes import ErrorCode as E
from tests.broker.coordinator.transaction.plays import (
    ID,
    OFFSETS,
    A,
    B,
    TransactionPlay,
    add,
    commit_log,
    done,
    end,
    fail_append,
    has_markers,
    hold_commits,
    identified,
    init,
    is_in,
    partition_answers,
    rejected,
    reload,
    write_markers,
)
from tests.support.playbook import after, clock_set, nothing

ABORT_INTERVAL = 10
OLD = 0


def begun(**overrides: Any) -> TransactionPlay:
    play = TransactionPlay(**overrides)
    play << init() >> identified("p", 100, 0)
    return play


def test_lifecycle_of_committed_and_aborted_transactions() -> None:
    play = begun()
    play >> is_in(EMPTY, timeout_ms=60_000, start_timestamp=-1)
    play << add("p", A) >> done("p") >> is_in(ONGOING, partitions=frozenset((A,)), client_version=2)
    play << add("p", B, OFFSETS) >> done("p") >> is_in(ONGOING, partitions=frozenset((A, B, OFFSETS)))
    play << end("p", True) >> identified("p", 100, 1) >> is_in(PREPARE_COMMIT, epoch=1) >> has_markers(A)
    play << write_markers >> is_in(COMPLETE_COMMIT, epoch=1, partitions=frozenset())
    for tp in (A, B, OFFSETS):
        play >> has_markers(tp, (100, 1, True))
    play << add("p", A) >> done("p") >> is_in(ONGOING)
    play << end("p", False) >> identified("p", 100, 2) >> is_in(PREPARE_ABORT)
    play << write_markers >> is_in(COMPLETE_ABORT) >> has_markers(A, (100, 1, True), (100, 2, False)) >> nothing


def test_older_client_keeps_its_epoch_across_transactions() -> None:
    play = begun()
    for number, commit in enumerate((True, False, True), 1):
        play << add("p", A, version=OLD) >> done("p")
        play << end("p", commit, OLD) >> identified("p", 100, 0)
        play << write_markers >> is_in(COMPLETE_COMMIT if commit else COMPLETE_ABORT, epoch=0)
        assert len(play.partitions.markers[A]) == number


def test_adding_a_partition_again_writes_nothing() -> None:
    play = begun()
    play << add("p", A, B) >> done("p")
    before = len(play.records())
    play << add("p", B) >> done("p")
    assert len(play.records()) == before


def test_requests_are_rejected_while_a_transaction_is_ending() -> None:
    play = begun()
    play << add("p", A) >> done("p")
    play << partition_answers(A, E.NOT_LEADER_OR_FOLLOWER)
    play << end("p", True) >> identified("p", 100, 1)
    play << write_markers >> is_in(PREPARE_COMMIT)
    play << add("p", A) >> rejected("p", E.CONCURRENT_TRANSACTIONS)
    play << init() >> rejected("p", E.CONCURRENT_TRANSACTIONS)
    play << end("p", True, identity=ProducerIdentity(100, 0)) >> rejected("p", E.CONCURRENT_TRANSACTIONS)
    play << end("p", False, identity=ProducerIdentity(100, 0)) >> rejected("p", E.INVALID_TXN_STATE)
    play << write_markers >> is_in(COMPLETE_COMMIT)


def test_transition_takes_effect_only_once_it_is_committed() -> None:
    play = begun()
    play << hold_commits << add("p", A) >> nothing
    for event in (add("p", B), end("p", True), init()):
        play << event >> rejected("p", E.CONCURRENT_TRANSACTIONS)
    play << commit_log >> done("p")
    play << hold_commits << end("p", True) << write_markers >> nothing >> has_markers(A)
    # A retry of the pending EndTxn. The committed state is still Ongoing.
    play << end("p", True) >> rejected("p", E.CONCURRENT_TRANSACTIONS)
    # If this coordinator is deposed and does not know it yet, its successor may have handed out the next epoch.
    ahead = ProducerIdentity(100, 1)
    for event in (add("p", A, identity=ahead), end("p", True, identity=ahead)):
        play << event >> rejected("p", E.CONCURRENT_TRANSACTIONS)
    play << end("p", True, version=1, identity=ahead) >> rejected("p", E.PRODUCER_FENCED)
    (
        play
        << commit_log
        << write_markers
        >> identified("p", 100, 1)
        >> is_in(COMPLETE_COMMIT)
        >> has_markers(A, (100, 1, True))
    )


def test_uncommitted_first_init_blocks_other_producers() -> None:
    play = TransactionPlay()
    play << hold_commits << init("p") >> nothing
    play << init("q") >> rejected("q", E.CONCURRENT_TRANSACTIONS)
    play << end("q", True, identity=ProducerIdentity(100, 0)) >> rejected("q", E.CONCURRENT_TRANSACTIONS)
    play << commit_log >> identified("p", 100, 0)


@pytest.mark.parametrize("code", [E.NOT_ENOUGH_REPLICAS, E.KAFKA_STORAGE_ERROR])
def test_failed_write_leaves_the_state_unchanged(code: int) -> None:
    play = begun()
    play << add("p", A) >> done("p")
    for event in (end("p", True), add("p", B), init()):
        play << fail_append(code) << event >> rejected("p", code)
        while play.service.runtime.step():
            pass
        play >> is_in(ONGOING, epoch=0, partitions=frozenset((A,)))
    play << end("p", True) << write_markers >> identified("p", 100, 1) >> is_in(COMPLETE_COMMIT)


def test_a_completion_that_could_not_be_written_is_tried_again() -> None:
    play = begun()
    play << add("p", A) << end("p", False) >> done("p") >> identified("p", 100, 1)
    (
        play
        << fail_append(E.NOT_ENOUGH_REPLICAS)
        << write_markers
        >> is_in(PREPARE_ABORT)
        >> has_markers(A, (100, 1, False))
    )
    play << write_markers >> is_in(COMPLETE_ABORT) >> has_markers(A, (100, 1, False))


def test_new_producer_aborts_the_open_transaction() -> None:
    play = begun()
    play << add("p", A) >> done("p")
    play << init("q") >> identified("q", *NO_IDENTITY) >> is_in(PREPARE_ABORT, epoch=1)
    play << init("q") >> rejected("q", E.CONCURRENT_TRANSACTIONS)
    play << write_markers >> is_in(COMPLETE_ABORT, epoch=1) >> has_markers(A, (100, 1, False))
    play << init("q") >> identified("q", 100, 2)
    play << add("p", A) >> rejected("p", E.PRODUCER_FENCED)
    play << end("p", True) >> rejected("p", E.PRODUCER_FENCED)


def test_transaction_version_0_writes_version_0_records() -> None:
    play = begun(version=0)
    play << add("p", A, version=OLD) >> done("p")
    (
        play
        << init("q")
        << write_markers
        >> identified("q", *NO_IDENTITY)
        >> is_in(COMPLETE_ABORT, epoch=1, client_version=0)
    )
    play << init("q") >> identified("q", 100, 2)
    assert {record.version for record in play.records()} == {0}


def test_transaction_of_an_idle_producer_times_out() -> None:
    play = begun(transaction_abort_timed_out_transaction_cleanup_interval_ms=ABORT_INTERVAL * 1000)
    play << init(timeout_ms=5_000) >> identified("p", 100, 1)
    play << after(ABORT_INTERVAL - 3) << add("p", A) >> done("p")
    play << after(ABORT_INTERVAL - 1) >> is_in(ONGOING)
    play << after(4) >> is_in(COMPLETE_ABORT, epoch=2) >> has_markers(A, (100, 2, False))
    play << add("p", A) >> rejected("p", E.PRODUCER_FENCED)
    play << init("p", expected=ProducerIdentity(100, 1)) >> identified("p", 100, 2)


def test_transaction_of_an_active_producer_times_out_too() -> None:
    """The timeout starts with the first partition, and later activity does not extend it."""
    play = begun()
    play << init(timeout_ms=15_000) >> identified("p", 100, 1)
    play << add("p", A) >> done("p")
    for partition in range(1, 20):
        play << after(1) << add("p", A._replace(partition=partition))
    play << after(2) >> is_in(COMPLETE_ABORT)


def test_transaction_survives_a_forward_jump_of_the_wall_clock() -> None:
    play = begun()
    play << init(timeout_ms=60_000) >> identified("p", 100, 1)
    play << add("p", A) >> done("p")
    play << clock_set(8 * 3600) << after(30) << end("p", True) << write_markers >> identified("p", 100, 2)
    play >> is_in(COMPLETE_COMMIT)


def test_transaction_times_out_on_time_when_the_clock_was_set_back() -> None:
    play = begun()
    play << init(timeout_ms=15_000) >> identified("p", 100, 1)
    play << add("p", A) >> done("p")
    play << clock_set(-7200) << after(15 + ABORT_INTERVAL) >> is_in(COMPLETE_ABORT)


def test_transaction_timeout_continues_after_a_reload() -> None:
    play = begun()
    play << init(timeout_ms=60_000) >> identified("p", 100, 1)
    play << add("p", A) >> done("p")
    play << after(49) << reload << after(9) >> is_in(ONGOING)
    play << after(2 * ABORT_INTERVAL) >> is_in(COMPLETE_ABORT)


def test_timeout_abort_is_retried_after_a_failed_write() -> None:
    play = begun()
    play << add("p", A) >> done("p")
    play << after(60) << fail_append(E.NOT_ENOUGH_REPLICAS) << after(ABORT_INTERVAL) >> is_in(ONGOING)
    play << after(ABORT_INTERVAL) >> is_in(COMPLETE_ABORT)


def test_unused_transactional_ids_expire() -> None:
    play = begun(
        transactional_id_expiration_ms=3_000_000, transaction_remove_expired_transaction_cleanup_interval_ms=600_000
    )
    play << init("other", key="busy") >> identified("other", 101, 0)
    play << after(2_900) << init("other", key="busy") << after(700)
    play >> identified("other", 101, 1)
    assert list(play.shard.table) == ["busy"]
    play << add("p", A) >> rejected("p", E.INVALID_PRODUCER_ID_MAPPING)
    play << init() >> identified("p", 102, 0)


def test_open_transactions_do_not_expire() -> None:
    play = begun(transactional_id_expiration_ms=1, transaction_remove_expired_transaction_cleanup_interval_ms=1_000)
    play << init(timeout_ms=900_000) >> identified("p", 100, 1)
    play << add("p", A) << after(5) >> done("p") >> is_in(ONGOING)
    play << end("p", True) << write_markers << after(2) >> identified("p", 100, 2)
    assert ID not in play.shard.table


def test_partly_written_markers_are_completed_after_a_reload() -> None:
    """A transaction stays atomic across a coordinator change (redpanda#6018)."""
    play = begun()
    play << add("p", A, B) >> done("p")
    play << partition_answers(B, E.NOT_LEADER_OR_FOLLOWER)
    (
        play
        << end("p", True)
        << write_markers
        >> identified("p", 100, 1)
        >> is_in(PREPARE_COMMIT)
        >> has_markers(A, (100, 1, True))
        >> has_markers(B)
    )
    play << reload >> is_in(COMPLETE_COMMIT) >> has_markers(B, (100, 1, True))
    assert [marker.coordinator_epoch for marker in play.partitions.markers[B]] == [1]
    assert len(play.service.markers) == 0


@pytest.mark.parametrize("commit", [True, False])
def test_open_transactions_stay_open_over_a_reload(commit: bool) -> None:
    play = begun()
    play << add("p", A) << reload << add("p", B) << end("p", commit) << write_markers
    play >> done("p") >> done("p") >> identified("p", 100, 1)
    play >> has_markers(A, (100, 1, commit)) >> has_markers(B, (100, 1, commit))


async def test_new_coordinator_uses_loaded_records_above_its_high_watermark() -> None:
    """The previous coordinator may have acknowledged a record before its followers learned the high watermark."""
    play = begun()
    play << hold_commits << add("p", A) << reload
    assert await play.service.missing_partitions(ID, ProducerIdentity(100, 0), [A]) == set()
    play >> is_in(ONGOING, partitions=frozenset((A,)))


def test_requests_fail_with_not_coordinator_after_resignation() -> None:
    play = begun()
    play << hold_commits << add("p", A)
    play.service.on_resigned(0, None)
    play << init("q") >> rejected("q", E.NOT_COORDINATOR)
    assert len(play.service.markers) == 0


def exhausted() -> TransactionPlay:
    """Returns a scenario whose producer has the highest epoch that a client can get."""
    play = TransactionPlay()
    for _ in range(3):
        play << init() >> (lambda play: play.take("p"))
    record = play.state._replace(epoch=LAST_EPOCH)
    play.run("skip", lambda shard: shard._write(record, ProducerIdentity(100, LAST_EPOCH)))
    play.identities["p"] = ProducerIdentity(100, LAST_EPOCH)
    play >> identified("skip", 100, LAST_EPOCH)
    return play


def test_init_gives_a_new_producer_id_when_the_epoch_is_exhausted() -> None:
    play = exhausted()
    (
        play
        << init(expected=ProducerIdentity(100, LAST_EPOCH))
        >> identified("p", 101, 0)
        >> is_in(EMPTY, last_epoch=LAST_EPOCH)
    )
    # A retry, as if the response with the new id had been lost.
    play << init(expected=ProducerIdentity(100, LAST_EPOCH)) >> identified("p", 101, 0)
    play << init(expected=ProducerIdentity(100, 3)) >> rejected("p", E.PRODUCER_FENCED)


def test_end_txn_gives_a_new_producer_id_when_the_epoch_is_exhausted() -> None:
    play = exhausted()
    play << add("p", A) << end("p", True) >> done("p") >> identified("p", 101, 0)
    play >> is_in(PREPARE_COMMIT, producer_id=100, epoch=LAST_EPOCH + 1, next_producer_id=101)
    play << reload >> is_in(COMPLETE_COMMIT, producer_id=101, epoch=0, next_producer_id=-1)
    play >> has_markers(A, (100, LAST_EPOCH + 1, True))
    before = ProducerIdentity(100, LAST_EPOCH)
    play << end("p", True, identity=before) >> identified("p", 101, 0)
    play << end("p", False, identity=before) >> rejected("p", E.INVALID_TXN_STATE)
    play << add("p", A) << end("p", True) << write_markers >> done("p") >> identified("p", 101, 1)


def test_one_epoch_is_left_for_fencing() -> None:
    play = exhausted()
    play << add("p", A) << init("q") >> done("p") >> identified("q", *NO_IDENTITY)
    play << write_markers >> is_in(COMPLETE_ABORT, producer_id=100, epoch=LAST_EPOCH + 1)
    play << init("q") >> identified("q", 101, 0)


def test_two_phase_commit_transaction_never_times_out() -> None:
    play = begun()
    play << init(timeout_ms=2**31 - 1) >> identified("p", 100, 1)
    play << add("p", A) >> done("p")
    play.clock.advance(40 * 86400)
    play << after(2 * ABORT_INTERVAL) >> is_in(ONGOING)
