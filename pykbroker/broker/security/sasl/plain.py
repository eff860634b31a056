"""SASL PLAIN (RFC 4616): user and password in one message. Kafka: PlainSaslServer, PlainServerCallbackHandler."""

import hmac
from collections.abc import Mapping

from pykbroker.broker.security.sasl.conversation import Identity, Refused


def _rejection(reason: str) -> Refused:
    return Refused(reason, f"Authentication failed: {reason}")


class PlainServer:
    """The server side of SASL PLAIN. `passwords` maps user names to passwords."""

    def __init__(self, passwords: Mapping[str, str]) -> None:
        self._passwords = passwords
        self.identity: Identity | None = None
        self.user = ""

    def respond(self, message: bytes) -> bytes:
        parts = message.decode("utf-8", "replace").split("\0", 3)
        if len(parts) != 3:
            reason = f"Invalid SASL/PLAIN response: expected 3 tokens, got {len(parts)}"
            raise Refused(reason, reason)
        authorization_id, user, password = parts
        self.user = user
        if not user:
            raise _rejection("username not specified")
        if not password:
            raise _rejection("password not specified")
        expected = self._passwords.get(user)
        # Compare for unknown users too, so that timing does not reveal which users exist.
        is_right = hmac.compare_digest(password.encode(), (expected or "").encode())
        if expected is None or not is_right:
            reason = f"there is no user {user} for PLAIN" if expected is None else f"the password of {user} is wrong"
            raise Refused(reason, "Authentication failed: Invalid username or password")
        if authorization_id not in ("", user):
            raise _rejection("Client requested an authorization id that is different from username")
        self.identity = Identity(f"User:{user}")
        return b""
