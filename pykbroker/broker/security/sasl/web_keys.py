"""Parses a JSON Web Key Set, and selects the keys that may verify a signature. Kafka uses jose4j for this."""

import json
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

import jwt
from cryptography.exceptions import InternalError, UnsupportedAlgorithm

from pykbroker.isolation.kit import get_logger

LOG = get_logger(__name__)
MAX_KEY_SET_BYTES: Final = 1024 * 1024
MIN_RSA_BITS: Final = 2048
_MAX_REASONS: Final = 3
# The fields that verification needs, by key type. Private fields are ignored.
_FIELDS: Final = {"RSA": ("n", "e"), "EC": ("crv", "x", "y"), "OKP": ("crv", "x"), "oct": ("k",)}
_RSA_ALGORITHMS: Final = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512")
_CURVES: Final = {
    "EC": {"P-256": "ES256", "P-384": "ES384", "P-521": "ES512", "secp256k1": "ES256K"},
    "OKP": {"Ed25519": "EdDSA", "Ed448": "EdDSA"},
}
_ENCRYPTION_ALGORITHMS: Final = ("RSA1_5", "RSA-OAEP", "ECDH-ES", "A128", "A192", "A256", "PBES2-", "dir")


class Key(NamedTuple):
    """A verification key. `algorithms` lists only those for its key type.

    Otherwise anyone could forge a token by using a public key as an HMAC secret.
    """

    id: str | None
    algorithms: tuple[str, ...]
    key: Any

    def __repr__(self) -> str:
        return f"<Key {self.id}>"  # Omit the key material, because an HMAC key is a secret.


def for_pyjwt(key: Any, algorithm: str) -> Any:
    """Returns `key` in the form that the installed PyJWT expects. Since 2.16, it deprecates a raw key."""
    key_class = getattr(jwt, "Key", None)
    return key if key_class is None else key_class.load(key, algorithm)


def parse_keys(content: bytes) -> list[Key]:
    """Returns the usable keys, and logs why each unusable signing key is ignored.

    Raises ValueError if none is usable.
    """
    if len(content) > MAX_KEY_SET_BYTES:
        raise ValueError(f"it is larger than {MAX_KEY_SET_BYTES} bytes")
    try:
        document = json.loads(content)
    except (ValueError, RecursionError):
        raise ValueError("it is not JSON") from None
    entries = document.get("keys") if isinstance(document, dict) else None
    if not isinstance(entries, list):
        raise ValueError("it has no list of keys")
    keys, faulty, other_use = [], [], []
    for number, entry in enumerate(entries, 1):
        key_id = entry.get("kid") if isinstance(entry, dict) else None
        label = f"key {key_id[:80]!r}" if isinstance(key_id, str) else f"key {number}"
        try:
            if _is_for_signatures(entry):
                keys.append(_key(entry))
            else:
                other_use.append(f"{label} is not for verifying signatures (see its use, key_ops and alg)")
        except ValueError as error:
            faulty.append(f"{label} {error}")
    if not keys:
        raise ValueError("; ".join(["it has no key that verifies signatures", *(faulty + other_use)[:_MAX_REASONS]]))
    if faulty:
        LOG.warning("Ignoring %d of the keys in the JWKS: %s", len(faulty), "; ".join(faulty[:_MAX_REASONS]))
    return keys


def _is_for_signatures(entry: object) -> bool:
    """Returns whether a JWKS entry is meant for verifying signatures. Raises ValueError if it is malformed."""
    if not isinstance(entry, dict):
        raise ValueError("is not a JSON object")
    for field in ("kid", "kty", "use", "alg"):
        if not isinstance(entry.get(field), str | None):
            raise ValueError(f"has a field {field} that is not a string")
    operations = entry.get("key_ops")
    if not isinstance(operations, list | None):
        raise ValueError("has a field key_ops that is not a list")
    return (
        entry.get("use") in (None, "sig")
        and (operations is None or "verify" in operations)
        and not (entry.get("alg") or "").startswith(_ENCRYPTION_ALGORITHMS)
    )


def _key(entry: Mapping[str, Any]) -> Key:
    """Parses one JWK. As in Kafka, its type and size decide the algorithms, not its `alg`. Raises ValueError."""
    kind = entry.get("kty")
    if kind not in _FIELDS:
        raise ValueError(f"needs a kty that is one of {', '.join(_FIELDS)}")
    fields = {field: entry.get(field) for field in _FIELDS[kind]}
    if missing := [field for field, value in fields.items() if not isinstance(value, str)]:
        raise ValueError(f"needs the string field {missing[0]}")
    algorithm = _CURVES[kind].get(entry["crv"]) if kind in _CURVES else None
    if kind in _CURVES and algorithm is None:
        raise ValueError(f"needs a crv that is one of {', '.join(_CURVES[kind])}")
    try:
        key = jwt.PyJWK({"kty": kind, **fields}, algorithm).key
    except (jwt.PyJWTError, ValueError, OverflowError, UnsupportedAlgorithm, InternalError):
        # Hide the library's error message, because it may quote an HMAC key.
        raise ValueError(f"is not a valid {kind} key") from None
    if algorithm is not None:
        return Key(entry.get("kid"), (algorithm,), key)
    bits, least = (key.key_size, MIN_RSA_BITS) if kind == "RSA" else (len(key) * 8, 256)
    if bits < least:
        raise ValueError(f"has {bits} bits, and needs at least {least}")
    hmacs = tuple(f"HS{size}" for size in (256, 384, 512) if size <= bits)
    return Key(entry.get("kid"), _RSA_ALGORITHMS if kind == "RSA" else hmacs, key)
