"""Tests ConsumerGroupHeartbeat: the steps of a rebalance, the ways to leave a group, and the timeouts."""

import pytest

from pykbroker.broker.coordinator.group.modern.member import MemberState
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from tests.broker.coordinator.group.consumer.plays import ConsumerPlay, beat, joins, receives, rejected
from tests.broker.coordinator.group.plays import in_state, members, reload
from tests.support.playbook import after, answered, clock_set


def pair() -> ConsumerPlay:
    """Forms a stable group in epoch 3, in which a owns t-0 and t-1, and b owns t-2 and t-3."""
    play = ConsumerPlay()
    play << joins("a") >> receives("a", 2, {"t": [0, 1, 2, 3]})
    play << joins("b") >> receives("b", 3, {}) >> in_state("Reconciling")
    play << beat("a", 2, {"t": [0, 1, 2, 3]}) >> receives("a", 2, {"t": [0, 1]})
    play << beat("b", 3, {}) >> receives("b", 3, None)
    play << beat("a", 2, {"t": [0, 1]}) >> receives("a", 3, None)
    play << beat("b", 3, {}) >> receives("b", 3, {"t": [2, 3]}) >> in_state("Stable")
    return play


def test_partitions_move_after_they_are_revoked() -> None:
    play = pair()
    play << reload
    play << beat("a", 3) >> receives("a", 3) << beat("b", 3) >> receives("b", 3) >> in_state("Stable")


def test_full_heartbeat_gets_the_assignment_again() -> None:
    play = pair()
    full = {"rebalance_timeout_ms": 60_000, "subscribed_topic_names": ["t"]}
    play << beat("a", 3, {"t": [0, 1]}, **full) >> receives("a", 3, {"t": [0, 1]})


def test_previous_epoch_is_accepted_after_a_lost_response() -> None:
    play = ConsumerPlay()
    play << joins("a")
    play.take("a")
    play << beat("a", 2, subscribed_topic_names=["t", "u"]) >> receives("a", 3)
    play << beat("a", 2, {"t": [0]}) >> receives("a", 3)
    play << beat("a", 2, {"t": [0], "u": [0]}) >> rejected("a", E.FENCED_MEMBER_EPOCH)
    play << beat("a", 1, {"t": [0]}) >> rejected("a", E.FENCED_MEMBER_EPOCH)
    play << beat("a", 4, {"t": [0]}) >> rejected("a", E.FENCED_MEMBER_EPOCH)


def test_partitions_of_a_leaving_member_are_reassigned() -> None:
    play = pair()
    play << beat("b", -1) >> receives("b", -1) >> in_state("Assigning")
    play << beat("a", 3) >> receives("a", 4, {"t": [0, 1, 2, 3]}) >> in_state("Stable")
    play << beat("a", -1) >> receives("a", -1) >> in_state("Empty") << reload >> in_state("Empty")


def test_member_is_removed_when_its_session_expires() -> None:
    play = pair()
    play << after(30) << beat("a", 3) << after(20) >> in_state("Assigning")
    assert set(play.consumers.members) == {"a"}
    play << beat("b", 3) >> rejected("b", E.UNKNOWN_MEMBER_ID)


def test_session_expiry_is_retried_until_the_write_succeeds() -> None:
    """The offsets topic is temporarily below min.insync.replicas."""
    play = pair()
    play.log.failures += [KafkaError(E.NOT_ENOUGH_REPLICAS)] * 3
    play << after(30) << beat("a", 3) << after(16)
    assert set(play.consumers.members) == {"a", "b"}
    play << after(1)
    assert set(play.consumers.members) == {"a"}


def test_fencing_after_the_rebalance_timeout_is_retried_if_the_write_fails() -> None:
    play = ConsumerPlay()
    play << joins("a", rebalance_timeout_ms=10_000)
    play << joins("b")
    play << beat("a", 2, {"t": [0, 1, 2, 3]})
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << after(10.2)
    assert set(play.consumers.members) == {"a", "b"}
    play << after(0.5)
    assert set(play.consumers.members) == {"b"}


