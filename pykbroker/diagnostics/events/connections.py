"""Clients that the broker has not let in."""

from typing import NamedTuple

LONGEST_NAME = 200  # characters that are noted of a name from a client


class Caller(NamedTuple):
    """`client`: its client.id, empty where unknown. `port` and `security_protocol` are the listener's."""

    client: str
    host: str
    port: int
    security_protocol: str


class SpokeHttp(NamedTuple):
    caller: Caller


class SpokeTls(NamedTuple):
    """To a listener without TLS."""

    caller: Caller


class SpokePlaintext(NamedTuple):
    """A Kafka request came where a TLS hello belongs."""

    caller: Caller


class LoginMismatch(NamedTuple):
    """`offered`: the client's SASL mechanism, None without a login. `taken`: the listener's, none without SASL."""

    caller: Caller
    offered: str | None
    taken: tuple[str, ...]


class CredentialsRefused(NamedTuple):
    """Without the user's name, since people type passwords there."""

    caller: Caller
    mechanism: str


class SentRemovedVersion(NamedTuple):
    caller: Caller
    key: int
    version: int
