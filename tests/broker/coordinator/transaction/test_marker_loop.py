"""Tests the loop that writes transaction markers: partition errors, slow commits and coordinator changes."""

from math import inf

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from pykbroker.broker.coordinator.transaction.marker_loop import GRACE_SECONDS, RETRY_SECONDS, SLICE
from pykbroker.broker.coordinator.transaction.service import COMMIT_TIMEOUT
from pykbroker.broker.coordinator.transaction.transaction_metadata import COMPLETE_COMMIT, ONGOING, PREPARE_COMMIT
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from tests.broker.coordinator.transaction.plays import (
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
    write_markers,
)


def ending(*partitions: object) -> TransactionPlay:
    play = TransactionPlay()
    play << init() << add("p", *(partitions or (A, B))) << end("p", True)
    play >> identified("p", 100, 0) >> done("p") >> identified("p", 100, 1)
    return play


@pytest.mark.parametrize(
    "code", [E.NOT_LEADER_OR_FOLLOWER, E.NOT_ENOUGH_REPLICAS, E.KAFKA_STORAGE_ERROR, E.REQUEST_TIMED_OUT]
)
def test_marker_is_retried_after_a_retriable_error(code: int) -> None:
    play = ending()
    (
        play
        << partition_answers(A, code, code)
        << write_markers
        << write_markers
        >> is_in(PREPARE_COMMIT)
        >> has_markers(A)
        >> has_markers(B, (100, 1, True))
    )
    play << write_markers >> is_in(COMPLETE_COMMIT) >> has_markers(A, (100, 1, True)) >> has_markers(B, (100, 1, True))


@pytest.mark.parametrize("code", [E.UNKNOWN_TOPIC_OR_PARTITION, E.INVALID_PRODUCER_EPOCH])
def test_deleted_or_newer_epoch_partition_needs_no_marker(code: int) -> None:
    play = ending()
    play << partition_answers(A, code) << write_markers >> is_in(COMPLETE_COMMIT) >> has_markers(A)


def test_marker_is_retried_until_the_group_coordinator_is_loaded() -> None:
    play = ending(A, OFFSETS)
    (
        play
        << partition_answers(OFFSETS, E.COORDINATOR_LOAD_IN_PROGRESS, E.NOT_COORDINATOR)
        << write_markers
        << write_markers
    )
    play >> is_in(PREPARE_COMMIT)
    play << write_markers >> is_in(COMPLETE_COMMIT) >> has_markers(OFFSETS, (100, 1, True))


def test_fenced_coordinator_stops_writing_markers() -> None:
    play = ending()
    play << partition_answers(A, E.TRANSACTION_COORDINATOR_FENCED) << write_markers >> is_in(PREPARE_COMMIT)
    assert len(play.service.markers) == 0


def test_markers_wait_for_their_commit() -> None:
    play = ending()
    pending: Pending[None] = Pending()
    (
        play
        << partition_answers(A, pending)
        << write_markers
        << write_markers
        >> is_in(PREPARE_COMMIT)
        >> has_markers(A, (100, 1, True))
    )
    pending.complete(None)
    play << write_markers >> is_in(COMPLETE_COMMIT) >> has_markers(A, (100, 1, True))


def test_a_marker_whose_commit_failed_is_written_again() -> None:
    play = ending()
    pending: Pending[None] = Pending()
    play << partition_answers(A, pending) << write_markers
    pending.fail(KafkaError(E.NOT_LEADER_OR_FOLLOWER))
    play << write_markers >> is_in(PREPARE_COMMIT)
    play << write_markers >> is_in(COMPLETE_COMMIT) >> has_markers(A, (100, 1, True), (100, 1, True))


def test_unreplicated_marker_is_rewritten_after_the_request_timeout() -> None:
    play = ending()
    stuck: Pending[None] = Pending()
    play << partition_answers(A, stuck) << write_markers
    play.clock.advance(play.config.request_timeout_ms / 1000)
    # A remote leader may be about to report the same timeout, so the loop waits for a grace period.
    play << write_markers >> is_in(PREPARE_COMMIT) >> has_markers(A, (100, 1, True))
    play.clock.advance(GRACE_SECONDS)
    play << write_markers >> is_in(PREPARE_COMMIT)
    assert stuck.done
    play << write_markers >> is_in(COMPLETE_COMMIT) >> has_markers(A, (100, 1, True), (100, 1, True))


