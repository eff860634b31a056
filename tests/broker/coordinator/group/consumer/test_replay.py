"""Tests replay of consumer group records, including logs with gaps from compaction."""

from typing import Any

import pytest

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.classic.records import classic_group_tombstone
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup, ResolvedPattern
from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember
from pykbroker.broker.coordinator.group.consumer.records import (
    current_assignment_record,
    group_epoch_record,
    group_tombstones,
    member_metadata_record,
    member_tombstones,
    partition_metadata_tombstone,
    pattern_record,
    pattern_tombstone,
    target_assignment_record,
    target_epoch_record,
)
from pykbroker.broker.coordinator.group.consumer.replay import CONSUMER_REPLAY
from pykbroker.broker.coordinator.group.groups import Groups
from pykbroker.broker.coordinator.shard import CoordinatorRecord
from pykbroker.broker.coordinator.timeline import Timeline
from pykbroker.protocol.persisted.group.consumer_group_partition_metadata import ConsumerGroupPartitionMetadataValue
from tests.broker.coordinator.group.consumer.plays import topic_id

T = topic_id("t")
MEMBER = ConsumerMember("m", 2, 1, topics=frozenset({"t"}), owned={T: {0: 2}})


class Replay:
    def __init__(self) -> None:
        self.timeline = Timeline()
        self.groups = Groups(self.timeline)

    def __call__(self, *records: CoordinatorRecord) -> Any:
        for record in records:
            CONSUMER_REPLAY.replay(self.groups, self.timeline, record)
        return self.groups.get("g")


@pytest.fixture
def replay() -> Replay:
    return Replay()


def test_records_create_a_group_and_tombstones_remove_it(replay: Replay) -> None:
    group = replay(
        group_epoch_record("g", 2, 77),
        member_metadata_record("g", MEMBER),
        target_assignment_record("g", "m", {T: frozenset({0})}),
        target_epoch_record("g", 2, 1234),
        current_assignment_record("g", MEMBER),
        pattern_record("g", "x", ResolvedPattern(frozenset({"t"}), 1, 2)),
    )
    assert isinstance(group, ConsumerGroup)
    assert (group.members["m"], group.targets["m"], group.epochs) == (MEMBER, {T: frozenset({0})}, (2, 77, 2, 1234))
    assert group.patterns["x"].topics == {"t"}
    assert replay(pattern_tombstone("g", "x")) is group
    assert not len(group.patterns)
    replay(*member_tombstones("g", "m"))
    assert group.is_empty
    assert not len(group.targets)
    assert replay(*group_tombstones(group)) is None


def test_assignment_record_without_member_metadata_creates_the_member(replay: Replay) -> None:
    group = replay(current_assignment_record("g", MEMBER))
    assert group.partition_epochs == {(T, 0): 2}
    assert replay(member_tombstones("g", "m")[0]).members["m"].epoch == -1


def test_tombstones_of_an_unknown_group_are_ignored(replay: Replay) -> None:
    assert replay(*member_tombstones("g", "m"), pattern_tombstone("g", "x")) is None


def test_consumer_group_replaces_a_simple_group_created_by_offsets(replay: Replay) -> None:
    replay.groups.put(ClassicGroup("g", 0))
    assert isinstance(replay(group_epoch_record("g", 2, 0)), ConsumerGroup)


def test_a_classic_group_is_not_replaced(replay: Replay) -> None:
    classic = ClassicGroup("g", 0)
    classic.protocol_type = "consumer"
    replay.groups.put(classic)
    assert replay(group_epoch_record("g", 2, 0)) is classic


def test_partition_metadata_record_from_before_kafka_4_1_is_tracked(replay: Replay) -> None:
    key = partition_metadata_tombstone("g").key
    group = replay(CoordinatorRecord(key, ConsumerGroupPartitionMetadataValue(topics=[])))
    assert group.has_partition_metadata
    assert not replay(partition_metadata_tombstone("g")).has_partition_metadata


def test_replay_handles_only_consumer_group_records() -> None:
    assert CONSUMER_REPLAY.concerns(group_epoch_record("g", 1, 0))
    assert not CONSUMER_REPLAY.concerns(classic_group_tombstone("g"))
