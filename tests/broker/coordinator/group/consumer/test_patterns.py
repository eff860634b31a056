"""Tests when and how regex subscriptions are resolved to topics."""

from typing import Any

import pytest

from pykbroker.broker.coordinator.group.consumer import patterns as consumer_patterns
from pykbroker.broker.coordinator.group.group_shard import GroupShard
from pykbroker.broker.metadata.image import AclImage
from pykbroker.broker.security.authorizer import StandardAuthorizer
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode as E
from tests.broker.coordinator.group.consumer.plays import ConsumerPlay, beat, joins, receives, rejected
from tests.broker.coordinator.group.plays import reload
from tests.support.playbook import after, clock_set


def by(regex: str, *names: str) -> dict[str, Any]:
    return {"subscribed_topic_names": list(names), "subscribed_topic_regex": regex}


def resolved(play: ConsumerPlay) -> dict[str, set[str]]:
    return {regex: set(pattern.topics) for regex, pattern in play.consumers.patterns.items()}


def test_topic_names_and_a_pattern_are_combined() -> None:
    play = ConsumerPlay({"t1": 1, "x": 1, "y": 1})
    play << joins("a", **by("t.", "x")) >> receives("a", 2, {"x": [0]}) << after(0.01)
    play << beat("a", 2) >> receives("a", 3, {"t1": [0], "x": [0]})
    assert resolved(play) == {"t.": {"t1"}}


def test_already_resolved_pattern_is_reused_for_a_new_member() -> None:
    play = ConsumerPlay({"t1": 2})
    play << joins("a", **by("t.")) << after(0.01)
    play.take("a")
    play << beat("a", 1) >> receives("a", 2, {"t1": [0, 1]})
    play << joins("b", **by("t.")) >> receives("b", 3, {})
    play << beat("b", -1) << beat("a", -1)
    assert resolved(play) == {}


def test_many_topics_are_matched_in_several_slices() -> None:
    names = [f"t{i}" for i in range(2 * consumer_patterns._SLICE + 1)]
    play = ConsumerPlay(dict.fromkeys(names, 1))
    play << joins("a", **by("t.*9"))
    play.take("a")
    assert resolved(play) == {}
    play << after(1)
    assert resolved(play) == {"t.*9": {name for name in names if name.endswith("9")}}


def test_pattern_is_resolved_again_only_after_ten_seconds_and_a_new_topic() -> None:
    play = ConsumerPlay({"t1": 1})
    play << joins("a", **by("t.")) << after(0.01)
    play.set_topics({"t1": 1, "t2": 1})
    play << beat("a", 1) << after(9) << beat("a", 2) << after(0.01)
    assert resolved(play) == {"t.": {"t1"}}
    play << after(1) << beat("a", 2) << after(0.01)
    assert resolved(play) == {"t.": {"t1", "t2"}}
    play << beat("a", 2)
    before = play.log.end(play.context.tp)
    play << after(20) << beat("a", 3) << after(0.01) << beat("a", 3) << after(11) << beat("a", 3) << after(0.01)
    assert play.log.end(play.context.tp) == before


def test_patterns_are_refreshed_at_the_refresh_interval() -> None:
    play = ConsumerPlay({"t1": 1}, group_consumer_regex_refresh_interval_ms=20_000)
    play << joins("a", **by("t.")) << after(0.01) << beat("a", 1)
    timestamp = play.consumers.patterns["t."].timestamp
    play << after(19) << beat("a", 2) << after(2) << beat("a", 2) << after(0.01)
    assert play.consumers.patterns["t."].timestamp > timestamp


@pytest.mark.parametrize("seconds", [-7200, 8 * 3600])
def test_patterns_do_not_stall_when_the_clock_was_set(seconds: float) -> None:
    play = ConsumerPlay({"t1": 1})
    play << joins("a", **by("t.")) << after(0.01) << beat("a", 1)
    play.set_topics({"t1": 1, "t2": 1})
    play << clock_set(seconds) << after(11) << beat("a", 2) << after(0.01)
    assert resolved(play) == {"t.": {"t1", "t2"}}


def test_changed_pattern_replaces_the_old_one() -> None:
    play = ConsumerPlay({"t1": 1, "u1": 1})
    play << joins("a", **by("t.")) << after(0.01) << beat("a", 1)
    play.unread()
    play.inbox.clear()
    play << after(11) << beat("a", 2, {"t1": [0]}, subscribed_topic_regex="u.") >> receives("a", 2, {})
    assert resolved(play) == {}
    play << after(0.01)
    assert resolved(play) == {"u.": {"u1"}}
    play << beat("a", 2, {}) >> receives("a", 3, {"u1": [0]})
    play << beat("a", 3, subscribed_topic_regex="") >> receives("a", 3, {})
    assert resolved(play) == {}
    play << beat("a", 3, subscribed_topic_regex="[") >> rejected("a", E.INVALID_REGULAR_EXPRESSION)


def test_pattern_is_dropped_if_its_member_leaves_before_resolution() -> None:
    play = ConsumerPlay({"t1": 1})
    play << joins("a", **by("t.")) << beat("a", -1) << after(0.01)
    assert resolved(play) == {}


def test_new_coordinator_resolves_unresolved_patterns() -> None:
    play = ConsumerPlay({"t1": 1})
    play << joins("a", **by("t.")) << reload << beat("a", 1) << after(0.01)
    assert resolved(play) == {"t.": {"t1"}}


def test_resolution_is_retried_after_a_failed_write() -> None:
    play = ConsumerPlay({"t1": 1})
    play << joins("a", **by("t."))
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << after(0.01)
    assert resolved(play) == {}
    play << beat("a", 1) << after(0.01)
    assert resolved(play) == {"t.": {"t1"}}


class GuardedPlay(ConsumerPlay):
    """A scenario with ACLs: 10.0.0.1 may describe only topics that start with `t`, and 10.0.0.2 all topics."""

    def new_shard(self) -> GroupShard:
        rules = [(PatternType.PREFIXED, "t", "10.0.0.1"), (PatternType.LITERAL, "*", "10.0.0.2")]
        acls = {
            Uuid.random(): AclImage(
                ResourceType.TOPIC, name, kind, "User:*", host, AclOperation.DESCRIBE, AclPermissionType.ALLOW
            )
            for kind, name, host in rules
        }
        authorizer = StandardAuthorizer(lambda: acls, (), allow_if_no_acl=False)
        return GroupShard(self.config, self.clock, image=lambda: self.image, authorizer=authorizer)


def test_topics_that_the_member_may_not_describe_are_left_out() -> None:
    """The permissions of the member whose heartbeat triggers the refresh apply to the whole group."""
    play = GuardedPlay({"t1": 1, "u1": 1}, group_consumer_regex_refresh_interval_ms=20_000)
    play << joins("a", **by(".1")) << after(0.01)
    assert resolved(play) == {".1": {"t1"}}
    play << after(21) << beat("a", 1, host="10.0.0.2") << after(0.01)
    assert resolved(play) == {".1": {"t1", "u1"}}


def test_an_unrelated_topic_does_not_bump_the_epoch_while_a_pattern_is_unresolved() -> None:
    play = ConsumerPlay({"t1": 1})
    play << joins("a", **by("t.")) << after(0.01) << beat("a", 1)
    play.set_topics({"t1": 1, "other": 1})
    play << beat("a", 2, **by("t1"))
    assert play.consumers.epochs.group == 2
