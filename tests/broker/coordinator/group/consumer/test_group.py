"""Tests the state of ConsumerGroup and the indexes that it derives from its members."""

import pytest

from pykbroker.broker.coordinator.group.consumer.group import (
    ASSIGNING,
    RECONCILING,
    ConsumerGroup,
    ResolvedPattern,
)
from pykbroker.broker.coordinator.group.consumer.member import ClassicMetadata, ConsumerMember
from pykbroker.broker.coordinator.group.modern.group import EMPTY, STABLE, Epochs
from pykbroker.broker.coordinator.group.modern.member import MemberState
from pykbroker.broker.coordinator.timeline import Timeline
from pykbroker.errors import KafkaError
from tests.broker.coordinator.group.consumer.plays import topic_id

T = topic_id("t")
CLASSIC = ClassicMetadata(1, (("range", b""), ("sticky", b"")))


@pytest.fixture
def group() -> ConsumerGroup:
    return ConsumerGroup("g", Timeline())


def test_state_is_derived_from_epochs_and_members(group: ConsumerGroup) -> None:
    assert (group.state, group.epochs.group, group.epochs.assignment) == (EMPTY, 1, 1)
    group.put_member(ConsumerMember("a", epoch=1))
    assert group.state == STABLE
    group.epochs = Epochs(group=2)
    assert group.state == ASSIGNING
    group.epochs = Epochs(group=2, assignment=2)
    assert group.state == RECONCILING
    group.put_member(ConsumerMember("a", epoch=2, state=MemberState.UNREVOKED_PARTITIONS))
    assert group.state == RECONCILING


def test_committed_state_excludes_uncommitted_changes() -> None:
    timeline = Timeline()
    group = ConsumerGroup("g", timeline)
    group.put_member(ConsumerMember("a", epoch=1))
    assert (group.state, group.committed_state, group.committed_members()) == (STABLE, EMPTY, [])
    timeline.commit(1)
    assert group.committed_state == STABLE
    timeline.offset = 1
    group.epochs = Epochs(group=2)
    assert (group.committed_epochs.group, group.committed_state, group.state) == (1, STABLE, ASSIGNING)


def test_partition_epochs_track_the_current_owner(group: ConsumerGroup) -> None:
    group.put_member(ConsumerMember("a", epoch=3, owned={T: {0: 1}}, revoking={T: {1: 1}}))
    assert group.partition_epochs == {(T, 0): 3, (T, 1): 3}
    group.put_member(ConsumerMember("a", epoch=4, owned={T: {0: 1}}))
    assert group.partition_epochs == {(T, 0): 4}
    # After compaction, the log may assign the partition to b before it shows that a revoked it.
    group.put_member(ConsumerMember("b", epoch=5, owned={T: {0: 5}}))
    group.put_member(ConsumerMember("a", epoch=5))
    assert group.partition_epochs == {(T, 0): 5}
    group.put_member(ConsumerMember("b", epoch=-2, owned={T: {0: 0}}))
    assert group.partition_epochs == {(T, 0): -2}
    group.remove_member("b")
    assert group.partition_epochs == {}
    group.remove_member("nobody")


def test_static_member_is_found_and_replaced_by_instance_id(group: ConsumerGroup) -> None:
    group.put_member(ConsumerMember("a", instance_id="i"))
    group.targets["a"] = {T: frozenset({0})}
    assert group.static_member("i") == ConsumerMember("a", instance_id="i")
    assert (group.static_member(None), group.static_member("j")) == (None, None)
    replacing = ConsumerMember("b", instance_id="i")
    assert group.target(replacing) == {T: frozenset({0})}
    assert group.with_member(replacing) == [replacing]
    group.put_member(replacing)
    group.remove_member("a")
    assert group.static_members == {"i": "b"}


def test_with_member_replaces_or_appends_the_member(group: ConsumerGroup) -> None:
    a, b = ConsumerMember("a"), ConsumerMember("b")
    group.put_member(a)
    group.put_member(b)
    assert group.with_member(a._replace(epoch=1)) == [a._replace(epoch=1), b]
    assert group.with_member(ConsumerMember("c")) == [a, b, ConsumerMember("c")]


def test_subscription_combines_topic_names_and_resolved_patterns(group: ConsumerGroup) -> None:
    member = ConsumerMember("a", topics=frozenset({"t"}), regex="u.*")
    group.put_member(member)
    assert (group.topics_of(member), group.regex_counts) == (frozenset({"t"}), {"u.*": 1})
    group.patterns["u.*"] = ResolvedPattern(frozenset({"u1"}), 1, 1)
    assert group.topics_of(member) == {"t", "u1"}
    assert [group.is_subscribed_to(topic) for topic in ("t", "u1", "u2")] == [True, True, False]
    group.put_member(member._replace(regex=""))
    assert group.regex_counts == {}


def test_preferred_assignor_is_the_one_with_the_most_votes(group: ConsumerGroup) -> None:
    rows = [ConsumerMember("a", assignor="range"), ConsumerMember("b", assignor="uniform"), ConsumerMember("c")]
    assert group.preferred_assignor(rows[2:]) is None
    assert group.preferred_assignor([*rows, rows[0]]) == "range"


def test_group_tracks_the_protocols_of_its_classic_members(group: ConsumerGroup) -> None:
    assert not group.supports_classic("consumer", [])
    assert group.supports_classic("consumer", ["any"])
    group.put_member(ConsumerMember("a"))
    group.put_member(ConsumerMember("b", classic=CLASSIC))
    assert (group.classic_count, group.classic_protocols) == (1, {"range": 1, "sticky": 1})
    assert group.supports_classic("consumer", ["x", "sticky"])
    assert not group.supports_classic("consumer", ["x"])
    assert not group.supports_classic("connect", ["range"])
    group.remove_member("b")
    assert group.classic_protocols == {}


def test_member_waits_while_another_owns_its_target_partition(group: ConsumerGroup) -> None:
    member = ConsumerMember("a", epoch=2, owned={T: {0: 2}})
    group.put_member(member)
    group.targets["a"] = {T: frozenset({0, 1})}
    assert not group.waits_for_others(member)
    group.put_member(ConsumerMember("b", epoch=1, owned={T: {1: 1}}))
    assert group.waits_for_others(member)


def test_lookup_of_an_unknown_member_raises(group: ConsumerGroup) -> None:
    with pytest.raises(KafkaError, match=r"Member x is not a member of group g\."):
        group.member("x")
