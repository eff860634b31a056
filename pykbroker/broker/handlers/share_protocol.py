"""Checks that share.version enables share groups (KIP-932). Kafka: KafkaApis.isShareGroupProtocolEnabled."""

from pykbroker.broker.metadata.features import SHARE_VERSION
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode


def require_share_protocol(broker: Services) -> None:
    """Raises KafkaError(UNSUPPORTED_VERSION) unless share groups are enabled."""
    if not broker.image.features.level(SHARE_VERSION):
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
