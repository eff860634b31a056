"""Tests routing of transaction markers to the local or remote partition leader."""

import pytest

from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.coordinator.transaction.marker_queue import MarkerQueue
from pykbroker.broker.coordinator.transaction.marker_router import MarkerRouter
from pykbroker.broker.coordinator.transaction.marker_writer import MarkerWriter
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode as E
from tests.broker.coordinator.transaction.plays import OFFSETS, A, B, Partitions

MARKER = Marker(7, 0, 0, True)


class RouterHarness:
    def __init__(self) -> None:
        self.leaders: dict[TopicPartition, int | None] = {}
        self.here = Partitions()
        self.elsewhere = MarkerQueue()
        writer = MarkerWriter(self.here, self.here)
        self.router = MarkerRouter(1, self.leaders.get, writer, lambda: self.elsewhere)


def test_marker_is_routed_to_the_partition_leader() -> None:
    harness = RouterHarness()
    harness.leaders |= {A: 1, B: 2, OFFSETS: 3}
    assert harness.router.write(A, MARKER) is None
    assert harness.here.markers == {A: [MARKER]}
    assert harness.router.write(B, MARKER) is not None
    assert harness.router.write(OFFSETS, MARKER) is not None
    assert [request.broker_id for request in harness.elsewhere.next_requests()] == [2, 3]
    assert harness.here.markers == {A: [MARKER]}


@pytest.mark.parametrize(("leader", "code"), [(None, E.UNKNOWN_TOPIC_OR_PARTITION), (-1, E.NOT_LEADER_OR_FOLLOWER)])
def test_marker_for_a_partition_without_a_leader_fails(leader: int | None, code: int) -> None:
    harness = RouterHarness()
    harness.leaders[A] = leader
    with pytest.raises(KafkaError) as caught:
        harness.router.write(A, MARKER)
    assert caught.value.code == code
    assert harness.elsewhere.next_requests() == []


def test_leader_is_looked_up_again_for_each_write() -> None:
    harness = RouterHarness()
    harness.leaders[A] = 2
    harness.router.write(A, MARKER)
    harness.leaders[A] = 1
    assert harness.router.write(A, MARKER) is None
