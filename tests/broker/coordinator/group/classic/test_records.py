"""Tests conversion of classic groups to and from Kafka's records."""

from pykbroker.broker.coordinator.group.classic import records
from pykbroker.broker.coordinator.group.classic.replay import loaded_group
from pykbroker.protocol.persisted.group.group_metadata import GroupMetadataKey, GroupMetadataValue
from tests.broker.coordinator.group.plays import GroupPlay, stable


def test_group_round_trips_through_its_record() -> None:
    play = GroupPlay()
    play << stable("a", "b", protocols={"range": b"meta", "sticky": b"other"})
    group = play.group
    assignments = {member.member_id: member.assignment for member in group.members.values()}
    record = records.classic_group_record(group, assignments)
    assert (record.key, record.version) == (GroupMetadataKey(group="g"), 3)
    value = record.value
    assert isinstance(value, GroupMetadataValue)
    assert (value.protocol_type, value.generation, value.protocol, value.leader) == ("consumer", 1, "range", "a-1")
    assert [(row.member_id, row.subscription, row.assignment) for row in value.members] == [
        ("a-1", b"meta", b"a"),
        ("b-2", b"meta", b"b"),
    ]
    again = loaded_group("g", value)
    assert (again.state, again.leader_id, again.supported) == ("Stable", "a-1", {"range": 2})


def test_missing_rebalance_timeout_defaults_to_the_session_timeout() -> None:
    play = GroupPlay()
    play << stable("a", session=7000)
    value = records.classic_group_record(play.group, {play.ids["a"]: b""}).value
    assert isinstance(value, GroupMetadataValue)
    value.members[0].rebalance_timeout = -1
    assert loaded_group("g", value).rebalance_timeout_ms == 7000


def test_tombstone_has_the_group_key_and_no_value() -> None:
    assert records.classic_group_tombstone("g") == (GroupMetadataKey(group="g"), None, 0)
