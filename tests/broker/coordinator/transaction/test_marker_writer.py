"""Tests MarkerWriter, which appends a marker to a log, or passes it to the group coordinator."""

from collections import deque

import pytest

from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.coordinator.transaction.marker_writer import MarkerWriter
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from tests.broker.coordinator.transaction.plays import OFFSETS, A, Partitions

MARKER = Marker(7, 0, 0, True)


def test_offsets_topic_markers_go_to_the_group_coordinator_and_others_to_the_log() -> None:
    logs, groups = Partitions(), Partitions()
    writer = MarkerWriter(logs, groups)
    assert writer.write(A, MARKER) is None
    assert writer.write(OFFSETS, MARKER) is None
    assert (logs.markers, groups.markers) == ({A: [MARKER]}, {OFFSETS: [MARKER]})


@pytest.mark.parametrize(
    ("code", "client_code"),
    [
        (E.COORDINATOR_LOAD_IN_PROGRESS, E.NOT_LEADER_OR_FOLLOWER),
        (E.COORDINATOR_NOT_AVAILABLE, E.NOT_LEADER_OR_FOLLOWER),
        (E.NOT_COORDINATOR, E.NOT_LEADER_OR_FOLLOWER),
        (E.INVALID_PRODUCER_EPOCH, E.INVALID_PRODUCER_EPOCH),
    ],
)
def test_group_coordinator_errors_are_mapped_to_not_leader(code: int, client_code: int) -> None:
    groups = Partitions()
    groups.answers[OFFSETS] = deque([KafkaError(code)])
    with pytest.raises(KafkaError) as caught:
        MarkerWriter(Partitions(), groups).write(OFFSETS, MARKER)
    assert caught.value.code == client_code
