"""SASL SCRAM-SHA-256 and -512 (RFC 5802), including delegation tokens (KIP-48). Kafka: ScramSaslServer."""

import base64
import binascii
import hashlib
import hmac
import re
import secrets
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.metadata.image import ScramCredential
from pykbroker.broker.security.sasl.conversation import Identity, Refused, RepeatedNonce
from pykbroker.broker.security.scram import DEFAULT_ITERATIONS, Mechanism, random_salt, salt_of

if TYPE_CHECKING:
    from pykbroker.protocol.releases.release import Release

_FIRST: Final = (
    r"n,(?:a=((?:[^=,]|=2C|=3D)*))?,(n=((?:[^=,]|=2C|=3D)+),r=([\x21-\x2B\x2D-\x7E]+)((?:,[A-Za-z]+=[^\0,]+)*))"
)
_FINAL: Final = r"(c=([A-Za-z0-9+/=]+),r=([\x21-\x2B\x2D-\x7E]+)(?:,[A-Za-z]+=[^\0,]+)*),p=([A-Za-z0-9+/=]+)"
_MAX_MESSAGE_BYTES: Final = 8 * 1024  # maximum bytes in a client message; a typical one has a few hundred
_SECRET: Final = secrets.token_bytes(32)


class Account(NamedTuple):
    """The SCRAM credential and identity of a user, or of a delegation token."""

    credential: ScramCredential
    identity: Identity


def credential_of(mechanism: Mechanism, password: str) -> ScramCredential:
    salt = random_salt()
    salted = mechanism.salted_password(password, salt, DEFAULT_ITERATIONS)
    return ScramCredential(salt, mechanism.stored_key(salted), mechanism.server_key(salted), DEFAULT_ITERATIONS)


def is_password(mechanism: Mechanism, account: Account | None, user: str, password: str) -> bool:
    """Checks a plaintext password against a SCRAM credential.

    The check takes equally long for an unknown user, whose `account` is None.
    """
    credential = _fake_credential(mechanism, user) if account is None else account.credential
    salted = mechanism.salted_password(password, credential.salt, credential.iterations)
    return hmac.compare_digest(mechanism.stored_key(salted), credential.stored_key) and account is not None


def accepts_prefixed_nonce(release: Release | None) -> bool:
    """Returns whether librdkafka before 2.6.1 can use SCRAM with `release`, which is None for the default."""
    return release is not None and "prefixed_scram_nonce" in release.behaviours


class ScramServer:
    """The server side of SCRAM. `find(name, is_token)` returns the account, or None if it does not exist."""

    def __init__(
        self, mechanism: Mechanism, find: Callable[[str, bool], Account | None], release: Release | None = None
    ) -> None:
        self._mechanism = mechanism
        self._find = find
        self._release = release
        self._account: Account | None = None
        self._unknown_user_reason = ""  # the failure reason if the user is unknown, raised only at the final message
        self._transcript = self.user = ""
        self._client_nonce = self._nonce = ""
        self.identity: Identity | None = None

    def respond(self, message: bytes) -> bytes:
        # Limit the length: the regexes take half a second on the largest message an unauthenticated client may send.
        text = message.decode("utf-8", "replace") if len(message) <= _MAX_MESSAGE_BYTES else ""
        return self._first(text) if self._account is None else self._final(text, self._account)

    def _first(self, text: str) -> bytes:
        match = re.fullmatch(_FIRST, text)
        if match is None:
            raise Refused("Invalid SCRAM client first message")
        authorization_id, bare, name, nonce, extensions = match.groups()
        user = self.user = _plain(name)
        is_token = "tokenauth=true" in extensions.lower().split(",")
        account = self._find(user, is_token)
        if account is None:
            kind = "delegation token" if is_token else "user"
            self._unknown_user_reason = f"there is no {kind} {user} for {self._mechanism.name}"
            account = Account(_fake_credential(self._mechanism, user), Identity(""))
        if authorization_id and _plain(authorization_id) != user:
            reason = "Client requested an authorization id that is different from username"
            raise Refused(reason, f"Authentication failed: {reason}")
        credential = account.credential
        self._account = account
        self._client_nonce = nonce
        self._nonce = nonce + random_salt().decode()
        salt = base64.b64encode(credential.salt).decode()
        server_first = f"r={self._nonce},s={salt},i={credential.iterations}"
        self._transcript = f"{bare},{server_first}"
        return server_first.encode()

    def _final(self, text: str, account: Account) -> bytes:
        match = re.fullmatch(_FINAL, text)
        if match is None:
            raise Refused("Invalid SCRAM client final message")
        self._check_nonce(match[3])
        signed = f"{self._transcript},{match[1]}".encode()
        hash_name = self._mechanism.hash_name
        signature = hmac.digest(account.credential.stored_key, signed, hash_name)
        key = bytes(a ^ b for a, b in zip(_decoded(match[4], len(signature)), signature, strict=True))
        is_right = hmac.compare_digest(hashlib.new(hash_name, key).digest(), account.credential.stored_key)
        if self._unknown_user_reason or not is_right:
            raise Refused(self._unknown_user_reason or f"the password of {self.user} is wrong")
        self.identity = account.identity
        return b"v=" + base64.b64encode(hmac.digest(account.credential.server_key, signed, hash_name))

    def _check_nonce(self, nonce: str) -> None:
        # Releases before 3.7.2 accept any nonce (CVE-2024-56128), which is not emulated.
        if nonce == self._nonce or (accepts_prefixed_nonce(self._release) and nonce.endswith(self._nonce)):
            return
        if nonce == self._client_nonce + self._nonce:
            raise RepeatedNonce(
                "Invalid SCRAM client final message: the client repeats its nonce, as librdkafka and confluent-kafka "
                "before 2.6.1 do, and Kafka 4 rejects that. Update its library"
            )
        raise Refused("Invalid SCRAM client final message")


def _fake_credential(mechanism: Mechanism, user: str) -> ScramCredential:
    """Returns a fake credential for an unknown user, with a stable salt like a real user's.

    Kafka rejects the first message instead, which reveals which users exist.
    """
    digest = hmac.digest(_SECRET, f"{mechanism.name} {user}".encode(), "sha512")
    return ScramCredential(salt_of(digest), digest, digest, DEFAULT_ITERATIONS)


def _plain(name: str) -> str:
    return name.replace("=2C", ",").replace("=3D", "=")


def _decoded(proof: str, length: int) -> bytes:
    try:
        decoded = base64.b64decode(proof, validate=True)
    except binascii.Error:
        decoded = b""
    if len(decoded) != length:
        raise Refused("Invalid SCRAM client final message")
    return decoded
