"""Tests upgrades and downgrades between the classic and consumer protocols."""

from typing import Any

import pytest

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.classic.subscription import encode_assignment
from pykbroker.broker.coordinator.group.consumer.migration import SKIPPED_GENERATIONS
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from tests.broker.coordinator.group.consumer.plays import ConsumerPlay, beat, joins, receives, rejected, topic_id
from tests.broker.coordinator.group.consumer.test_classic_members import rejoins, subscription
from tests.broker.coordinator.group.plays import (
    Failure,
    alive,
    commit,
    commit_answered,
    committed,
    in_state,
    join,
    reload,
    sync,
)
from tests.support.playbook import after, answered


def classic(play: ConsumerPlay, assignment: bytes | None = None, **fields: Any) -> ConsumerPlay:
    """Forms a stable classic group whose only member, c, owns all four partitions."""
    if assignment is None:
        assignment = encode_assignment({topic_id("t"): range(4)}, play.image.topics, b"\0\1")
    play << join("c", version=3, **{"protocols": {"range": subscription()}, **fields}) << after(3)
    play >> answered("c", generation_id=1) << sync("c", {"c": assignment}) >> answered("c", error_code=0)
    return play


def test_first_consumer_protocol_member_upgrades_the_group() -> None:
    play = classic(ConsumerPlay())
    play << commit("c", 7) >> commit_answered("c")
    play << joins("a") >> receives("a", 2, {}) >> committed(7)
    member = play.consumers.members[play.ids["c"]]
    assert (member.epoch, member.uses_classic, play.assigned(play.ids["c"])) == (1, True, {"t": [0, 1, 2, 3]})
    play >> alive("c", E.REBALANCE_IN_PROGRESS)
    play << rejoins("c", 0, 1) >> answered("c", generation_id=2) << sync("c") >> answered("c", error_code=0)
    play << beat("a", 2, {}) >> receives("a", 2, {"t": [2, 3]}) >> in_state("Stable") << reload >> in_state("Stable")


def test_group_is_downgraded_when_the_last_consumer_protocol_member_leaves() -> None:
    play = classic(ConsumerPlay())
    play << joins("a") << beat("a", -1)
    assert isinstance(play.group, ClassicGroup)
    play >> in_state("PreparingRebalance") >> alive("c", E.ILLEGAL_GENERATION)
    play << rejoins("c") >> answered("c", generation_id=3, leader=play.ids["c"])
    play << sync("c", {"c": b""}) >> answered("c", error_code=0) >> in_state("Stable") << reload >> in_state("Stable")


def test_reload_after_a_downgrade_skips_generations() -> None:
    play = classic(ConsumerPlay())
    play << joins("a") << rejoins("c", 0, 1) >> answered("c", generation_id=2) << sync("c")
    play.take("c")
    play << beat("a", 2, {}) << beat("a", -1) << reload
    play >> alive("c", E.ILLEGAL_GENERATION) << rejoins("c") << after(60)
    play >> answered("c", generation_id=2 + SKIPPED_GENERATIONS + 1)


def test_group_is_downgraded_when_the_last_consumer_protocol_session_expires() -> None:
    play = classic(ConsumerPlay(), session=300_000)
    play << joins("a") << after(46)
    assert isinstance(play.group, ClassicGroup)


def test_upgrade_makes_members_with_a_pending_join_rejoin() -> None:
    play = classic(ConsumerPlay())
    play << join("d", version=3, protocols={"range": subscription()}) << joins("a")
    play >> answered("d", error_code=E.REBALANCE_IN_PROGRESS)


@pytest.mark.parametrize(
    ("settings", "fields"),
    [
        ({"group_consumer_migration_policy": "disabled"}, {}),
        ({"group_consumer_migration_policy": "downgrade"}, {}),
        ({"group_consumer_max_size": 0}, {}),
        ({}, {"protocol_type": "connect"}),
        ({}, {"protocols": {"range": b"\0"}}),
        ({}, {"assignment": b"\0\1\0"}),
        ({}, {"assignment": b"\0\1\0\0\0\0\0\0\0\1x"}),
    ],
)
def test_upgrade_is_rejected_for_incompatible_settings_or_members(
    settings: dict[str, Any], fields: dict[str, Any]
) -> None:
    play = classic(ConsumerPlay(**settings), **fields)
    play << joins("a") >> rejected("a", E.GROUP_ID_NOT_FOUND) >> in_state("Stable")
    play << beat("a", 1) >> rejected("a", E.GROUP_ID_NOT_FOUND)
    play << beat("a", -1) >> rejected("a", E.GROUP_ID_NOT_FOUND)


