"""One captured request and its response. Both are kept as bytes, and decoded only on demand."""

from collections.abc import Callable
from time import perf_counter
from typing import Any, ClassVar, NamedTuple

from pykbroker.broker.dispatch.responses import Answer
from pykbroker.broker.dispatch.session import HEADER, Session
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.headers import decode_request_header, decode_response_header
from pykbroker.protocol.message_classes import request_class, response_class

# Longer client ids are truncated, because subscribers remember thousands of ids and one id may have 32 kB.
MAX_CLIENT_ID_LENGTH = 255
BYTES = (bytes, bytearray, memoryview)  # any other part of a response is a region of a segment file


class Arrival(NamedTuple):
    """A request as the tap offers it to subscribers. `frame` is valid only during that call.

    `received_at` is the time of the broker's clock."""

    session: Session
    frame: memoryview
    received_at: float
    key: int
    version: int
    correlation_id: int
    client_id: str | None

    @property
    def client(self) -> str:
        return short_client_id(self.client_id)


def short_client_id(client_id: str | None) -> str:
    return (client_id or "")[:MAX_CLIENT_ID_LENGTH]


def read_arrival(session: Session, frame: memoryview, received_at: float) -> Arrival | None:
    """Reads the request header. Returns None if it is malformed, or if the API or its version is not served."""
    if len(frame) < HEADER.size:
        return None
    key, version, correlation_id, length = HEADER.unpack_from(frame)
    api = session.apis.get(key)
    if api is None or not api.min_version <= version <= api.max_version or length > len(frame) - HEADER.size:
        return None
    client_id = None if length < 0 else str(frame[HEADER.size : HEADER.size + length], "utf-8", "replace")
    return Arrival(session, frame, received_at, key, version, correlation_id, client_id)


def copy_part(part: Any) -> bytes | int:
    """Copies a part of a response. A region of a segment file is replaced by its length."""
    return bytes(part) if isinstance(part, BYTES) else int(part.length)


class Exchange:
    """Copies request and response, except fetched records. A subclass copies less by overriding the `_copy` methods.

    `head`: the copy of the request frame. `held`: the size of both copies. `began`, `ended`: seconds of `now`.
    `is_broken`: the connection closed without a response. `throttle_time`: seconds for which a fault mutes the client.
    `drop_reason` is set if the broker closed it, and not the client. It is empty unless the request was the cause.
    """

    now: ClassVar[Callable[[], float]] = staticmethod(perf_counter)
    ended: float | None = None
    is_broken = False
    drop_reason: str | None = None
    response_bytes = 0
    throttle_time = 0.0

    def __init__(self, arrival: Arrival) -> None:
        self.key, self.version, self.correlation_id = arrival.key, arrival.version, arrival.correlation_id
        self.client, self.host, self.port = arrival.client, arrival.session.client_host, arrival.session.client_port
        self.request_bytes = len(arrival.frame)
        self.head = self._copy_request(arrival.frame)
        self.held = len(self.head)
        self.began = type(self).now()
        self._parts: list[bytes | int] = []

    def _copy_request(self, frame: memoryview) -> bytes:
        return bytes(frame)

    def _copy_response(self, parts: list[Any]) -> list[bytes | int]:
        return list(map(copy_part, parts))

    def end(self, response: Answer) -> None:
        self.ended = type(self).now()
        if response is not None:
            parts, self.response_bytes = response if isinstance(response, tuple) else ([response], len(response))
            self._parts = self._copy_response(parts)
            self.held += sum(len(part) for part in self._parts if isinstance(part, bytes))

    @property
    def api(self) -> str:
        return API_TABLE[self.key].name

    @property
    def took(self) -> float | None:
        """Seconds until the response, or None while the request waits."""
        return None if self.ended is None else self.ended - self.began

    @property
    def request(self) -> Any:
        """Decodes the request, without redacting secrets. Returns None if it is malformed or was not copied."""
        try:
            position = decode_request_header(self.head).body_position
            return request_class(self.key).decode(self.head, self.version, position)[0]
        except (MalformedFrame, KafkaError):
            return None

    @property
    def response_frame(self) -> bytes:
        """Returns the response as it was sent, or no bytes if it is absent or was not copied."""
        # Records that were not copied are stored as their length, which bytes() turns into that many zeros.
        return b"".join(map(bytes, self._parts))

    @property
    def response(self) -> Any:
        """Decodes the response, without redacting secrets. Returns None if it is absent, malformed or not copied."""
        try:
            return self.decode_response(self.response_frame)
        except MalformedFrame:
            return None

    def decode_response(self, frame: bytes | bytearray) -> Any:
        _, position = decode_response_header(frame, self.key, self.version, 4)
        return response_class(self.key).decode(frame, self.version, position)[0]
