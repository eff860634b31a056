"""A member of a classic group."""

from pykbroker.broker.coordinator.group.classic.member import ClassicMember, heartbeat_timer


def member() -> ClassicMember:
    return ClassicMember("g", "m", None, "c", "/h", 1, 2, (("range", b"r"), ("sticky", b"s"), ("range", b"again")))


def test_member_returns_its_metadata_and_votes_for_its_preferred_protocol() -> None:
    assert member().metadata("range") == b"r"
    assert member().metadata("none") is None
    assert member().vote({"sticky"}) == "sticky"
    assert member().vote({"sticky", "range"}) == "range"
    assert not member().is_static


def test_member_awaiting_sync_needs_no_heartbeat_unless_it_is_new() -> None:
    subject = member()
    assert not subject.has_satisfied_heartbeat
    subject.awaiting_sync = []
    assert subject.has_satisfied_heartbeat
    subject.is_new = True
    assert not subject.has_satisfied_heartbeat


def test_heartbeat_timer_is_keyed_by_group_and_member() -> None:
    assert member().timer == heartbeat_timer("g", "m") != heartbeat_timer("m", "g")