def test_upgrade_fails_if_two_classic_members_own_one_partition() -> None:
    """The dialogue two_classic_members_claim_one_partition shows that Kafka does the same."""
    play = ConsumerPlay()
    play << join("c", version=3, protocols={"range": subscription()})
    play << join("d", version=3, protocols={"range": subscription()}) << after(3) << after(3)
    play >> answered("c", generation_id=1, leader=play.ids["c"]) >> answered("d", generation_id=1)
    topics = play.image.topics
    first = encode_assignment({topic_id("t"): (0, 1, 2)}, topics, b"\0\1")
    second = encode_assignment({topic_id("t"): (2, 3)}, topics, b"\0\1")
    play << sync("c", {"c": first, "d": second}) << sync("d")
    play >> answered("c", assignment=first) >> answered("d", assignment=second)
    play << joins("a") >> rejected("a", E.UNKNOWN_SERVER_ERROR) >> in_state("Stable") >> alive("c") >> alive("d")


@pytest.mark.parametrize("settings", [{"group_consumer_migration_policy": "upgrade"}, {"group_max_size": 0}])
def test_downgrade_is_prevented_by_policy_or_size_limit(settings: dict[str, Any]) -> None:
    play = classic(ConsumerPlay())
    for name, value in settings.items():
        setattr(play.config, name, value)
    play << joins("a") << beat("a", -1)
    assert play.consumers.classic_count == 1


def test_failed_upgrade_write_leaves_a_classic_group() -> None:
    play = classic(ConsumerPlay())
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << joins("a") >> rejected("a", E.NOT_ENOUGH_REPLICAS) >> in_state("Stable") >> alive("c")
    play << joins("a") >> receives("a", 2, {})


def test_failed_downgrade_write_leaves_a_consumer_group() -> None:
    play = classic(ConsumerPlay())
    play << joins("a")
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << beat("a", -1)
    assert isinstance(play.inbox["a"][-1], Failure)
    assert play.consumers.classic_count == 1
    play << beat("a", -1)
    assert isinstance(play.group, ClassicGroup)


def test_consumer_group_replaces_an_empty_classic_group_and_keeps_its_offsets() -> None:
    play = ConsumerPlay()
    play << commit("x", 4, member=False) >> commit_answered("x") << joins("a") >> receives("a", 2, {"t": [0, 1, 2, 3]})
    play >> committed(4) << reload >> committed(4) >> in_state("Stable")


def test_classic_group_replaces_an_empty_consumer_group() -> None:
    play = ConsumerPlay()
    play << joins("a") << beat("a", -1)
    classic(play) >> in_state("Stable") << reload >> in_state("Stable")


def test_static_classic_member_replacing_the_last_consumer_downgrades_the_group() -> None:
    play = ConsumerPlay()
    play << joins("a", instance_id="i") >> receives("a", 2, {"t": [0, 1, 2, 3]})
    play << rejoins("c", instance="i", version=9) >> answered("c", error_code=0, generation_id=2)
    assert isinstance(play.group, ClassicGroup)
    play >> in_state("Stable") >> alive("c") << reload >> in_state("Stable")
    (member,) = play.group.members.values()
    assert member.assignment == encode_assignment({topic_id("t"): range(4)}, play.image.topics, b"\0\1")


def test_static_replacement_with_another_subscription_triggers_a_rebalance() -> None:
    play = ConsumerPlay({"t": 1, "u": 1})
    play << joins("a", "t", "u", instance_id="i")
    play << rejoins("c", instance="i", version=9) >> answered("c", error_code=0) >> in_state("PreparingRebalance")
