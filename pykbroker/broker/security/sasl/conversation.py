"""The server-side interface of all SASL mechanisms. Kafka: SaslServer."""

from typing import NamedTuple, Protocol


class Refused(Exception):
    """Authentication failed. str() is the reason for the broker's log.

    `client_message` is the error message for the client, or None if details would help an attacker.
    """

    def __init__(self, reason: str, client_message: str | None = None) -> None:
        super().__init__(reason)
        self.client_message = client_message


class RepeatedNonce(Refused):
    """A SCRAM client has sent its own part of the nonce twice. Its password was not checked."""


class Identity(NamedTuple):
    """An authenticated principal. `expires` is its token's expiry in epoch milliseconds, or None without an expiry."""

    principal: str
    expires: int | None = None


class Conversation(Protocol):
    """One SASL exchange. `identity` is None until authentication succeeds.

    `user` is the name that the client claims. It is empty until then, and if the mechanism has none.
    """

    identity: Identity | None
    user: str

    def respond(self, message: bytes) -> bytes:
        """Returns the response to the client's next SASL message. Raises Refused."""
