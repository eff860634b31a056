"""Parses and encodes the subscriptions and assignments of the classic consumer protocol (ConsumerProtocol)."""

from collections.abc import Iterable
from struct import Struct
from typing import TYPE_CHECKING, Final

from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.primitives import read_int16

if TYPE_CHECKING:
    from collections.abc import Mapping

    from pykbroker.broker.metadata.topics import TopicsImage
    from pykbroker.ids import Uuid
    from pykbroker.protocol.embedded.consumer_protocol import (
        ConsumerProtocolAssignment,
        ConsumerProtocolSubscription,
    )

CONSUMER: Final = "consumer"
HIGHEST_VERSION: Final = 3
_INT16: Final = Struct(">h")


def subscribed_topics(subscriptions: Iterable[bytes | None]) -> frozenset[str] | None:
    """Returns the topics of all `subscriptions`, or None if any of them is malformed."""
    topics: set[str] = set()
    try:
        for subscription in subscriptions:
            topics.update(parse_topics(subscription or b""))
    except (MalformedFrame, KafkaError):
        return None
    return frozenset(topics)


def parse_topics(subscription: bytes) -> list[str]:
    """Parses only the topics, because kafka-go omits the later fields of its version. Raises MalformedFrame."""
    from pykbroker.protocol.embedded.consumer_protocol import ConsumerProtocolSubscription

    _, position = _version(subscription)
    # Decode as version 0, which is a prefix of all versions and contains the topics.
    return ConsumerProtocolSubscription.decode(subscription, 0, position)[0].topics


def parse_subscription(data: bytes) -> ConsumerProtocolSubscription:
    """Parses a subscription, ignoring fields that newer versions append. Raises MalformedFrame."""
    from pykbroker.protocol.embedded.consumer_protocol import ConsumerProtocolSubscription

    version, position = _version(data)
    return ConsumerProtocolSubscription.decode(data, version, position)[0]


def parse_assignment(data: bytes) -> ConsumerProtocolAssignment:
    """Parses an assignment. Raises MalformedFrame."""
    from pykbroker.protocol.embedded.consumer_protocol import ConsumerProtocolAssignment

    version, position = _version(data)
    return ConsumerProtocolAssignment.decode(data, version, position)[0]


def encode_assignment(partitions: Mapping[Uuid, Iterable[int]], topics: TopicsImage, subscription: bytes) -> bytes:
    """Encodes an assignment in the version of the member's `subscription`. Omits deleted topics."""
    from pykbroker.protocol.embedded.consumer_protocol import ConsumerProtocolAssignment, TopicPartition

    version, _ = _version(subscription)
    entries = [
        TopicPartition(topic=topic.name, partitions=sorted(indexes))
        for topic_id, indexes in partitions.items()
        if (topic := topics.by_id(topic_id)) is not None
    ]
    return _INT16.pack(version) + bytes(ConsumerProtocolAssignment(assigned_partitions=entries).encode(version))


def reported_partitions(
    subscription: ConsumerProtocolSubscription, topics: TopicsImage
) -> dict[Uuid, frozenset[int]]:
    """Returns the partitions that a classic member reports as owned, by topic id. Omits unknown topics."""
    return {
        topics.by_name[entry.topic].id: frozenset(entry.partitions)
        for entry in subscription.owned_partitions
        if entry.topic in topics
    }


def _version(data: bytes) -> tuple[int, int]:
    """Returns (version to decode with, position after the version field)."""
    version, position = read_int16(data, 0)
    if version < 0:
        raise MalformedFrame(f"consumer protocol version {version}", 0)
    return min(version, HIGHEST_VERSION), position
