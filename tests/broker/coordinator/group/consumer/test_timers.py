"""Tests the session, rebalance, join and sync timers of consumer group members."""

from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember
from pykbroker.broker.coordinator.group.consumer.timers import JOIN, REBALANCE, SESSION, SYNC, MemberTimers
from pykbroker.broker.coordinator.group.modern.member import MemberState
from pykbroker.broker.coordinator.timers import Timers
from pykbroker.clock import ManualClock


def made() -> tuple[ManualClock, Timers, MemberTimers]:
    clock, timers = ManualClock(), Timers()
    return clock, timers, MemberTimers(clock, timers)


def test_revoking_member_has_a_rebalance_timer_for_its_epoch() -> None:
    clock, timers, members = made()
    member = ConsumerMember("m", epoch=4, state=MemberState.UNREVOKED_PARTITIONS, rebalance_timeout_ms=2000)
    members.after_step("g", member)
    assert timers.deadline((REBALANCE, "g", "m")) == clock.monotonic() + 2
    assert (members.rebalance_epoch("g", "m"), members.rebalance_epoch("g", "m")) == (4, None)
    members.after_step("g", member)
    members.after_step("g", member._replace(state=MemberState.STABLE))
    assert timers.deadline((REBALANCE, "g", "m")) is None
    assert members.rebalance_epoch("g", "m") is None


def test_repeated_rebalance_notice_does_not_extend_the_join_timer() -> None:
    clock, timers, members = made()
    member = ConsumerMember("m", rebalance_timeout_ms=2000)
    members.expect_join("g", member)
    first = timers.deadline((JOIN, "g", "m"))
    clock.advance(1)
    members.expect_join("g", member)
    assert timers.deadline((JOIN, "g", "m")) == first
    members.joined("g", "m")
    assert timers.deadline((JOIN, "g", "m")) is None


def test_forget_cancels_all_timers_of_a_member() -> None:
    _, timers, members = made()
    members.restart_session("g", "m", 1)
    members.expect_sync("g", "m", 1)
    assert timers.deadline((SYNC, "g", "m")) is not None
    members.synced("g", "m")
    assert timers.deadline((SYNC, "g", "m")) is None
    members.expect_join("g", ConsumerMember("m", rebalance_timeout_ms=1))
    members.forget("g", "m")
    assert not len(timers)
    assert timers.deadline((SESSION, "g", "m")) is None
