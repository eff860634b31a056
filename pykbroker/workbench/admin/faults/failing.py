"""The rule that responds with an error, in the same response field as Kafka would.

Without a filter, the error is in the top-level field or in every entry. With `topic`, `partition` or `group`, it is
only in the matching entries, but heartbeats, DescribeLogDirs and ListPartitionReassignments always fail as a whole.

- Fetch, ShareFetch and ShareAcknowledge have it in the partitions, unless it is about the session, group or member.
- Metadata has it in the topics, or in the selected partition. REBOOTSTRAP_REQUIRED is in the top-level field.
- Produce with acks=0 has no response, so the connection is closed.
"""

from copy import copy
from typing import Any

from pykbroker.broker.dispatch.responses import error_message
from pykbroker.broker.share.share_session import SessionEntry, SessionKey
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.describe_log_dirs import DescribeLogDirsResponse, DescribeLogDirsResult
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Rule, Serve
from pykbroker.workbench.capture.entries import Place

MESSAGE = "A fault of pykbroker's test kit."
# Before this version, DescribeLogDirs has an error code for each directory, but none for the whole response.
_LOG_DIRS_ERROR_FROM = 3
_WITH_SESSION = (ApiKey.FETCH, ApiKey.SHARE_FETCH, ApiKey.SHARE_ACKNOWLEDGE)
# These requests name topics, but their responses have no error for a topic.
_ALL_OR_NOTHING = (
    ApiKey.CONSUMER_GROUP_HEARTBEAT,
    ApiKey.SHARE_GROUP_HEARTBEAT,
    ApiKey.STREAMS_GROUP_HEARTBEAT,
    ApiKey.DESCRIBE_LOG_DIRS,
    ApiKey.LIST_PARTITION_REASSIGNMENTS,
)
# These requests change nothing, so they can be served first. Only the real response has an entry for each topic.
_READS = (ApiKey.OFFSET_FETCH, ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, ApiKey.DESCRIBE_QUORUM, ApiKey.DESCRIBE_CONFIGS)


class Fail(Rule):
    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        self.set_error(ErrorCode(arguments.get("code", ErrorCode.UNKNOWN_SERVER_ERROR)))

    def set_error(self, code: ErrorCode) -> None:
        self._code = code
        self._error = KafkaError(code, MESSAGE)

    def applies_to(self, exchange: LoggedExchange) -> bool:
        if not super().applies_to(exchange):
            return False
        if exchange.key == ApiKey.METADATA and self._code != ErrorCode.REBOOTSTRAP_REQUIRED:
            return any(place.topic for place in self._places(exchange))
        return bool(self._places(exchange))

    def _places(self, exchange: LoggedExchange) -> list[Place]:
        """Returns the matching groups, topics and partitions that no earlier rule has failed.

        Two rules for the same partition therefore fire on successive requests.
        """
        mine = filter(self.match.place.covers, exchange.places)
        return [place for place in mine if not any(failed.covers(place) for failed in exchange.failed)]

    def _is_for_whole(self, exchange: LoggedExchange, request: Any) -> bool:
        if exchange.key in _WITH_SESSION:
            is_for_rows = not any(word in self._code.name for word in ("SESSION", "GROUP", "MEMBER"))
            return not (is_for_rows and any(place.topic for place in self._places(exchange)))
        if exchange.key == ApiKey.METADATA:
            return self._code == ErrorCode.REBOOTSTRAP_REQUIRED
        if exchange.key == ApiKey.DESCRIBE_CONFIGS:
            return False
        return exchange.key in _ALL_OR_NOTHING or self.match.place.covers(exchange.rows("Request").place(request))

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        is_for_whole, places = self._is_for_whole(exchange, request), self._places(exchange)
        exchange.failed.append(self.match.place)
        if exchange.key == ApiKey.PRODUCE and (writers := exchange.broker.replicas.stats.writers) is not None:
            for topic in {place.topic for place in places if place.topic}:
                writers.count_rejection(exchange.client_id, topic, self._code)
        if exchange.session.history is not None:
            exchange.session.history.on_error(exchange.key, self._code, self.match.place.topic)
        response = await self.take_effect(request, serve) if self.is_after else None
        if is_for_whole:
            return self._rejection(exchange, request)
        if not self.is_after:
            response = await self._serve_others(exchange, request, serve, places)
        if response is None:
            raise ConnectionAbortedError(
                f"{self.description}: closing the connection, as Kafka does on an error with acks=0"
            )
        rows, top = exchange.rows("Response"), exchange.rows("Request").place(request)
        if exchange.key != ApiKey.METADATA:
            rows.add_missing(response, places, top)
        rows.put_error(response, self.match.place, self._error, top)
        if exchange.key == ApiKey.SHARE_FETCH:
            self._fail_acknowledgements(request, response)
        return response

    def _rejection(self, exchange: LoggedExchange, request: Any) -> Any:
        """Returns the broker's own response to a request that fails as a whole."""
        if exchange.key == ApiKey.DESCRIBE_LOG_DIRS and exchange.version < _LOG_DIRS_ERROR_FROM:
            return DescribeLogDirsResponse(results=[DescribeLogDirsResult(error_code=self._code)])
        api = exchange.session.apis[exchange.key]
        if not api.loaded:
            api.load()
        return error_message(api, request, self._error, exchange.version)

    async def _serve_others(self, exchange: LoggedExchange, request: Any, serve: Serve, places: list[Place]) -> Any:
        """Serves the request without the entries that must fail, and returns the response."""
        key, wanted = exchange.key, self.match.place
        if key in (ApiKey.FETCH, ApiKey.SHARE_FETCH):
            request = copy(request)
            request.max_wait_ms = 0  # Kafka responds immediately when a partition has an error
        if key == ApiKey.FETCH or key in _READS:
            return await serve(request)
        # These requests must reach the broker even if all their topics fail, because only the broker can supply the
        # next session epoch or the list of brokers.
        needs_broker = key in _WITH_SESSION or key == ApiKey.METADATA
        hit, rest = exchange.rows("Request").split(
            request, lambda place: wanted.covers(place) and (place.topic is not None or not needs_broker)
        )
        if rest is None and needs_broker:
            rest = copy(request)
            rest.topics = []
        if key == ApiKey.SHARE_FETCH:
            return await _share_fetch_without(exchange, rest, serve, places)
        response = response_class(key)() if rest is None else await serve(rest)
        if hit is not None:
            exchange.rows("Response").merge(response, self._rejection(exchange, hit))
        return response

    def _fail_acknowledgements(self, request: Any, response: Any) -> None:
        acknowledged = {
            (topic.topic_id, row.partition_index)
            for topic in request.topics
            for row in topic.partitions
            if row.acknowledgement_batches
        }
        for topic in response.responses:
            for row in topic.partitions:
                if row.error_code == self._code and (topic.topic_id, row.partition_index) in acknowledged:
                    row.acknowledge_error_code = self._code


async def _share_fetch_without(exchange: LoggedExchange, request: Any, serve: Serve, places: list[Place]) -> Any:
    """Serves a ShareFetch with `places` removed from its session, so that the broker does not lock their records."""
    rows = {}
    for place in places:
        if place.partition is not None and (topic := exchange.image.topics.get(place.topic or "")):
            rows[topic.id, place.partition] = SessionEntry((topic.id, place.partition), topic.name, must_include=True)
    sessions, member = exchange.broker.share_partitions.sessions, SessionKey(request.group_id, request.member_id)
    if session := sessions.get(member):
        sessions.update(session, {}, rows)
    try:
        return await serve(request)
    finally:
        if session := sessions.get(member):
            sessions.update(session, rows, ())
