"""Events for client connections that the broker has rejected."""

from typing import NamedTuple

MAX_NAME_LENGTH = 200  # longer names from clients are truncated


class Caller(NamedTuple):
    """A rejected client. `client` is its client.id, or empty. `port` and `security_protocol` are the listener's."""

    client: str
    host: str
    port: int
    security_protocol: str


class SentHttp(NamedTuple):
    caller: Caller


class SentTls(NamedTuple):
    """A client started a TLS handshake on a listener without TLS."""

    caller: Caller


class SentPlaintext(NamedTuple):
    """A client sent a plaintext Kafka request to a TLS listener."""

    caller: Caller


class LoginMismatch(NamedTuple):
    """A client's SASL mechanism is not enabled on the listener.

    `offered` is the client's mechanism, or None without SASL. `taken` has the listener's mechanisms, if any.
    """

    caller: Caller
    offered: str | None
    taken: tuple[str, ...]


class CredentialsRejected(NamedTuple):
    """Authentication failed. The user name is left out, because users sometimes type their password there."""

    caller: Caller
    mechanism: str
    has_repeated_nonce: bool = False  # the SCRAM bug of librdkafka before 2.6.1


class SentRemovedVersion(NamedTuple):
    caller: Caller
    key: int
    version: int
