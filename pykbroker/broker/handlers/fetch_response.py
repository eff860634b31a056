"""Turns the result of a fetch into its response: updates the fetch session, applies quotas and counts metrics."""

from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING

from pykbroker.broker.handlers.cluster_view import Endpoint, endpoints
from pykbroker.broker.handlers.empty_fetches import EmptyFetches
from pykbroker.broker.handlers.large_messages import empty
from pykbroker.broker.pending import MANY, SLICE, give_way, in_thread
from pykbroker.broker.replica.fetch.fetch_history import note_sent
from pykbroker.broker.replica.fetch.fetch_read import FetchParams, FetchResult
from pykbroker.broker.replica.fetch.fetch_session import FetchSession
from pykbroker.broker.replica.fetch.fetched_partition import FetchedPartition
from pykbroker.broker.replica.fetch.idle.full_fetch import FullFetch
from pykbroker.broker.replica.fetch.idle.requested import RequestedPartitions
from pykbroker.broker.request import NODE, RawResponse, RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.fast_fetch import TOPIC_IDS_FROM, encode_fetch_response
from pykbroker.protocol.fast_fetch_request import FetchQuery
from pykbroker.protocol.sentinels import FINAL_EPOCH, INITIAL_EPOCH, NO_SESSION

if TYPE_CHECKING:
    from pykbroker.broker.quota.quota_managers import Usage

LEADERS_FROM = 16
STORAGE_ERROR_FROM = 6
# Estimated sizes for quotas: the response header, and the overhead of each partition with records.
HEADER_BYTES, PARTITION_BYTES = 16, 56
WITH_LEADER = (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH)
_ERROR_OF = attrgetter("error_code")
# A response's partitions, session id and error code. The partitions are None if the whole request is rejected.
ResponseContent = tuple[list[FetchedPartition] | None, int, int]


