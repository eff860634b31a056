"""Recognizes the clients that cannot use the adaptive initial delay, because a second rebalance harms them.

With their default settings, these clients fail if a member joins shortly after the first rebalance:

- franz-go does not commit the records of its latest poll when it gives up a partition, so they are read again.
- kafka-go can no longer commit a record that it has already buffered, so that record is read again.
- kafkajs logs every rebalance as an error.

A second rebalance can harm other clients too, depending on their settings. Their remedy is --kafka-timing, so do not
add clients here.

The listed clients get one wait of 3 s. Kafka waits another 3 s if a second member has joined, but pykbroker does not.
"""

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.classic.member import Protocols
    from pykbroker.broker.request import RequestContext

_FRANZ_GO: Final = b"\x04kgo"  # the software name (KIP-511), as a compact string
_KAFKAJS_ASSIGNORS: Final = ("RoundRobinAssigner", "NestReplyPartitionAssigner")
_KAFKAJS_API_VERSIONS: Final = 2  # the version of its ApiVersions request, which it omits on some connections
_KAFKA_GO_MAX_JOIN_VERSION: Final = 2
_KAFKA_GO_SUBSCRIPTION: Final = b"\0\1"  # version 1, which other clients send only with a later JoinGroup version


def needs_kafkas_delay(ctx: RequestContext, protocols: Protocols) -> bool:
    """Returns whether a JoinGroup is from franz-go, kafka-go or kafkajs. The last two send no software name."""
    version, _ = ctx.introduction or (None, b"")
    assignor, subscription = protocols[0] if protocols else ("", b"")
    is_kafka_go = ctx.api_version <= _KAFKA_GO_MAX_JOIN_VERSION and subscription.startswith(_KAFKA_GO_SUBSCRIPTION)
    is_kafkajs = version == _KAFKAJS_API_VERSIONS or assignor in _KAFKAJS_ASSIGNORS or ctx.client_id == "kafkajs"
    return is_franz_go(ctx.introduction) or is_kafka_go or is_kafkajs


def is_franz_go(introduction: tuple[int, bytes] | None) -> bool:
    """Returns whether a connection is from franz-go, given the version and body of its ApiVersions request."""
    return introduction is not None and introduction[1].startswith(_FRANZ_GO)
