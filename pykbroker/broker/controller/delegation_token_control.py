"""Creates, renews and expires delegation tokens (DelegationTokenControlManager).

Times are milliseconds since 1970.
"""

import hmac
from typing import TYPE_CHECKING, Final

from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.features import allows_delegation_tokens
from pykbroker.broker.metadata.image import DelegationTokenImage, MetadataImage
from pykbroker.broker.security.delegation_tokens import token_hmac
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.persisted.metadata.delegation_token_record import DelegationTokenRecord
from pykbroker.protocol.persisted.metadata.remove_delegation_token_record import RemoveDelegationTokenRecord

if TYPE_CHECKING:
    from collections.abc import Sequence

    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.protocol.message import Message

# Computing this many HMACs takes under a millisecond. The number is used to estimate whether the search for a token by
# its HMAC must run in a thread.
HMACS_PER_WORK_ITEM: Final = 100
_LATEST: Final = 2**63 - 1


def create_token(
    image: MetadataImage,
    config: BrokerConfig,
    now: int,
    *,
    owner: str,
    requester: str,
    renewers: Sequence[str],
    max_lifetime: int,
) -> ControllerResult[DelegationTokenImage]:
    """Creates a token. A `max_lifetime` of 0 or less means the configured maximum. Raises KafkaError."""
    _secret_key(image, config)
    max_duration = config.delegation_token_max_lifetime_ms
    end = min(now + (min(max_duration, max_lifetime) if max_lifetime > 0 else max_duration), _LATEST)
    token = DelegationTokenImage(
        token_id=str(Uuid.random()),
        owner=owner,
        requester=requester,
        renewers=tuple(renewers),
        issue_timestamp=now,
        max_timestamp=end,
        expiration_timestamp=min(end, now + config.delegation_token_expiry_time_ms),
    )
    return ControllerResult([_record(token)], token)


def renew_token(
    image: MetadataImage, config: BrokerConfig, now: int, *, principal: str, secret: bytes, period: int
) -> ControllerResult[int]:
    """Renews the token whose HMAC is `secret` and returns its new expiry time.

    A `period` of 0 or less means the configured default. Raises KafkaError.
    """
    token = _find(image, _secret_key(image, config), secret)
    if _has_expired(token, now):
        raise KafkaError(ErrorCode.DELEGATION_TOKEN_EXPIRED)
    _check_renewer(token, principal)
    usual = config.delegation_token_expiry_time_ms
    return _expiring(token, now + (min(usual, period) if period > 0 else usual))


def expire_token(
    image: MetadataImage, config: BrokerConfig, now: int, *, principal: str, secret: bytes, period: int
) -> ControllerResult[int]:
    """Sets and returns the token's expiry time. A negative `period` removes it immediately. Raises KafkaError."""
    token = _find(image, _secret_key(image, config), secret)
    _check_renewer(token, principal)
    if period < 0:
        return ControllerResult([RemoveDelegationTokenRecord(token_id=token.token_id)], now)
    if _has_expired(token, now):
        raise KafkaError(ErrorCode.DELEGATION_TOKEN_EXPIRED)
    return _expiring(token, now + period)


def remove_expired(image: MetadataImage, now: int) -> ControllerResult[None]:
    """Removes all expired tokens."""
    expired = [token for token in image.delegation_tokens.values() if _has_expired(token, now)]
    return ControllerResult([RemoveDelegationTokenRecord(token_id=token.token_id) for token in expired], None)


def _secret_key(image: MetadataImage, config: BrokerConfig) -> str:
    if not config.delegation_token_secret_key:
        raise KafkaError(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED)
    if not allows_delegation_tokens(image.features.metadata_version):
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
    return config.delegation_token_secret_key


def _find(image: MetadataImage, secret_key: str, secret: bytes) -> DelegationTokenImage:
    for token_id, token in image.delegation_tokens.items():
        if hmac.compare_digest(token_hmac(secret_key, token_id), secret):
            return token
    raise KafkaError(ErrorCode.DELEGATION_TOKEN_NOT_FOUND)


def _has_expired(token: DelegationTokenImage, now: int) -> bool:
    return min(token.max_timestamp, token.expiration_timestamp) < now


def _check_renewer(token: DelegationTokenImage, principal: str) -> None:
    if principal != token.owner and principal not in token.renewers:
        raise KafkaError(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)


def _expiring(token: DelegationTokenImage, at: int) -> ControllerResult[int]:
    at = min(at, token.max_timestamp)
    return ControllerResult([_record(token._replace(expiration_timestamp=at))], at)


def _record(token: DelegationTokenImage) -> Message:
    return DelegationTokenRecord(
        owner=token.owner,
        requester=token.requester,
        renewers=list(token.renewers),
        issue_timestamp=token.issue_timestamp,
        max_timestamp=token.max_timestamp,
        expiration_timestamp=token.expiration_timestamp,
        token_id=token.token_id,
    )
