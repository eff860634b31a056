"""Events for client connections that the broker has rejected."""

from typing import NamedTuple

MAX_NAME_LENGTH = 200  # longer names from clients are truncated


class Caller(NamedTuple):
    """A rejected client. `client` is its client.id, or empty. `port` and `security_protocol` are the listener's."""

    client: str
    host: str
    port: int
    security_protocol: str


class SpokeHttp(NamedTuple):
    caller: Caller


class SpokeTls(NamedTuple):
    """A client started a TLS handshake on a listener without TLS."""

    caller: Caller


class SpokePlaintext(NamedTuple):
    """A client sent a plaintext Kafka request to a TLS listener."""

    caller: Caller


class LoginMismatch(NamedTuple):
    """A client's SASL mechanism (`offered`, None without SASL) is not among the listener's (`taken`, may be empty)."""

    caller: Caller
    offered: str | None
    taken: tuple[str, ...]


class CredentialsRefused(NamedTuple):
    """Authentication failed. The user name is left out, because users sometimes type their password there."""

    caller: Caller
    mechanism: str


class SentRemovedVersion(NamedTuple):
    caller: Caller
    key: int
    version: int
