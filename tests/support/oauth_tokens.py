"""An identity provider for tests: its keys, and the tokens that it signs."""

import base64
import json
import time
from functools import cache
from typing import Any, Final

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from jwt.algorithms import ECAlgorithm, RSAAlgorithm

from pykbroker.broker.security.sasl.web_keys import for_pyjwt

ISSUER: Final = "https://provider.example"
AUDIENCE: Final = "brokers"


@cache
def key(name: str) -> Any:
    """Returns an RSA key, which has only 1024 bits for the name "short", or an EC key if the name begins with "ec"."""
    if name.startswith("ec"):
        return ec.generate_private_key(ec.SECP256R1())
    return rsa.generate_private_key(public_exponent=65537, key_size=1024 if name == "short" else 2048)


def key_set(*names: str) -> str:
    """Returns a JWKS document with the public keys of `names`."""
    rows = []
    for name in names:
        algorithm = ECAlgorithm if name.startswith("ec") else RSAAlgorithm
        rows.append({**algorithm.to_jwk(key(name).public_key(), as_dict=True), "kid": name, "use": "sig"})
    return json.dumps({"keys": rows})


def signed(
    name: str = "one", *, algorithm: str = "", key_id: str | None = "", now: float | None = None, **claims: Any
) -> str:
    """Returns a signed JWT that is valid for an hour. A claim with the value None is left out."""
    now = time.time() if now is None else now
    usual = {"sub": "alice", "iss": ISSUER, "aud": AUDIENCE, "iat": int(now), "exp": int(now) + 3600}
    chosen = {claim: value for claim, value in {**usual, **claims}.items() if value is not None}
    headers = None if key_id is None else {"kid": key_id or name}
    algorithm = algorithm or ("ES256" if name.startswith("ec") else "RS256")
    return jwt.encode(chosen, for_pyjwt(key(name), algorithm), algorithm, headers)


def unsecured(*, algorithm: str = "none", signature: str = "", now: float | None = None, **claims: Any) -> str:
    """Returns an unsecured JWT, which needs no key."""
    usual = {"sub": "alice", "exp": (time.time() if now is None else now) + 3600}
    chosen = {claim: value for claim, value in {**usual, **claims}.items() if value is not None}
    parts = (base64.urlsafe_b64encode(json.dumps(part).encode()) for part in ({"alg": algorithm}, chosen))
    return ".".join([*(part.decode().rstrip("=") for part in parts), signature])


def first_message(token: str, authorization_id: str = "") -> str:
    return f"n,{authorization_id and f'a={authorization_id}'},\x01auth=Bearer {token}\x01\x01"
