"""Checks that share.version enables share groups (KIP-932). Kafka: KafkaApis.isShareGroupProtocolEnabled."""

from pykbroker.errors import KafkaError
from pykbroker.metadata.features import SHARE_VERSION
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.services import Services


def require_share_protocol(broker: Services) -> None:
    """Raises KafkaError(UNSUPPORTED_VERSION) unless share groups are enabled."""
    if not broker.image.features.level(SHARE_VERSION):
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
