"""librdkafka members get a short heartbeat interval only without a topic, and lose nothing by a timeout."""

from functools import partial
from typing import Any

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from tests.broker.coordinator.group.consumer import plays
from tests.broker.coordinator.group.consumer.plays import ConsumerPlay, receives, rejected
from tests.broker.coordinator.group.plays import in_state
from tests.support.playbook import after, answered

ALL = {"t": [0, 1, 2, 3]}


def introduction(name: str, version: str) -> tuple[int, bytes]:
    return 3, bytes(ApiVersionsRequest(client_software_name=name, client_software_version=version).encode(3))


beat = partial(plays.beat, introduction=introduction("librdkafka", "2.16.0"))
joins = partial(plays.joins, introduction=introduction("librdkafka", "2.16.0"))


def first_member_with_all_partitions(**settings: Any) -> ConsumerPlay:
    return ConsumerPlay(**settings) << joins("a") >> receives("a", 2, ALL)


@pytest.mark.parametrize(
    ("name", "version", "interval_ms"),
    [
        ("librdkafka", "2.16.0", 5000),
        ("confluent-kafka-go", "2.12.0", 5000),
        ("karafka", "v2.5.0-rdkafka-ruby-v0.22.0-librdkafka-v2.11.0", 5000),
        ("apache-kafka-java", "4.4.0", 100),
        ("kgo", "1.22.4", 100),
    ],
)
def test_only_librdkafka_gets_kafkas_interval(name: str, version: str, interval_ms: int) -> None:
    play = ConsumerPlay() << joins("a", introduction=introduction(name, version))
    play >> answered("a", heartbeat_interval_ms=interval_ms)


def test_new_partitions_are_kept_until_the_heartbeat_after_their_acknowledgement() -> None:
    play = first_member_with_all_partitions() << joins("b") >> answered("b")
    play << beat("a", 2, ALL) >> answered("a", assignment=None, heartbeat_interval_ms=4500)
    play << after(4.5) << beat("a", 2) >> receives("a", 2, {"t": [0, 1]})
    play << beat("a", 2, {"t": [0, 1]}) >> receives("a", 3)
    play << beat("b", 3) >> receives("b", 3, {"t": [2, 3]}) >> in_state("Stable")


def test_a_member_that_unsubscribes_revokes_new_partitions_immediately() -> None:
    first_member_with_all_partitions() << beat("a", 2, ALL, subscribed_topic_names=["u"]) >> receives("a", 2, {})


def test_with_an_interval_that_the_user_sets_the_group_behaves_as_in_kafka() -> None:
    play = ConsumerPlay(group_consumer_heartbeat_interval_ms=6000) << joins("a") >> receives("a", 2, ALL)
    play << joins("b") >> answered("b", heartbeat_interval_ms=6000)
    play << beat("a", 2, ALL) >> receives("a", 2, {"t": [0, 1]})


SHORT_ALLOWED = {"group_consumer_min_heartbeat_interval_ms": 100}


def member_without_topic() -> ConsumerPlay:
    return ConsumerPlay({}, **SHORT_ALLOWED) << joins("a") >> answered("a", member_epoch=2, heartbeat_interval_ms=1000)


def second_member_that_missed_its_partitions() -> ConsumerPlay:
    """Returns a group in which "b" has been sent partitions, without a new epoch that would reveal their loss."""
    play = first_member_with_all_partitions() << joins("b") >> receives("b", 3, {})
    play << beat("a", 2) >> answered("a") << beat("a", 2, {"t": [0, 1]}) >> answered("a")
    return play << beat("b", 3) >> receives("b", 3, {"t": [2, 3]})


def test_the_interval_is_short_until_the_topic_is_created() -> None:
    play = member_without_topic() << after(1) << beat("a", 2)
    play >> answered("a", assignment=None, heartbeat_interval_ms=1000)
    play.set_topics({"t": 4})
    play << beat("a", 2) >> answered("a", member_epoch=3, heartbeat_interval_ms=5000)


def test_an_idle_member_returns_to_kafkas_interval() -> None:
    member_without_topic() << after(10) << beat("a", 2) >> answered("a", heartbeat_interval_ms=5000)


def test_a_member_that_waits_for_a_revocation_gets_kafkas_interval() -> None:
    first_member_with_all_partitions(**SHORT_ALLOWED) << joins("b") >> answered("b", heartbeat_interval_ms=5000)


def test_a_member_with_a_pattern_gets_kafkas_interval() -> None:
    play = ConsumerPlay({}, **SHORT_ALLOWED) << joins("a", subscribed_topic_names=[], subscribed_topic_regex="t.*")
    play >> answered("a", heartbeat_interval_ms=5000)


def test_the_interval_is_long_until_the_last_partitions_are_revoked() -> None:
    play = first_member_with_all_partitions(**SHORT_ALLOWED) << beat("a", 2, ALL, subscribed_topic_names=["u"])
    play >> answered("a", heartbeat_interval_ms=5000)
    play << beat("a", 2, {}) >> answered("a", heartbeat_interval_ms=1000)


def test_a_member_that_has_reconnected_gets_kafkas_interval() -> None:
    member_without_topic() << beat("a", 2, port=1) >> answered("a", heartbeat_interval_ms=5000)


@pytest.mark.parametrize(
    ("settings", "interval_ms"),
    [
        ({}, 5000),
        ({"has_kafka_timing": True, **SHORT_ALLOWED}, 5000),
        ({"group_consumer_heartbeat_interval_ms": 5000}, 5000),
        ({"group_consumer_min_heartbeat_interval_ms": 3000}, 3000),
        ({"group_consumer_min_heartbeat_interval_ms": 50, "group_consumer_heartbeat_interval_ms": 50}, 50),
    ],
)
def test_settings_apply_to_a_member_without_partitions(settings: dict[str, Any], interval_ms: int) -> None:
    ConsumerPlay({}, **settings) << joins("a") >> answered("a", heartbeat_interval_ms=interval_ms)


@pytest.mark.parametrize("port", [0, 1], ids=["same connection", "new connection"])
def test_an_assignment_is_repeated_until_it_is_acknowledged(port: int) -> None:
    play = second_member_that_missed_its_partitions()
    for _ in range(2):
        play << beat("b", 3, port=port) >> receives("b", 3, {"t": [2, 3]})
    play << beat("b", 3, {"t": [2, 3]}, port=port) >> receives("b", 3)
    play << beat("b", 3, port=port) >> receives("b", 3)


def test_missed_partitions_are_delivered_before_they_are_revoked() -> None:
    play = second_member_that_missed_its_partitions()
    play << joins("c") >> answered("c") << joins("d") >> answered("d")
    play << beat("b", 3, port=1) >> receives("b", 3, {"t": [2, 3]})
    play << beat("b", 3, {"t": [2, 3]}, port=1) >> receives("b", 3)
    play << after(5) << beat("b", 3, port=1) >> receives("b", 3, {"t": [2]})


def test_a_late_heartbeat_from_a_closed_connection_revokes_nothing() -> None:
    play = first_member_with_all_partitions() << beat("a", 2, ALL, port=1) >> answered("a")
    play << joins("b") >> answered("b") << beat("a", 2) >> receives("a", 2, ALL)


def test_a_member_that_misses_its_new_epoch_repeatedly_is_not_fenced() -> None:
    play = member_without_topic()
    for partitions in (4, 5, 6):
        play.set_topics({"t": partitions})
        play << beat("a", 2) >> receives("a", 3, ALL)
    play << beat("a", 1) >> rejected("a", ErrorCode.FENCED_MEMBER_EPOCH)
