"""Tests the input of the assignor, and which parts of a new target assignment are stored."""

from pykbroker.broker.coordinator.group.assignor.spec import Assignment, Assignor, GroupSpec
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup, ResolvedPattern
from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember
from pykbroker.broker.coordinator.group.consumer.target_assignment import (
    ASSIGNORS,
    assignor_input,
    changed,
    new_targets,
    topic_ids,
)
from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.broker.coordinator.timeline import Timeline
from tests.broker.coordinator.group.consumer.plays import topic_id, topics_image

T, U = topic_id("t"), topic_id("u")
TOPICS = topics_image({"t": 2, "u": 1}).topics


def assigned(group: ConsumerGroup, member: ConsumerMember, assignor: Assignor) -> tuple[Partitions, dict[str, object]]:
    """Runs the assignor. Returns the target of `member`, and the changed targets by member id."""
    inputs = assignor_input(group, group.with_member(member))
    targets = new_targets(inputs, assignor, TOPICS)
    return targets[member.member_id], {row.member_id: target for row, target in changed(inputs, targets)}


def test_only_changed_targets_are_stored() -> None:
    group = ConsumerGroup("g", Timeline())
    a, b = ConsumerMember("a", topics=frozenset({"t"})), ConsumerMember("b", topics=frozenset({"t"}))
    group.put_member(a)
    group.targets["a"] = {T: frozenset({0})}
    assert assigned(group, b, ASSIGNORS["uniform"]) == ({T: {1}}, {"b": {T: {1}}})


def test_assignor_gets_subscriptions_targets_and_partition_counts() -> None:
    inputs: list[GroupSpec] = []

    def assignor(spec: GroupSpec) -> Assignment:
        inputs.append(spec)
        return {"b": {T: {1}, U: set()}}

    group = ConsumerGroup("g", Timeline())
    group.put_member(ConsumerMember("a", topics=frozenset({"gone"}), regex="u.*", instance_id="i", rack_id="r"))
    group.targets["a"] = {T: frozenset({0, 1})}
    group.patterns["u.*"] = ResolvedPattern(frozenset({"u"}), 1, 1)
    member = ConsumerMember("b", topics=frozenset({"t"}))
    assert assigned(group, member, assignor) == ({T: {1}}, {"a": {}, "b": {T: {1}}})
    (spec,) = inputs
    assert spec.sizes == {T: 2, U: 1}
    assert spec.members["a"] == ({U}, {T: {0, 1}}, "i", "r")
    assert spec.members["b"] == ({T}, {}, None, None)


def test_topic_ids_omits_nonexistent_topics() -> None:
    assert topic_ids(frozenset({"t", "gone"}), TOPICS) == {T}