def test_member_whose_leave_failed_is_removed_by_its_session_timeout() -> None:
    """A leaving client does not retry."""
    play = pair()
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << beat("b", -1) >> rejected("b", E.NOT_ENOUGH_REPLICAS) << after(30) << beat("a", 3) << after(16)
    assert set(play.consumers.members) == {"a"}


def test_session_timeouts_restart_after_a_reload() -> None:
    play = pair()
    play << after(44) << reload << after(44)
    assert set(play.consumers.members) == {"a", "b"}
    play << after(2)
    assert play.consumers.is_empty


def test_member_that_does_not_revoke_in_time_is_fenced() -> None:
    play = ConsumerPlay()
    play << joins("a", rebalance_timeout_ms=10_000)
    play << joins("b")
    play << beat("a", 2, {"t": [0, 1, 2, 3]}) << after(5) << beat("a", 2, {"t": [0, 1, 2, 3]}) << after(4.9)
    assert set(play.consumers.members) == {"a", "b"}
    assert play.consumers.members["a"].state == MemberState.UNREVOKED_PARTITIONS
    play << after(0.2)
    assert set(play.consumers.members) == {"b"}


def test_the_rebalance_timeout_survives_a_reload_and_ends_with_the_revocation() -> None:
    play = ConsumerPlay()
    play << joins("a", rebalance_timeout_ms=10_000)
    play << joins("b") << beat("a", 2, {"t": [0, 1, 2, 3]}) << reload << after(9)
    play << beat("a", 2, {"t": [0, 1]}) << after(5)
    assert set(play.consumers.members) == {"a", "b"}


def test_new_target_assignment_waits_for_the_assignment_interval() -> None:
    play = ConsumerPlay(group_consumer_assignment_interval_ms=1000)
    play << joins("a") >> receives("a", 2, {"t": [0, 1, 2, 3]})
    play << joins("b") >> receives("b", 2, {}) >> in_state("Assigning")
    play << after(0.9) << beat("b", 2, {}) >> receives("b", 2) << after(0.2)
    play << beat("b", 2, {}) >> receives("b", 3) >> in_state("Reconciling")


def test_the_assignment_does_not_stall_when_the_clock_was_set_back() -> None:
    play = ConsumerPlay(group_consumer_assignment_interval_ms=1000)
    play << joins("a") >> receives("a", 2, {"t": [0, 1, 2, 3]})
    play << joins("b") >> receives("b", 2, {})
    play << clock_set(-7200) << after(1.1) << beat("b", 2, {}) >> receives("b", 3)


def test_assignment_follows_changes_of_subscribed_topics() -> None:
    play = pair()
    play.set_topics({"t": 4, "x": 1})
    play << beat("a", 3) >> receives("a", 3)
    play.set_topics({"t": 6})
    play << beat("a", 3) >> receives("a", 4, {"t": [0, 1, 4]})
    play.set_topics({})
    play << beat("b", 3) >> receives("b", 3, {})
    play << beat("b", 3, {}) >> receives("b", 5)
    assert play.consumers.epochs.metadata_hash == 0


@pytest.mark.slow
def test_returning_static_member_takes_over_its_assignment() -> None:
    play = ConsumerPlay()
    play << joins("a", instance_id="i") >> receives("a", 2, {"t": [0, 1, 2, 3]})
    play << joins("b", instance_id="i") >> rejected("b", E.UNRELEASED_INSTANCE_ID)
    play << beat("a", -2, instance_id="i") >> receives("a", -2)
    play << joins("c") >> receives("c", 3, {})
    play << joins("b", instance_id="i") >> receives("b", 3, {"t": [0, 1]})
    play << beat("a", 2, instance_id="i") >> rejected("a", E.FENCED_INSTANCE_ID)
    play << beat("c", 3, {}) >> receives("c", 3, {"t": [2, 3]})
    play << beat("b", 3, instance_id="x") >> rejected("b", E.UNKNOWN_MEMBER_ID)


