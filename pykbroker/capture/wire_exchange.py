"""One request of a client and its answer, kept as bytes until somebody looks."""

from time import perf_counter
from typing import Any

from pykbroker.capture import abridged
from pykbroker.dispatch.dispatcher import Answer, Session
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.headers import decode_request_header, decode_response_header
from pykbroker.protocol.message_classes import request_class, response_class

_PRODUCE = int(ApiKey.PRODUCE)


class Exchange:
    """`id`: when the request came, in microseconds since 1970; no two of one broker have the same.

    `took`: seconds, None while the request waits. `is_broken`: the connection closed without an answer.
    `held`: the bytes that are kept.
    """

    took: float | None = None
    is_broken = False
    response_bytes = 0
    _answer: bytes | None = None

    def __init__(self, number: int, session: Session, client: str, key: int, version: int, frame: memoryview) -> None:
        self.id = number
        self.client, self.host, self.port = client, session.client_host, session.client_port
        self.key, self.version = key, version
        self.correlation_id = int.from_bytes(frame[4:8], signed=True)
        self.request_bytes = size = len(frame)
        if key == _PRODUCE and size > abridged.SHORT:
            self._frame = abridged.produce_request(frame, version)
        else:
            self._frame = bytes(frame) if size <= abridged.LARGEST else None
        self.held = len(self._frame or b"")
        self.began = perf_counter()

    def end(self, answer: Answer) -> None:
        self.took = perf_counter() - self.began
        if isinstance(answer, tuple):
            parts, self.response_bytes = answer
            self._answer = abridged.answer_of_parts(parts, self.version >= API_TABLE[self.key].response_flexible)
        elif answer is not None:
            self.response_bytes = len(answer)
            self._answer = bytes(answer) if len(answer) <= abridged.LARGEST else None
        self.held += len(self._answer or b"")

    @property
    def api(self) -> str:
        return API_TABLE[self.key].name

    def request(self) -> Any:
        """The message, with its secrets. None if it is too large or malformed."""
        if self._frame is None:
            return None
        try:
            position = decode_request_header(self._frame).body_position
            return request_class(self.key).decode(self._frame, self.version, position)[0]
        except (MalformedFrame, KafkaError):
            return None

    def response(self) -> Any:
        """The message, with its secrets. None if there is none, or it is too large, or a fault has damaged it."""
        if self._answer is None:
            return None
        try:
            _, position = decode_response_header(self._answer, self.key, self.version, 4)
            return response_class(self.key).decode(self._answer, self.version, position)[0]
        except MalformedFrame:
            return None
