"""InitializeShareGroupState (KIP-932), with Apache Kafka's responses."""

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.initialize_share_group_state import (
    InitializeShareGroupStateRequest,
    InitializeStateData,
    PartitionData,
)
from tests.support.requests.asker import Asker
from tests.support.requests.share_state import (
    NEGATIVE,
    NEGATIVE_STATE,
    NO_TOPIC,
    OLD_STATE,
    ShareState,
    error_of,
    state,
    summed,
)


def test_sets_the_start_offset_and_resets_existing_state(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    assert error_of(share.initialize(0, state_epoch=1, start_offset=7)) == (0, None)
    assert state(share.read()) == (1, 7, [])
    assert summed(share.summary()) == (1, 0, 7, 0)
    assert error_of(share.write((7, 9, 2, 1), state_epoch=1, complete=3)) == (0, None)
    assert error_of(share.initialize(0, state_epoch=1, start_offset=-1)) == (0, None)
    assert state(share.read()) == (1, -1, [])
    assert summed(share.summary()) == (1, 0, -1, -1)


@pytest.mark.since_4_4
def test_an_old_state_epoch_is_fenced(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize(0, state_epoch=5)
    assert error_of(share.initialize(0, state_epoch=4)) == (ErrorCode.FENCED_STATE_EPOCH, OLD_STATE)
    assert error_of(share.initialize(0, state_epoch=-1)) == (ErrorCode.INVALID_REQUEST, NEGATIVE_STATE)
    assert error_of(share.initialize(0, state_epoch=5)) == (0, None)
    assert error_of(share.initialize(1, state_epoch=-5)) == (ErrorCode.INVALID_REQUEST, NEGATIVE_STATE)


def test_resets_the_leader_epoch_but_still_fences_older_leaders(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize()
    assert state(share.read(leader_epoch=4)) == (0, 0, [])
    share.initialize(start_offset=3)
    assert summed(share.summary()) == (0, 0, 3, 0)
    assert share.read(leader_epoch=3).error_code == ErrorCode.FENCED_LEADER_EPOCH
    assert state(share.read(leader_epoch=4)) == (0, 3, [])
    assert summed(share.summary()) == (0, 0, 3, 0)
    assert state(share.read(leader_epoch=5)) == (0, 3, [])
    assert summed(share.summary()) == (0, 5, 3, 0)


def test_invalid_and_unknown_partitions_are_rejected(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    assert error_of(share.initialize(-1)) == (ErrorCode.INVALID_REQUEST, NEGATIVE)
    assert error_of(share.initialize(2)) == (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NO_TOPIC)
    assert error_of(share.of_unknown_topic().initialize()) == (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NO_TOPIC)


def test_empty_requests_get_empty_responses(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    row = InitializeStateData(share.topic.id, [PartitionData(0)])
    for group, topics in (("", [row]), (share.group, [])):
        assert coordinated.ask(InitializeShareGroupStateRequest(group, topics), 0).results == []
    assert share.summary().start_offset == -1
    # Unlike the other four share state APIs, this one accepts a topic without partitions.
    row = InitializeStateData(share.topic.id, [PartitionData(0)])
    empty = InitializeStateData(share.of_unknown_topic().topic.id, [])
    response = coordinated.ask(InitializeShareGroupStateRequest(share.group, [empty, row]), 0)
    assert [result.topic_id for result in response.results] == [share.topic.id]
    assert share.summary().start_offset == 0


def test_initializes_several_partitions_in_one_request(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    rows = [PartitionData(1, 1, 11), PartitionData(0, 1, 10), PartitionData(9), PartitionData(0, 2, 12)]
    topics = [InitializeStateData(share.topic.id, rows)]
    (result,) = coordinated.ask(InitializeShareGroupStateRequest(share.group, topics), 0).results
    codes = {row.partition: row.error_code for row in result.partitions}
    assert codes[0] == codes[1] == 0
    assert codes[9] in (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.NOT_COORDINATOR)
    assert len(result.partitions) == 3
    assert state(share.read(0)) == (2, 12, [])
    assert state(share.read(1)) == (1, 11, [])
