"""Checks that streams.version and group.coordinator.rebalance.protocols enable the streams protocol (KIP-1071)."""

from pykbroker.broker.metadata.features import STREAMS_VERSION
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode


def require_streams_protocol(broker: Services) -> None:
    """Raises KafkaError(UNSUPPORTED_VERSION) unless the streams protocol is enabled."""
    enabled = "streams" in broker.config.group_coordinator_rebalance_protocols
    if not enabled or not broker.image.features.level(STREAMS_VERSION):
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
