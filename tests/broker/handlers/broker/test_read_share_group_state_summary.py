"""ReadShareGroupStateSummary (KIP-932, KIP-1226), with Apache Kafka's responses."""

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.read_share_group_state_summary import (
    PartitionData,
    ReadShareGroupStateSummaryRequest,
    ReadStateSummaryData,
)
from tests.support.requests.asker import Asker
from tests.support.requests.share_state import NEGATIVE, NO_TOPIC, ShareState, error_of, summed


def test_returns_epochs_start_offset_and_delivery_complete_count(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    assert summed(share.summary()) == (0, 0, -1, -1)
    share.initialize(state_epoch=2, start_offset=6)
    share.read(leader_epoch=4)
    share.write((6, 8, 2, 1), state_epoch=2, leader_epoch=4, start_offset=6, complete=3)
    assert summed(share.summary()) == (2, 4, 6, 3)
    assert summed(share.summary(version=0)) == (2, 4, 6, -1)


def test_invalid_and_unknown_partitions_are_rejected(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    assert error_of(share.summary(-1)) == (ErrorCode.INVALID_REQUEST, NEGATIVE)
    assert error_of(share.summary(2)) == (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NO_TOPIC)
    assert error_of(share.of_unknown_topic().summary()) == (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NO_TOPIC)


def test_empty_requests_get_empty_responses(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    row, empty = ReadStateSummaryData(share.topic.id, [PartitionData(0)]), ReadStateSummaryData(share.topic.id, [])
    for group, topics in (("", [row]), (share.group, []), (share.group, [row, empty])):
        assert coordinated.ask(ReadShareGroupStateSummaryRequest(group, topics), 1).results == []
