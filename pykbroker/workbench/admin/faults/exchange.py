"""A fully captured request with its topics and faults, for requests() and for the fault rules."""

from functools import cached_property
from typing import Any, NamedTuple

from pykbroker.broker.config.redaction import redacted_json
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.broker.share.share_session import SessionKey
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.fast_fetch_request import decode_fetch_request
from pykbroker.protocol.headers import decode_request_header
from pykbroker.protocol.message_classes import error_of
from pykbroker.workbench.admin.faults.match import Match
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.capture.entries import ANYWHERE, Entries, Place, first_error
from pykbroker.workbench.capture.exchange import Arrival, Exchange


class Request(NamedTuple):
    """A client's request. `body` has Kafka's field names in camelCase, and bytes as base64. `error` names the first
    error in the response. `time` is the machine's, in seconds since 1970. `fault` describes the faults that applied."""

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


class LoggedExchange(Exchange):
    """`began` and `ended` are MACHINE.monotonic().

    `is_served`: the request has reached the broker, which a fault may delay or prevent."""

    now = staticmethod(MACHINE.monotonic)

    def __init__(self, arrival: Arrival, node: Node) -> None:
        super().__init__(arrival)
        self.node, self.broker, self.image = node, node.broker, node.broker.image
        self.session, self.client_id = arrival.session, arrival.client_id
        self.is_served = False
        self.faults: list[str] = []
        self.failed: list[Place] = []
        self.last_rule = 0  # the id of the last rule that the request has passed
        self._time = MACHINE.time_ns() / 1e9
        self._implied = self._partitions_of_session()

    def _partitions_of_session(self) -> list[tuple[Any, int]]:
        """Returns the partitions that an incremental fetch requests implicitly, through its session."""
        if self.key == ApiKey.SHARE_FETCH and (request := self.request) and request.share_session_epoch > 0:
            shared = self.broker.share_partitions.sessions.get(SessionKey(request.group_id, request.member_id))
            forgotten = {(gone.topic_id, index) for gone in request.forgotten_topics_data for index in gone.partitions}
            return [] if shared is None else list(shared.rows.keys() - forgotten)
        if self.key != ApiKey.FETCH or not self.broker.fetch_sessions:
            return []
        try:
            position = decode_request_header(self.head).body_position
            query, _ = decode_fetch_request(memoryview(self.head), self.version, position)
        except MalformedFrame:  # The dispatcher reports the malformed request.
            return []
        session = self.broker.fetch_sessions.get(query.session_id) if query.session_epoch > 0 else None
        return [] if session is None else list(session.rows.keys() - query.forgotten)

    def rows(self, kind: str) -> Entries:
        """Returns an object that reads and edits the entries of a message. `kind` is "Request" or "Response"."""
        key_type = getattr(self.request, "key_type", -1) if self.key == ApiKey.FIND_COORDINATOR else -1
        return Entries(self.api + kind, self.version, self.image, key_type)

    @cached_property
    def places(self) -> set[Place]:
        """The groups, topics and partitions that the request is about."""
        request, entries = self.request, self.rows("Request")
        if request is None:
            return set()
        top = entries.place(request)
        implied = (top._replace(topic=entries.topic_name(topic), partition=index) for topic, index in self._implied)
        places = {*entries.places(request), *implied}
        if self.key == ApiKey.METADATA:
            wants_all = request.topics is None or (self.version == 0 and not request.topics)
            topics = [topic for topic in self.image.topics if wants_all or Place(topic.name) in places]
            places.update(Place(topic.name, index) for topic in topics for index in topic.partitions)
        return places

    def matches(self, match: Match) -> bool:
        """Returns whether the request passes all filters. It ignores `times`, `skip` and `probability`."""
        return (
            self.key in match.keys
            and match.client_id in (None, self.client_id)
            and match.broker in (None, self.node.number)
            and ((place := match.place) == ANYWHERE or any(map(place.covers, self.places)))
        )

    @property
    def error(self) -> str | None:
        code = first_error(self.response)
        return error_of(code).name if code else None

    def to_request(self) -> Request:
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
            self.response_bytes > 0,
            ", ".join(self.faults) or None,
        )
