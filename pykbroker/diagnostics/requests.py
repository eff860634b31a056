"""Requests and connections as the rules hear of them. Bytes are decoded only when a rule asks."""

from functools import cached_property
from typing import Any, NamedTuple

from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.headers import decode_request_header, decode_response_header
from pykbroker.protocol.message_classes import request_class, response_class

LONGEST_CLIENT_ID = 255  # rules remember thousands, and a client may send 32 kB


class Peer(NamedTuple):
    """The client on one connection. `client` is its client.id, empty where it has none."""

    client: str
    host: str
    port: int
    local_host: str
    local_port: int
    listener: str
    principal: str

    @property
    def connection(self) -> tuple[str, int, int]:
        return self.host, self.port, self.local_port


class Asked:
    """A request. `head`: the first bytes of its frame of `size` bytes.

    `is_busy`: the connection sends so many of this API that the next ones go unnoted for a while."""

    def __init__(self, peer: Peer, key: int, version: int, head: bytes, size: int, at: float, is_busy: bool) -> None:
        self.peer = peer
        self.key, self.version = key, version
        self.head, self.size = head, size
        self.at = at
        self.is_busy = is_busy

    @property
    def api(self) -> str:
        return API_TABLE[self.key].name

    @cached_property
    def request(self) -> Any:
        """The message; None if it is large, secret or malformed."""
        if len(self.head) < self.size:
            return None
        try:
            position = decode_request_header(self.head).body_position
            return request_class(self.key).decode(self.head, self.version, position)[0]
        except (MalformedFrame, KafkaError):
            return None


class Answered:
    """The answer to a request, of `size` bytes. A number in `parts` stands for so many bytes of fetched records."""

    def __init__(self, asked: Asked, parts: list[bytes | int], size: int) -> None:
        self.asked = asked
        self.key = asked.key
        self.size = size
        self._parts = parts

    @cached_property
    def response(self) -> Any:
        """The message, with zeros for fetched records; None if it is large or secret, or there was none."""
        if not self._parts:
            return None
        frame, version = b"".join(map(bytes, self._parts)), self.asked.version
        _, position = decode_response_header(frame, self.key, version, 4)
        return response_class(self.key).decode(frame, version, position)[0]


class Closed(NamedTuple):
    """A client's connection has ended."""

    peer: Peer
