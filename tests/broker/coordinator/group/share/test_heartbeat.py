"""Tests ShareGroupHeartbeat: joining, leaving, epochs and timeouts."""

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from tests.broker.coordinator.group.consumer.plays import rejected
from tests.broker.coordinator.group.plays import in_state, reload
from tests.broker.coordinator.group.share.plays import SharePlay, asks_for, beat, fails, initializes, joins, receives
from tests.support.playbook import after


def alone(topics: dict[str, int] | None = None) -> SharePlay:
    """Forms a group in epoch 3 in which member a has all partitions of t."""
    play = SharePlay(topics)
    play << joins("a") >> receives("a", 2, {}) >> asks_for(2, t=[0, 1, 2, 3]) << initializes
    play << beat("a", 2) >> receives("a", 3, {"t": [0, 1, 2, 3]}) >> in_state("Stable")
    return play


def pair() -> SharePlay:
    """Forms a group in epoch 4 in which members a and b have two partitions each."""
    play = alone()
    play << joins("b") << beat("a", 3)
    play.take("a"), play.take("b")
    return play


def test_partitions_are_assigned_once_they_are_initialized() -> None:
    play = alone()
    play << beat("a", 3) >> receives("a", 3) << reload << beat("a", 3) >> receives("a", 3) >> asks_for(0)
    assert play.initialized() == {"t": [0, 1, 2, 3]}


def test_two_members_share_evenly() -> None:
    play = pair()
    first, second = (play.shares.members[name].assigned for name in "ab")
    rows = [partition for owned in (first, second) for rows in owned.values() for partition in rows]
    assert sorted(rows) == [0, 1, 2, 3]
    assert all(len(next(iter(owned.values()))) == 2 for owned in (first, second))
    assert play.shares.epochs[0] == play.shares.epochs.assignment == 4


def test_members_share_a_partition_if_there_are_too_few() -> None:
    play = SharePlay({"t": 1})
    play << joins("a") << initializes << beat("a", 2) << joins("b") << joins("c")
    assert [list(play.shares.members[name].assigned.values()) for name in "bc"] == [[frozenset({0})]] * 2


def test_full_heartbeat_gets_the_assignment_again() -> None:
    play = alone()
    play << beat("a", 3, "t") >> receives("a", 3, {"t": [0, 1, 2, 3]})
    play << joins("a") >> receives("a", 3, {"t": [0, 1, 2, 3]})


def test_previous_epoch_is_accepted_after_a_lost_response() -> None:
    play = alone()
    play << beat("a", 2) >> receives("a", 3)  # as if the response with epoch 3 had been lost
    play << beat("a", 1) >> rejected("a", E.FENCED_MEMBER_EPOCH)
    play << beat("a", 4) >> rejected("a", E.FENCED_MEMBER_EPOCH)


def test_unknown_group_or_member_is_rejected() -> None:
    play = SharePlay()
    play << beat("a", 1) >> rejected("a", E.GROUP_ID_NOT_FOUND)
    play << beat("a", -1) >> rejected("a", E.GROUP_ID_NOT_FOUND)
    play << joins("a") >> receives("a", 2, {})
    play << beat("b", 1) >> rejected("b", E.UNKNOWN_MEMBER_ID)
    play << beat("b", -1) >> rejected("b", E.UNKNOWN_MEMBER_ID)


def test_full_group_rejects_new_members() -> None:
    play = SharePlay(group_share_max_size=1)
    play << joins("a") >> receives("a", 2, {}) << joins("b") >> rejected("b", E.GROUP_MAX_SIZE_REACHED)
    play << joins("a") >> receives("a", 2, {})


def test_partitions_of_a_leaving_member_are_reassigned() -> None:
    play = pair()
    play << beat("b", -1) >> receives("b", -1) >> in_state("Stable")
    play << beat("a", 4) >> receives("a", 5, {"t": [0, 1, 2, 3]})
    play << beat("a", -1) >> receives("a", -1) >> in_state("Empty") << reload >> in_state("Empty")
    assert play.initialized() == {"t": [0, 1, 2, 3]}
    play << joins("c") >> receives("c", 7, {"t": [0, 1, 2, 3]})


def test_assignment_epoch_catches_up_when_the_last_member_leaves() -> None:
    """The group is then described as up to date, and the next member does not wait for the assignment interval."""
    play = pair()
    play << beat("b", -1)
    assert play.shares.epochs.assignment < play.shares.epochs.group
    play << beat("a", -1)
    epochs = play.shares.epochs
    assert (epochs.assignment, epochs.assigned_at) == (epochs.group, 0)


