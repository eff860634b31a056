"""DeleteShareGroupState (KIP-932), with Apache Kafka's responses."""

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.delete_share_group_state import (
    DeleteShareGroupStateRequest,
    DeleteStateData,
    PartitionData,
)
from tests.support.requests.asker import Asker
from tests.support.requests.share_state import NEGATIVE, NO_TOPIC, ShareState, error_of, state, summed


def test_deletes_the_state_and_epochs_of_one_partition(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize(0, state_epoch=5, start_offset=3)
    share.initialize(1, start_offset=4)
    share.read(leader_epoch=8)
    assert error_of(share.delete()) == (0, None)
    assert summed(share.summary()) == (0, 0, -1, -1)
    assert share.read().error_code == ErrorCode.INVALID_REQUEST
    assert state(share.read(1)) == (0, 4, [])
    # Lower epochs are accepted again.
    assert error_of(share.initialize(0, state_epoch=1, start_offset=9)) == (0, None)
    assert state(share.read(leader_epoch=1)) == (1, 9, [])


def test_missing_state_is_ignored_and_unknown_partitions_are_rejected(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    assert error_of(share.delete()) == (0, None)
    assert error_of(share.delete(-1)) == (ErrorCode.INVALID_REQUEST, NEGATIVE)
    assert error_of(share.delete(2)) == (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NO_TOPIC)
    assert error_of(share.of_unknown_topic().delete()) == (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NO_TOPIC)


def test_empty_requests_get_empty_responses(coordinated: Asker) -> None:
    share = ShareState(coordinated)
    share.initialize()
    row, empty = DeleteStateData(share.topic.id, [PartitionData(0)]), DeleteStateData(share.topic.id, [])
    for group, topics in (("", [row]), (share.group, []), (share.group, [row, empty])):
        assert coordinated.ask(DeleteShareGroupStateRequest(group, topics), 0).results == []
    assert state(share.read()) == (0, 0, [])
