"""Sampled requests and closed connections, as the rules get them from the journal."""

from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.broker.dispatch.session import Session
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.headers import decode_request_header
from pykbroker.record.legacy import MessageSet
from pykbroker.workbench.capture.exchange import BYTES, Arrival, Exchange, copy_part, short_client_id

if TYPE_CHECKING:
    from pykbroker.ids import TopicPartition
    from pykbroker.protocol.fast_fetch_request import FetchQuery

_MAX_COPY_BYTES = 16 * 1024  # decoding this many takes a few milliseconds
_MAX_RESPONSE_BYTES = 256 * 1024  # including fetched records
_SECRET = frozenset((ApiKey.SASL_AUTHENTICATE, ApiKey.ALTER_USER_SCRAM_CREDENTIALS))


# All offsets in a Fetch request, and those that the connection's previous sample did not have.
FetchOffsets = tuple[dict["TopicPartition", int], dict["TopicPartition", int]]


class Peer(NamedTuple):
    """The client on one connection. `client` is its client.id, or empty if it has none."""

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


def peer_of(session: Session, client_id: str | None) -> Peer:
    ends = session.client_host, session.client_port, session.local_host, session.local_port
    return Peer(short_client_id(client_id), *ends, session.listener_name, session.principal)


class SampledRequest(Exchange):
    """A sampled request. `at` is its arrival time on the broker's clock, and `head` has its first bytes.

    `is_busy` is true if the connection sends so many requests of this API that the next ones are not sampled for a
    while.
    """

    is_busy = False
    fetch_offsets: FetchOffsets | None = None  # the cached result of fetch_positions.requested_offsets

    def __init__(self, arrival: Arrival) -> None:
        super().__init__(arrival)
        self.peer = peer_of(arrival.session, arrival.client_id)
        self.at = arrival.received_at
        self.history = arrival.session.history

    def _copy_request(self, frame: memoryview) -> bytes:
        return b"" if self.key in _SECRET else bytes(frame[:_MAX_COPY_BYTES])

    def _copy_response(self, parts: list[Any]) -> list[bytes | int]:
        if self.key in _SECRET or self.response_bytes > _MAX_RESPONSE_BYTES:
            return []
        size = sum(len(part) for part in parts if isinstance(part, BYTES) and not isinstance(part, MessageSet))
        if size > _MAX_COPY_BYTES:
            return []
        return [len(part) if isinstance(part, MessageSet) else copy_part(part) for part in parts]

    @cached_property
    def request(self) -> Any:
        """Returns the decoded request, which all rules share, or None if it is large, secret or malformed."""
        return None if len(self.head) < self.request_bytes else super().request

    @cached_property
    def query(self) -> FetchQuery | None:
        """Returns the decoded Fetch request, or None if it is large or malformed. It is cheaper than `request`."""
        from pykbroker.protocol.fast_fetch_request import decode_repeated_fetch_request

        if len(self.head) < self.request_bytes:
            return None
        try:
            position = decode_request_header(self.head).body_position
            return decode_repeated_fetch_request(memoryview(self.head), self.version, position)
        except MalformedFrame:
            return None


class SampledResponse:
    """The response to a sampled request. `size` is in bytes."""

    def __init__(self, sampled: SampledRequest) -> None:
        self.sampled_request, self.key, self.size = sampled, sampled.key, sampled.response_bytes

    @cached_property
    def response(self) -> Any:
        """Returns the decoded response with fetched records zeroed, or None if it is large, secret or absent."""
        return self.sampled_request.response


class Closed(NamedTuple):
    """A client's connection has closed."""

    peer: Peer