def test_member_is_removed_when_its_session_expires() -> None:
    play = pair()
    play << after(30) << beat("a", 4) << after(20)
    assert set(play.shares.members) == {"a"}
    play << beat("b", 4) >> rejected("b", E.UNKNOWN_MEMBER_ID)


def test_session_expiry_is_retried_until_the_write_succeeds() -> None:
    """The offsets topic is temporarily below min.insync.replicas."""
    play = pair()
    play.log.failures += [KafkaError(E.NOT_ENOUGH_REPLICAS)] * 3
    play << after(30) << beat("a", 4) << after(16)
    assert set(play.shares.members) == {"a", "b"}
    play << after(1)
    assert set(play.shares.members) == {"a"}


def test_member_whose_leave_failed_is_removed_by_its_session_timeout() -> None:
    """A leaving client does not retry."""
    play = pair()
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << beat("b", -1) >> rejected("b", E.NOT_ENOUGH_REPLICAS) << after(30) << beat("a", 4) << after(16)
    assert set(play.shares.members) == {"a"}


def test_session_timeouts_restart_after_a_reload() -> None:
    play = pair()
    play << after(44) << reload << after(44)
    assert set(play.shares.members) == {"a", "b"}
    play << after(2)
    assert play.shares.is_empty


def test_changed_subscription_initializes_the_new_topic() -> None:
    play = alone({"t": 4, "u": 1})
    play << beat("a", 3, "u") >> receives("a", 4, {}) >> asks_for(4, u=[0]) << initializes
    play << beat("a", 4) >> receives("a", 5, {"u": [0]})


def test_added_partition_is_initialized_at_offset_0() -> None:
    """Records that were produced before the group noticed the partition must be delivered too."""
    play = alone()
    play.set_topics({"t": 5})
    play << beat("a", 3) >> receives("a", 4) >> asks_for(4, start=0, t=[4]) << initializes
    play << beat("a", 4) >> receives("a", 5, {"t": [0, 1, 2, 3, 4]})


def test_topic_created_after_the_join_is_initialized() -> None:
    play = SharePlay({})
    play << joins("a") >> receives("a", 2, {}) >> asks_for(0)
    play.set_topics({"t": 1})
    play << beat("a", 2) >> receives("a", 3) >> asks_for(3, t=[0])


def test_new_target_assignment_waits_for_the_assignment_interval() -> None:
    play = SharePlay(group_share_assignment_interval_ms=1000)
    play << joins("a") >> receives("a", 2, {}) << initializes << beat("a", 2) >> receives("a", 2)
    play << beat("a", 2) >> receives("a", 2) << after(1.1) << beat("a", 2) >> receives("a", 3, {"t": [0, 1, 2, 3]})


def test_failed_initialization_is_retried_at_the_next_heartbeat() -> None:
    play = SharePlay()
    play << joins("a") >> receives("a", 2, {}) << fails
    assert play.shares.states is not None
    assert not play.shares.states.initializing
    play << beat("a", 2) >> receives("a", 2) >> asks_for(2, t=[0, 1, 2, 3]) << initializes
    play << beat("a", 2) >> receives("a", 3, {"t": [0, 1, 2, 3]})


def test_initialization_without_a_response_is_retried_after_a_timeout() -> None:
    play = SharePlay()
    play << joins("a") >> receives("a", 2, {})
    play.asked.clear()
    play << after(20) << beat("a", 2) >> receives("a", 2) >> asks_for(0)
    play << after(11) << beat("a", 2) >> receives("a", 2) >> asks_for(2, start=0, t=[0, 1, 2, 3])


def test_initialization_timeout_restarts_after_a_reload() -> None:
    play = SharePlay()
    play << joins("a") >> receives("a", 2, {}) << after(20) << reload
    play.asked.clear()
    (
        play
        << beat("a", 2)
        >> receives("a", 2)
        >> asks_for(0)
        << after(29)
        << beat("a", 2)
        >> receives("a", 2)
        >> asks_for(0)
    )
    play << after(2) << beat("a", 2) >> receives("a", 2) >> asks_for(2, start=0, t=[0, 1, 2, 3])


def test_failed_join_write_starts_no_initialization() -> None:
    play = SharePlay()
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << joins("a") >> rejected("a", E.NOT_ENOUGH_REPLICAS) >> asks_for(0)
    assert play.group is None
    play << joins("a") >> receives("a", 2, {}) >> asks_for(2, t=[0, 1, 2, 3])


def test_response_and_initialization_wait_for_the_commit() -> None:
    play = SharePlay()
    play.log.auto_commit = False
    play << joins("a")
    assert not play.unread()
    assert not play.asked
    play.log.commit(next(iter(play.log.batches)))
    play >> receives("a", 2, {}) >> asks_for(2, t=[0, 1, 2, 3])