def test_no_marker_is_written_before_the_prepare_record_is_committed() -> None:
    play = TransactionPlay()
    play << init() << add("p", A) << hold_commits << end("p", True)
    play.service.markers.add("tx")
    play << write_markers >> has_markers(A)
    play << commit_log << write_markers >> has_markers(A, (100, 1, True)) >> is_in(COMPLETE_COMMIT)


def test_markers_are_written_if_the_prepare_record_commits_after_its_timeout() -> None:
    """Regression test: such a transaction used to hang forever in a mixed cluster with Kafka."""
    play = TransactionPlay()
    play << init() << add("p", A) >> identified("p", 100, 0) >> done("p")
    play << hold_commits << end("p", True)
    play.pass_time(COMMIT_TIMEOUT)
    play >> rejected("p", E.REQUEST_TIMED_OUT) >> has_markers(A)
    play << commit_log << write_markers >> has_markers(A, (100, 1, True)) >> is_in(COMPLETE_COMMIT)


def test_no_marker_is_written_if_the_prepare_record_was_rejected() -> None:
    play = TransactionPlay()
    play << init() << add("p", A) >> identified("p", 100, 0) >> done("p")
    play << fail_append(E.NOT_ENOUGH_REPLICAS) << end("p", True) << write_markers
    play >> rejected("p", E.NOT_ENOUGH_REPLICAS) >> has_markers(A) >> is_in(ONGOING)
    assert len(play.service.markers) == 0


def test_pending_markers_are_dropped_on_resignation() -> None:
    play = ending()
    play << partition_answers(A, E.NOT_LEADER_OR_FOLLOWER) << write_markers
    play.service.on_resigned(0, None)
    play << write_markers
    assert len(play.service.markers) == 0


def test_resignation_cancels_markers_queued_for_other_brokers() -> None:
    """The Pending is completed, so the sender sees that it can skip the marker."""
    play = ending()
    pending: Pending[None] = Pending()
    play << partition_answers(A, pending) << write_markers
    play.service.on_resigned(0, None)
    play << write_markers
    assert pending.done


async def test_loop_retries_after_the_backoff(autojump_clock: MockClock) -> None:
    play = ending()
    play << partition_answers(A, E.NOT_LEADER_OR_FOLLOWER, E.NOT_LEADER_OR_FOLLOWER)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(play.service.markers.run)
        await trio.sleep(2.5 * RETRY_SECONDS)
        nursery.cancel_scope.cancel()
    play >> is_in(COMPLETE_COMMIT)


async def test_the_loop_wakes_for_a_commit_and_sleeps_without_work(mock_clock: MockClock) -> None:
    play = ending(A)
    pending: Pending[None] = Pending()
    play << partition_answers(A, pending)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(play.service.markers.run)
        await wait_all_tasks_blocked()
        play >> is_in(PREPARE_COMMIT)
        pending.complete(None)
        await wait_all_tasks_blocked()
        play >> is_in(COMPLETE_COMMIT)
        assert trio.lowlevel.current_statistics().seconds_to_next_deadline == inf
        nursery.cancel_scope.cancel()


def test_markers_for_many_partitions_are_written_in_slices() -> None:
    play = ending(*(A._replace(partition=number) for number in range(2 * SLICE + 1)))
    for written_so_far in (SLICE, 2 * SLICE):
        play << write_markers >> is_in(PREPARE_COMMIT)
        assert len(play.partitions.markers) == written_so_far
    play << write_markers >> is_in(COMPLETE_COMMIT)
    assert all(len(markers) == 1 for markers in play.partitions.markers.values())


async def test_loop_continues_with_the_next_slice_without_delay(mock_clock: MockClock) -> None:
    play = ending(*(A._replace(partition=number) for number in range(3 * SLICE)))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(play.service.markers.run)
        await wait_all_tasks_blocked()
        play >> is_in(COMPLETE_COMMIT)
        nursery.cancel_scope.cancel()
