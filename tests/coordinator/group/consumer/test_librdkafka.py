"""librdkafka consumers get Kafka's heartbeat interval, and keep new partitions for that long."""

from functools import partial

import pytest

from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from tests.coordinator.group.consumer import plays
from tests.coordinator.group.consumer.plays import ConsumerPlay, receives
from tests.coordinator.group.plays import in_state
from tests.support.playbook import after, answered

ALL = {"t": [0, 1, 2, 3]}


def introduction(name: str, version: str) -> tuple[int, bytes]:
    return 3, bytes(ApiVersionsRequest(client_software_name=name, client_software_version=version).encode(3))


beat = partial(plays.beat, introduction=introduction("librdkafka", "2.16.0"))
joins = partial(plays.joins, introduction=introduction("librdkafka", "2.16.0"))


def first_member_with_all_partitions() -> ConsumerPlay:
    return ConsumerPlay() << joins("a") >> receives("a", 2, ALL)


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
    play << beat("a", 2, ALL) >> answered("a", assignment=None, heartbeat_interval_ms=5000)
    play << after(5) << beat("a", 2) >> receives("a", 2, {"t": [0, 1]})
    play << beat("a", 2, {"t": [0, 1]}) >> receives("a", 3)
    play << beat("b", 3) >> receives("b", 3, {"t": [2, 3]}) >> in_state("Stable")


def test_a_member_that_unsubscribes_revokes_new_partitions_immediately() -> None:
    first_member_with_all_partitions() << beat("a", 2, ALL, subscribed_topic_names=["u"]) >> receives("a", 2, {})


def test_with_an_interval_that_the_user_sets_the_group_behaves_as_in_kafka() -> None:
    play = ConsumerPlay(group_consumer_heartbeat_interval_ms=6000) << joins("a") >> receives("a", 2, ALL)
    play << joins("b") >> answered("b", heartbeat_interval_ms=6000)
    play << beat("a", 2, ALL) >> receives("a", 2, {"t": [0, 1]})