class FetchResponder:
    """Owns the partitions and the fetch session of one request, and builds its response. Kafka: FetchContext.

    `session` is None for a full fetch, and had `epoch` after the request.
    """

    __slots__ = ("_empty_fetches", "broker", "ctx", "epoch", "may_open", "partitions", "query", "session")

    def __init__(
        self, broker: Services, ctx: RequestContext, query: FetchQuery, partitions: RequestedPartitions
    ) -> None:
        """Applies the request to its fetch session. Raises KafkaError for session errors (FetchManager.newContext)."""
        self.broker = broker
        self.ctx = ctx
        self.query = query
        self.partitions = partitions
        self.session: FetchSession | None = None
        self._empty_fetches: EmptyFetches | None = None
        self.epoch = FINAL_EPOCH
        self.may_open = query.session_epoch == INITIAL_EPOCH
        if self.may_open or query.session_epoch == FINAL_EPOCH:
            if query.session_id != NO_SESSION:
                broker.fetch_sessions.remove(query.session_id)
            return
        self.session = broker.fetch_sessions.resume(
            query.session_id, query.session_epoch, ctx.api_version >= TOPIC_IDS_FROM, partitions.rows, query.forgotten
        )
        if self.session is not None:
            self.partitions, self.epoch = self.session, self.session.epoch

    def is_latest(self) -> bool:
        """Returns false if a later request has taken over the fetch session."""
        return self.session is None or self.session.epoch == self.epoch

    def try_skip(self, caught_up: FetchedPartition) -> bool:
        """Makes the entry of an empty result idle if possible. If it returns true, the caller drops the result."""
        return self.is_latest() and self.partitions.try_skip(caught_up)

    def stop_skipping(self) -> None:
        """Makes this request read its idle partitions too."""
        self.partitions = self.partitions.without_skipping()

    def limit_by(self, empty_fetches: EmptyFetches) -> None:
        """Lets `empty_fetches` select the partitions of the response. Call it before the last read."""
        self._empty_fetches = empty_fetches
        self.stop_skipping()

    def respond(self, result: FetchResult) -> RawResponse:
        return self._encode(*self._select_partitions(result))

    async def respond_converted(self, result: FetchResult, params: FetchParams) -> RawResponse:
        """Builds a response with old message sets, which a thread converts."""
        from pykbroker.broker.handlers.down_conversion import converted

        fetched = self._select_partitions(result)[0] or []
        fetched = await converted(self.broker.replicas, fetched, params, self.ctx.api_version)
        encode = partial(self._encode, fetched, NO_SESSION, 0)
        return await in_thread(encode) if len(fetched) > MANY else encode()

    async def respond_in_turns(self, result: FetchResult) -> RawResponse:
        """Builds the response for thousands of partitions, encoding and freeing their entries in a thread."""
        if isinstance(self.partitions, FullFetch):  # A thread must not touch the entries that a FullFetch shares.
            return self.respond(result)
        content = self._session_error(result.partitions) or await self._select_in_turns(result.partitions)

        def encode() -> RawResponse:
            response = self._encode(*content)
            empty(result.partitions, content[0] or [], self.query.rows, self.query.forgotten)
            if content[1] == NO_SESSION:
                empty(self.partitions.rows)
            return response

        return await in_thread(encode)

    async def _select_in_turns(self, fetched: list[FetchedPartition]) -> ResponseContent:
        session, session_id = self.session, NO_SESSION
        self._count(fetched)
        if session is not None:
            session_id = session.id
            news = []
            for start in range(0, len(fetched), SLICE):
                news += self._news(session, fetched[start : start + SLICE])
                await give_way()
            fetched = news
        elif self.may_open:
            # A thread may change these entries, because they do not belong to a fetch session yet.
            await in_thread(partial(record_all_sent, fetched))
            session_id = self._open_session()
        if self.query.replica_id >= 0:
            self._count_throttled(fetched)
        return fetched, session_id, 0

    def _select_partitions(self, result: FetchResult) -> ResponseContent:
        """Selects the partitions for the response and records them in the fetch session as sent."""
        session, fetched, session_id = self.session, result.partitions, NO_SESSION
        if session is not None or self.ctx.usage is not None:
            rejection = self._session_error(fetched)
            if rejection is not None:
                return rejection
        self._count(fetched)
        if self._empty_fetches is not None:
            with_news = (item.row.position for item in fetched if item.has_news)
            at_end = self._empty_fetches.on_response(with_news, self.broker.clock.monotonic())
            fetched = [item for item in fetched if item.has_news or item.row.position in at_end]
        if session is not None:
            session_id = session.id
            fetched = self._news(session, fetched)
        elif self.may_open:
            record_all_sent(fetched)
            session_id = self._open_session()
        if self.query.replica_id >= 0:
            self._count_throttled(fetched)
        return fetched, session_id, 0

    def _count(self, fetched: list[FetchedPartition]) -> None:
        """Updates the fetch metrics. Internal reads by the web page and the test kit are not counted."""
        stats, ctx = self.broker.replicas.stats, self.ctx
        if self.query.replica_id >= 0:
            stats.follower_fetches[ctx.api_version] += 1
            for item in fetched:
                if (partition := item.partition) is not None:
                    partition.stats.fetches += 1
                    partition.stats.replication_bytes_out += item.size
            for _, topic_stats, count in self.partitions.idle_counts(fetched):
                topic_stats.fetches += count
        elif ctx.principal != NODE:
            stats.consumer_fetches[ctx.api_version] += 1
            if fetched and ctx.history is not None and ctx.history.closed_at is None:
                note_sent(ctx.history, fetched, self.query.max_bytes)
            for item in fetched:
                if (partition := item.partition) is not None:
                    partition.stats.fetches += 1
                    partition.stats.bytes_out += item.size
                    if stats.readers is not None:
                        stats.readers.count(ctx, partition.topic_partition.topic, 0, item.size)
            for name, topic_stats, count in self.partitions.idle_counts(fetched):
                topic_stats.fetches += count
                if stats.readers is not None:
                    stats.readers.count(ctx, name, 0, 0, count)

    def _session_error(self, fetched: list[FetchedPartition]) -> ResponseContent | None:
        """Returns an empty response if the session epoch has changed or the client is throttled, otherwise None."""
        session = self.session
        if session is not None and session.epoch != self.epoch:
            return None, session.id, ErrorCode.INVALID_FETCH_SESSION_EPOCH
        if self.ctx.usage is not None and self._is_throttled(self.ctx.usage, fetched):
            return None, NO_SESSION if session is None else session.id, 0
        return None

    def _is_throttled(self, usage: Usage, fetched: list[FetchedPartition]) -> bool:
        """Returns whether the client is over its fetch quota. It then gets an empty response."""
        if self.query.replica_id >= 0:
            return False
        size = HEADER_BYTES + sum(item.size + PARTITION_BYTES for item in fetched if item.size)
        return usage.settle_fetch(self.ctx.principal, self.ctx.client_id, size)

    def _news(self, session: FetchSession, fetched: list[FetchedPartition]) -> list[FetchedPartition]:
        """Returns the partitions that belong in an incremental fetch response."""
        news = []
        for item in fetched:
            if record_sent(item) or item.size or item.diverging is not None or item.preferred_read_replica >= 0:
                news.append(item)
            if item.size:
                session.move_to_end(item.row)
        return news

    def _open_session(self) -> int:
        return self.broker.fetch_sessions.create(
            self.partitions.rows, self.ctx.api_version >= TOPIC_IDS_FROM, self.query.replica_id >= 0
        )

    def _count_throttled(self, fetched: list[FetchedPartition]) -> None:
        """Counts the bytes sent for throttled replicas against the leader's replication quota
        (sizeOfThrottledPartitions).
        """
        replication = self.broker.replicas.replication
        if replication is None:
            return
        throttle = replication.leader_throttle
        size = sum(
            item.size for item in fetched if item.partition is not None and throttle.is_throttled(item.partition)
        )
        if size:
            throttle.record(size)

    def _encode(self, fetched: list[FetchedPartition] | None, session_id: int, error_code: int) -> RawResponse:
        version = self.ctx.api_version
        nodes: list[Endpoint] = []
        if fetched and any(map(_ERROR_OF, fetched)):
            fetched = [self._with_compatible_error(item) if item.error_code else item for item in fetched]
            nodes = self._endpoints(fetched)
        topics = [] if fetched is None else self.partitions.by_topic(fetched)
        parts, size = encode_fetch_response(
            version, topics, error_code=error_code, session_id=session_id, endpoints=nodes
        )
        return RawResponse(parts, size)  # type: ignore[arg-type]  # the codec declares file regions as `object`

    def _with_compatible_error(self, item: FetchedPartition) -> FetchedPartition:
        """Converts the partition's error to a code that the request's version knows.

        Adds the current leader to an error in WITH_LEADER, if the version supports that (KIP-951).
        """
        version = self.ctx.api_version
        if item.error_code == ErrorCode.KAFKA_STORAGE_ERROR and version < STORAGE_ERROR_FROM:
            return item._replace(error_code=ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if version >= LEADERS_FROM and item.error_code in WITH_LEADER and item.row.name is not None:
            return item._replace(current_leader=self.broker.replicas.leader_of(item.row.name, item.partition_index))
        return item

    def _endpoints(self, fetched: list[FetchedPartition]) -> list[Endpoint]:
        """Returns the endpoints of the leaders named in `fetched` (KIP-951). Followers do not need them."""
        leaders = {item.current_leader[0] for item in fetched if item.current_leader is not None}
        if self.query.replica_id >= 0:
            leaders.clear()
        return endpoints(self.broker, self.ctx, leaders)


def record_sent(item: FetchedPartition) -> bool:
    """Stores the offsets sent for a partition in its fetch session. Returns whether the client needs an update.

    A follower that gets a diverging epoch truncates its log and ignores the offsets, so they are sent again. Kafka's
    CachedPartition does not resend them, so Kafka's followers keep a stale high watermark until the leader's changes.
    """
    is_error = item.error_code != 0 or item.diverging is not None
    return item.row.record_sent(item.high_watermark, item.log_start_offset, is_error=is_error)


def record_all_sent(fetched: list[FetchedPartition]) -> None:
    for item in fetched:
        record_sent(item)
