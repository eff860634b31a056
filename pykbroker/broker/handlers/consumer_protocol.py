"""Checks that group.version and group.coordinator.rebalance.protocols enable the consumer protocol (KIP-848)."""

from pykbroker.broker.metadata.features import GROUP_VERSION
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode


def require_consumer_protocol(broker: Services) -> None:
    """Raises KafkaError(UNSUPPORTED_VERSION) unless the consumer protocol is enabled."""
    enabled = "consumer" in broker.config.group_coordinator_rebalance_protocols
    if not enabled or not broker.image.features.level(GROUP_VERSION):
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
