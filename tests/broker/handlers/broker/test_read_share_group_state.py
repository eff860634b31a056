"""ReadShareGroupState (KIP-932), with Apache Kafka's responses."""

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.read_share_group_state import (
    PartitionData,
    ReadShareGroupStateRequest,
    ReadStateData,
)
from tests.support.requests.asker import Asker
from tests.support.requests.share_state import (
    NEGATIVE,
    NEGATIVE_LEADER,
    OLD_LEADER,
    ShareState,
    error_of,
    state,
    summed,
)

UNINITIALIZED = "Read operation on uninitialized share partition not allowed."


def test_a_new_leader_fences_the_old_one(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize(state_epoch=3, start_offset=5)
    assert state(share.read(leader_epoch=2)) == (3, 5, [])
    assert summed(share.summary()) == (3, 2, 5, 0)
    assert error_of(share.read(leader_epoch=1)) == (ErrorCode.FENCED_LEADER_EPOCH, OLD_LEADER)
    assert error_of(share.write(state_epoch=3, leader_epoch=1)) == (ErrorCode.FENCED_LEADER_EPOCH, OLD_LEADER)
    assert state(share.read(leader_epoch=2)) == (3, 5, [])
    assert share.write((5, 6, 0, 1), state_epoch=3, leader_epoch=2, start_offset=5, complete=1).error_code == 0
    # A read changes only the leader epoch.
    assert state(share.read(leader_epoch=7)) == (3, 5, [(5, 6, 0, 1)])
    assert summed(share.summary()) == (3, 7, 5, 1)


@pytest.mark.since_4_4
def test_a_negative_leader_epoch_is_rejected(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize()
    assert error_of(share.read(leader_epoch=-1)) == (ErrorCode.INVALID_REQUEST, NEGATIVE_LEADER)


def test_uninitialized_and_invalid_partitions_are_rejected(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    refused = ErrorCode.INVALID_REQUEST, UNINITIALIZED
    assert error_of(share.read(0)) == refused
    assert error_of(share.read(2)) == refused
    assert error_of(share.read(-1)) == (ErrorCode.INVALID_REQUEST, NEGATIVE)
    assert error_of(share.of_unknown_topic().read()) == refused


def test_empty_requests_get_empty_responses(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize()
    row, empty = ReadStateData(share.topic.id, [PartitionData(0)]), ReadStateData(share.topic.id, [])
    for group, topics in (("", [row]), (share.group, []), (share.group, [row, empty])):
        assert coordinated.ask(ReadShareGroupStateRequest(group, topics), 0).results == []