def test_static_member_is_removed_on_session_expiry_or_permanent_leave() -> None:
    play = ConsumerPlay()
    play << joins("a", instance_id="i")
    play << beat("a", -2, instance_id="i") << after(46)
    assert play.consumers.is_empty
    play << joins("b", instance_id="i")
    play << beat("b", -1, instance_id="i")
    assert play.consumers.is_empty


def test_full_group_rejects_new_members() -> None:
    play = ConsumerPlay(group_consumer_max_size=1)
    play << joins("a") >> receives("a", 2, {"t": [0, 1, 2, 3]}) << joins("b") >> rejected("b", E.GROUP_MAX_SIZE_REACHED)
    play << joins("a") >> receives("a", 2, {"t": [0, 1, 2, 3]})


def test_unknown_group_or_member_is_rejected() -> None:
    play = ConsumerPlay()
    for epoch in (1, -1):
        play << beat("a", epoch) >> rejected("a", E.GROUP_ID_NOT_FOUND)
    play << joins("a")
    for epoch in (1, -1):
        play << beat("x", epoch) >> rejected("x", E.UNKNOWN_MEMBER_ID)


def test_failed_write_leaves_the_group_unchanged() -> None:
    play = ConsumerPlay()
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << joins("a") >> rejected("a", E.NOT_ENOUGH_REPLICAS)
    assert play.group is None
    play << joins("a") >> receives("a", 2, {"t": [0, 1, 2, 3]})
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << joins("b") >> rejected("b", E.NOT_ENOUGH_REPLICAS) << beat("a", 2) >> receives("a", 2)


def test_pattern_subscription_picks_up_new_topics() -> None:
    play = ConsumerPlay({"t1": 1, "t2": 1, "x": 1})
    pattern = {"subscribed_topic_names": None, "subscribed_topic_regex": "t.*"}
    play << joins("a", **{**pattern, "subscribed_topic_regex": "("}) >> rejected("a", E.INVALID_REGULAR_EXPRESSION)
    play << joins("a", **pattern) >> receives("a", 1, {}) << after(0.01)
    play << beat("a", 1, {}) >> receives("a", 2, {"t1": [0], "t2": [0]})
    play.set_topics({"t1": 1, "t2": 1, "t3": 2})
    play << beat("a", 2) >> receives("a", 2) << after(11) << beat("a", 2) >> receives("a", 2) << after(0.01)
    play << beat("a", 2) >> receives("a", 3, {"t1": [0], "t2": [0], "t3": [0, 1]})
    play << reload << beat("a", -1)
    assert not len(play.consumers.patterns)


def test_group_config_overrides_session_timeout_and_heartbeat_interval() -> None:
    from pykbroker.broker.metadata.image import GROUP_RESOURCE, ConfigsImage

    play = ConsumerPlay()
    own = {"consumer.session.timeout.ms": "60000", "consumer.heartbeat.interval.ms": "7000"}
    play.image = play.image._replace(configs=ConfigsImage({(GROUP_RESOURCE, "g"): own}))
    play << joins("a")
    assert play.take("a").heartbeat_interval_ms == 7000
    play << after(59)
    assert not play.consumers.is_empty
    play << after(2)
    assert play.consumers.is_empty


def test_members_without_an_id_get_one() -> None:
    play = ConsumerPlay()
    play << joins("a", member_id="", version=0)
    answer = play.take("a")
    assert len(answer.member_id) == 22
    play.ids["a"] = answer.member_id
    play >> members("a")


def test_a_member_that_waits_for_partitions_keeps_the_short_heartbeat_interval() -> None:
    play = ConsumerPlay() << joins("a") >> answered("a", heartbeat_interval_ms=100)
    play << after(20) << beat("a", 2) >> answered("a", heartbeat_interval_ms=5000)
    play << joins("b") >> answered("b", heartbeat_interval_ms=100)
    play << after(4) << beat("b", 3) >> answered("b", heartbeat_interval_ms=100)
