"""Tests GroupSpec, the input of the assignors."""

from pykbroker.broker.coordinator.group.assignor.spec import GroupSpec, SpecMember
from tests.broker.coordinator.group.consumer.plays import topic_id


def test_group_is_homogeneous_if_all_subscriptions_are_equal() -> None:
    one, other = frozenset({topic_id("t")}), frozenset({topic_id("u")})
    assert GroupSpec({}, {}).is_homogeneous
    assert GroupSpec({"a": SpecMember(one, {}), "b": SpecMember(one, {})}, {}).is_homogeneous
    assert not GroupSpec({"a": SpecMember(one, {}), "b": SpecMember(other, {})}, {}).is_homogeneous
