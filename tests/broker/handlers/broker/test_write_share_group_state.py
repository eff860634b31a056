"""WriteShareGroupState (KIP-932, KIP-1226), with Apache Kafka's responses."""

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.write_share_group_state import (
    PartitionData,
    StateBatch,
    WriteShareGroupStateRequest,
    WriteStateData,
)
from tests.support.requests.asker import Asker
from tests.support.requests.share_state import (
    NEGATIVE,
    NEGATIVE_LEADER,
    NEGATIVE_STATE,
    OLD_LEADER,
    OLD_STATE,
    Batch,
    ShareState,
    batches,
    error_of,
    state,
    summed,
)

AVAILABLE, ACKNOWLEDGED, ARCHIVED = 0, 2, 4
OK = 0, None
UNINITIALIZED = "Write operation on uninitialized share partition not allowed."


def test_batches_are_merged_and_trimmed_at_the_start_offset(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize(start_offset=10)
    assert error_of(share.write((10, 19, ACKNOWLEDGED, 1), (20, 29, AVAILABLE, 1), start_offset=10, complete=10)) == OK
    assert summed(share.summary()) == (0, 0, 10, 10)
    assert error_of(share.write((25, 34, ARCHIVED, 5), start_offset=10, complete=20)) == OK
    merged = [(10, 19, ACKNOWLEDGED, 1), (20, 24, AVAILABLE, 1), (25, 34, ARCHIVED, 5)]
    assert state(share.read()) == (0, 10, merged)
    assert error_of(share.write(start_offset=22, complete=10)) == OK
    assert state(share.read()) == (0, 22, [(22, 24, AVAILABLE, 1), (25, 34, ARCHIVED, 5)])
    assert error_of(share.write((35, 40, ARCHIVED, 5), start_offset=22, complete=16)) == OK
    assert state(share.read()) == (0, 22, [(22, 24, AVAILABLE, 1), (25, 40, ARCHIVED, 5)])
    assert summed(share.summary()) == (0, 0, 22, 16)


@pytest.mark.since_4_4
def test_start_offset_and_its_delivery_complete_count_never_decrease(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize(start_offset=5)
    assert error_of(share.write((5, 9, ACKNOWLEDGED, 1), start_offset=5, complete=5)) == OK
    for start_offset, complete in ((-1, 7), (4, 7), (5, 2)):
        assert error_of(share.write((9, 9, ACKNOWLEDGED, 1), start_offset=start_offset, complete=complete)) == OK
        assert summed(share.summary()) == (0, 0, 5, 5)
    assert error_of(share.write(start_offset=6, complete=4)) == OK
    assert summed(share.summary()) == (0, 0, 6, 4)


@pytest.mark.parametrize(
    ("written", "found"),
    [
        # Where two batches overlap, the higher delivery count wins, and then the higher state.
        ([(0, 9, 0, 1), (0, 9, 0, 2)], [(0, 9, 0, 2)]),
        ([(0, 9, 0, 2), (0, 9, 2, 1)], [(0, 9, 0, 2)]),
        ([(0, 9, 0, 1), (3, 5, 2, 1)], [(0, 2, 0, 1), (3, 5, 2, 1), (6, 9, 0, 1)]),
        ([(0, 9, 2, 1), (3, 5, 0, 1)], [(0, 9, 2, 1)]),
        ([(0, 9, 2, 1), (5, 15, 0, 1)], [(0, 9, 2, 1), (10, 15, 0, 1)]),
        ([(0, 9, 0, 1), (5, 15, 2, 1)], [(0, 4, 0, 1), (5, 15, 2, 1)]),
        ([(0, 9, 0, 1), (5, 9, 2, 1)], [(0, 4, 0, 1), (5, 9, 2, 1)]),
        ([(0, 5, 2, 1), (0, 9, 0, 1)], [(0, 5, 2, 1), (6, 9, 0, 1)]),
        ([(0, 5, 0, 1), (0, 9, 2, 1)], [(0, 9, 2, 1)]),
        # Adjacent batches with the same state and count are merged.
        ([(0, 4, 0, 1), (5, 9, 0, 1), (11, 12, 0, 1)], [(0, 9, 0, 1), (11, 12, 0, 1)]),
    ],
)
def test_overlapping_batches_are_merged(coordinated: Asker, written: list[Batch], found: list[Batch]) -> None:
    share = ShareState(coordinated)
    share.initialize()
    assert share.write(*written).error_code == 0
    assert batches(share.read()) == found


@pytest.mark.since_4_4
def test_the_leader_epoch_is_checked_before_the_state_epoch(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize(state_epoch=5)
    share.read(leader_epoch=3)
    assert error_of(share.write(leader_epoch=2, state_epoch=4)) == (ErrorCode.FENCED_LEADER_EPOCH, OLD_LEADER)
    assert error_of(share.write(leader_epoch=3, state_epoch=4)) == (ErrorCode.FENCED_STATE_EPOCH, OLD_STATE)
    assert error_of(share.write(leader_epoch=-1, state_epoch=-1)) == (ErrorCode.INVALID_REQUEST, NEGATIVE_LEADER)
    assert error_of(share.write(leader_epoch=3, state_epoch=-1)) == (ErrorCode.INVALID_REQUEST, NEGATIVE_STATE)
    # Newer epochs are accepted, but not stored.
    assert error_of(share.write((0, 0, 2, 1), leader_epoch=9, state_epoch=9, start_offset=0, complete=1)) == OK
    assert summed(share.summary()) == (5, 3, 0, 1)
    assert error_of(share.write(leader_epoch=3, state_epoch=5)) == OK


def test_version_0_has_no_delivery_complete_count(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize()
    assert share.write((0, 3, 2, 1), start_offset=0, complete=4).error_code == 0
    assert share.summary().delivery_complete_count == 4
    assert share.write((4, 4, 2, 1), start_offset=1, version=0).error_code == 0
    assert share.summary().delivery_complete_count == -1


def test_uninitialized_and_invalid_partitions_are_rejected(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    refused = ErrorCode.INVALID_REQUEST, UNINITIALIZED
    assert error_of(share.write((0, 1, 0, 1))) == refused
    assert error_of(share.write((0, 1, 0, 1), partition=2)) == refused
    assert error_of(share.write((0, 1, 0, 1), partition=-1)) == (ErrorCode.INVALID_REQUEST, NEGATIVE)
    assert error_of(share.of_unknown_topic().write()) == refused


@pytest.mark.slow
def test_the_state_is_unchanged_by_a_snapshot(coordinated: Asker) -> None:
    """Writes more updates than share.coordinator.snapshot.update.records.per.snapshot."""
    share = ShareState(coordinated)
    share.initialize()
    for offset in range(510):
        assert share.write((offset, offset, ACKNOWLEDGED, 1 + offset % 2), complete=offset + 1).error_code == 0
    assert share.write(start_offset=507, complete=3).error_code == 0
    assert state(share.read()) == (0, 507, [(507, 507, 2, 2), (508, 508, 2, 1), (509, 509, 2, 2)])
    assert summed(share.summary()) == (0, 0, 507, 3)


def test_empty_requests_get_empty_responses(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize()
    row = WriteStateData(share.topic.id, [PartitionData(0, state_batches=[StateBatch(0, 1, 0, 1)])])
    empty = WriteStateData(share.topic.id, [])
    for group, topics in (("", [row]), (share.group, []), (share.group, [row, empty])):
        assert coordinated.ask(WriteShareGroupStateRequest(group, topics), 1).results == []
    assert batches(share.read()) == []
