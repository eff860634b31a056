"""Tests the range assignor, which gives each member consecutive partitions of each topic."""

from pykbroker.broker.coordinator.group.assignor.range import assign_range
from pykbroker.broker.coordinator.group.assignor.spec import GroupSpec, SpecMember
from tests.broker.coordinator.group.consumer.plays import topic_id

T, U = topic_id("t"), topic_id("u")


def member(*topics: str, instance: str | None = None) -> SpecMember:
    return SpecMember(frozenset(map(topic_id, topics)), {}, instance)


def test_first_members_get_the_extra_partitions() -> None:
    spec = GroupSpec({"b": member("t", "u"), "a": member("t", "u")}, {T: 3, U: 1})
    assert assign_range(spec) == {"a": {T: {0, 1}, U: {0}}, "b": {T: {2}}}


def test_static_members_come_first_sorted_by_instance_id() -> None:
    spec = GroupSpec({"a": member("t"), "z": member("t", instance="2"), "b": member("t", instance="3")}, {T: 3})
    assert assign_range(spec) == {"z": {T: {0}}, "b": {T: {1}}, "a": {T: {2}}}


def test_only_subscribers_get_partitions() -> None:
    spec = GroupSpec({"a": member("t", "u"), "b": member("u"), "c": member()}, {T: 2, U: 4})
    assert assign_range(spec) == {"a": {T: {0, 1}, U: {0, 1}}, "b": {U: {2, 3}}, "c": {}}


def test_empty_group_gets_an_empty_assignment() -> None:
    assert assign_range(GroupSpec({}, {})) == {}
