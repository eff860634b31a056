"""Tests conversion of consumer group state to and from records."""

from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup, ResolvedPattern
from pykbroker.broker.coordinator.group.consumer.member import ClassicMetadata, ConsumerMember
from pykbroker.broker.coordinator.group.consumer.records import (
    current_assignment_record,
    group_tombstones,
    member_metadata_record,
    member_tombstones,
    pattern_record,
    target_assignment_record,
    target_of,
    with_current_assignment,
    with_metadata,
)
from pykbroker.broker.coordinator.group.modern.member import MemberState
from pykbroker.broker.coordinator.log_records import decode_batches, encode_batch
from pykbroker.broker.coordinator.shard import CoordinatorRecord
from pykbroker.broker.coordinator.timeline import Timeline
from tests.broker.coordinator.group.consumer.plays import topic_id

T, U = topic_id("t"), topic_id("u")
MEMBER = ConsumerMember(
    "m",
    7,
    6,
    MemberState.UNREVOKED_PARTITIONS,
    "i",
    "r",
    9000,
    "client",
    "/10.0.0.1",
    frozenset({"t", "u"}),
    "x.*",
    "range",
    ClassicMetadata(100, (("range", b"a"), ("sticky", b""))),
    {T: {0: 5, 3: 7}},
    {U: {1: 2}},
)


def through_the_log(record: CoordinatorRecord) -> CoordinatorRecord:
    (entry, _) = decode_batches("group", bytes(encode_batch([record], 1, 0)))
    assert isinstance(entry.content, CoordinatorRecord)
    return entry.content


def test_member_metadata_round_trips() -> None:
    for member in (MEMBER, ConsumerMember("m")):
        value = through_the_log(member_metadata_record("g", member)).value
        assert (
            with_metadata(ConsumerMember("m"), value)._replace(
                epoch=member.epoch,
                previous_epoch=member.previous_epoch,
                state=member.state,
                owned=member.owned,
                revoking=member.revoking,
            )
            == member
        )


def test_current_assignment_round_trips() -> None:
    value = through_the_log(current_assignment_record("g", MEMBER)).value
    assert with_current_assignment(MEMBER._replace(epoch=0, owned={}, revoking={}), value) == MEMBER


def test_missing_assignment_epochs_default_to_the_member_epoch() -> None:
    value = current_assignment_record("g", MEMBER).value
    for row in value.assigned_partitions:
        row.assignment_epochs = None
    assert with_current_assignment(ConsumerMember("m"), value).owned == {T: {0: 7, 3: 7}}


def test_unrecognized_member_state_is_read_as_unknown() -> None:
    value = current_assignment_record("g", MEMBER).value
    value.state = 99
    assert with_current_assignment(MEMBER, value).state == MemberState.UNKNOWN


def test_target_assignment_and_pattern_round_trip() -> None:
    target = {T: frozenset({2, 0})}
    assert target_of(through_the_log(target_assignment_record("g", "m", target)).value) == target
    value = through_the_log(pattern_record("g", "x.*", ResolvedPattern(frozenset({"b", "a"}), 3, 4))).value
    assert (value.topics, value.version, value.timestamp) == (["a", "b"], 3, 4)


def names(records: list[CoordinatorRecord]) -> list[str]:
    assert all(record.value is None for record in records)
    return [type(row.key).__name__.removeprefix("ConsumerGroup").removesuffix("Key") for row in records]


def test_member_and_group_tombstones_are_in_the_expected_order() -> None:
    of_member = ["CurrentMemberAssignment", "TargetAssignmentMember", "MemberMetadata"]
    assert names(member_tombstones("g", "m")) == of_member
    group = ConsumerGroup("g", Timeline())
    assert names(group_tombstones(group)) == ["TargetAssignmentMetadata", "PartitionMetadata", "Metadata"]
    group.put_member(MEMBER)
    group.patterns["x.*"] = ResolvedPattern(frozenset(), 1, 1)
    records = group_tombstones(group, {"m": "n"})
    assert names(records) == [
        *of_member[:2],
        "TargetAssignmentMetadata",
        of_member[2],
        "RegularExpression",
        "PartitionMetadata",
        "Metadata",
    ]
    assert {getattr(row.key, "member_id", "n") for row in records} == {"n"}
