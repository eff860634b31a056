"""Derives the HMAC and the SCRAM credentials of a delegation token (KIP-48)."""

import base64
import hmac
from functools import lru_cache

from pykbroker.broker.metadata.image import ScramCredential
from pykbroker.broker.security.sasl.scram import credential_of
from pykbroker.broker.security.scram import Mechanism


def token_hmac(secret_key: str, token_id: str) -> bytes:
    """Returns the token's HMAC. `secret_key` is the value of delegation.token.secret.key."""
    return hmac.digest(secret_key.encode(), token_id.encode(), "sha512")


@lru_cache(maxsize=10_000)
def token_credential(mechanism: Mechanism, secret_key: str, token_id: str) -> ScramCredential:
    """Returns the token's SCRAM credential, whose password is the HMAC in base64.

    Cached, because it is slow to derive.
    """
    password = base64.b64encode(token_hmac(secret_key, token_id)).decode()
    return credential_of(mechanism, password)
