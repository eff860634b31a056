"""One request of a client and its answer, kept as bytes and decoded when a test asks."""

from functools import cached_property
from typing import Any, NamedTuple

from pykbroker.admin.faults.rows import ANYWHERE, Place, Rows
from pykbroker.admin.local.node import Node
from pykbroker.config.redaction import redacted_json
from pykbroker.dispatch.dispatcher import Answer, Session
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.fast_fetch_request import decode_fetch_request
from pykbroker.protocol.headers import RequestHeader, decode_response_header
from pykbroker.protocol.message_classes import error_of, request_class, response_class
from pykbroker.share.share_session import SessionKey


class Request(NamedTuple):
    """A client's request. `body` has Kafka's field names in camelCase, and bytes as base64. `error` names the first
    error in the answer. `time` is the machine's, in seconds since 1970. `fault` describes the faults that struck."""

    api: str
    version: int
    client_id: str | None
    body: Any
    error: str | None
    time: float
    broker: int
    topics: list[str]
    is_answered: bool
    fault: str | None


class Exchange:
    """`began` and `ended` are MACHINE.monotonic(); `session` stands for the connection. `is_served`: the broker has got
    the request, which a fault may put off or prevent."""

    def __init__(self, node: Node, session: Session, header: RequestHeader, frame: bytes) -> None:
        self.node = node
        self.session = session
        self.header = header
        self.key, self.version, self.client_id = header.api_key, header.api_version, header.client_id
        self.api = API_TABLE[self.key].name
        self.frame = frame
        self.size = len(frame)
        self.began = MACHINE.monotonic()
        self.ended: float | None = None
        self.is_served = False
        self.faults: list[str] = []
        self.failed: list[Place] = []
        self.last_rule = 0  # the id of the last rule that the request has passed
        self.throttle_time = 0.0
        self.broker = node.broker
        self.image = node.broker.image
        self._time = MACHINE.time_ns() / 1e9
        self._answer: list[bytes | int] = []  # of records in files only the length
        self.implied = self._partitions_of_session()

    def _partitions_of_session(self) -> list[tuple[Any, int]]:
        """An incremental fetch also asks for the partitions of its session, without naming them."""
        if self.key == ApiKey.SHARE_FETCH and (request := self.request) and request.share_session_epoch > 0:
            shared = self.broker.share_partitions.sessions.get(SessionKey(request.group_id, request.member_id))
            forgotten = {(one.topic_id, index) for one in request.forgotten_topics_data for index in one.partitions}
            return [] if shared is None else list(shared.rows.keys() - forgotten)
        if self.key != ApiKey.FETCH or not self.broker.fetch_sessions:
            return []
        query, _ = decode_fetch_request(memoryview(self.frame), self.version, self.header.body_position)
        session = self.broker.fetch_sessions.get(query.session_id) if query.session_epoch > 0 else None
        return [] if session is None else list(session.rows.keys() - query.forgotten)

    def end(self, answer: Answer) -> None:
        self.ended = MACHINE.monotonic()
        for part in answer[0] if isinstance(answer, tuple) else [answer] if answer else []:
            if isinstance(part, (bytes, bytearray, memoryview)):
                self._answer.append(bytes(part))
                self.size += len(part)
            else:
                self._answer.append(part.length)

    @property
    def request(self) -> Any:
        """The message, decoded anew; None if it is malformed."""
        try:
            return request_class(self.key).decode(self.frame, self.version, self.header.body_position)[0]
        except (MalformedFrame, KafkaError):
            return None

    @property
    def response(self) -> Any:
        """The message, with zeros for fetched records; None without an answer."""
        return self.decode_answer(b"".join(map(bytes, self._answer))) if self._answer else None

    def decode_answer(self, frame: bytes | bytearray) -> Any:
        _, position = decode_response_header(frame, self.key, self.version, 4)
        return response_class(self.key).decode(frame, self.version, position)[0]

    def rows(self, kind: str) -> Rows:
        """`kind`: "Request" or "Response"."""
        key_type = getattr(self.request, "key_type", -1) if self.key == ApiKey.FIND_COORDINATOR else -1
        return Rows(self.api + kind, self.version, self.image, key_type)

    @cached_property
    def places(self) -> set[Place]:
        """The groups, topics and partitions that the request is about."""
        request, rows = self.request, self.rows("Request")
        if request is None:
            return set()
        top = rows.place(request)
        implied = (top._replace(topic=rows.topic_name(topic), partition=index) for topic, index in self.implied)
        places = {*rows.places(request), *implied}
        if self.key == ApiKey.METADATA:
            wants_all = request.topics is None or (self.version == 0 and not request.topics)
            topics = [one for one in self.image.topics if wants_all or Place(one.name) in places]
            places.update(Place(topic.name, index) for topic in topics for index in topic.partitions)
        return places

    def is_about(self, place: Place) -> bool:
        return place == ANYWHERE or any(map(place.covers, self.places))

    @property
    def error(self) -> str | None:
        code = self.rows("Response").first_error(self.response) if self._answer else 0
        return error_of(code).name if code else None

    def shown(self) -> Request:
        request = self.request
        return Request(
            self.api,
            self.version,
            self.client_id,
            None if request is None else redacted_json(request, self.version),
            self.error,
            self._time,
            self.node.number,
            sorted({place.topic for place in self.places if place.topic}),
            bool(self._answer),
            ", ".join(self.faults) or None,
        )
