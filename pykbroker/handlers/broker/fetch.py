"""Fetch (1): returns records from an offset, waiting for them if necessary. KIP-74, 227, 320, 516, 951.

(KafkaApis.handleFetchRequest, ReplicaManager.fetchMessages)
"""

from collections.abc import Callable, Coroutine, Iterable
from contextlib import suppress
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.config.validate_node import RACK_AWARE
from pykbroker.errors import KafkaError
from pykbroker.handlers.authorization import may, may_cluster
from pykbroker.handlers.cluster_view import Endpoint, endpoints
from pykbroker.handlers.large_messages import GC_TUNING, empty
from pykbroker.ids import Uuid
from pykbroker.log.page_cache import NeedsDisk
from pykbroker.pending import MANY, SLICE, NowOrLater, Pending, eventually, give_way, in_thread, in_turns, long_poll
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.fast_fetch import BATCHES_FROM, encode_fetch_response
from pykbroker.protocol.fast_fetch_request import CONSUMER, FetchQuery, decode_fetch_request
from pykbroker.protocol.messages.fetch import FetchableTopicResponse, FetchRequest, FetchResponse, PartitionData
from pykbroker.replica.delayed_fetch import DelayedFetch
from pykbroker.replica.fetch_read import (
    FOLLOWER_FETCH_FROM,
    READ_COMMITTED,
    FetchParams,
    FetchResult,
    read_in_turns,
    read_partitions,
    shared_entries,
)
from pykbroker.replica.fetch_session import FINAL_EPOCH, INITIAL_EPOCH, NO_SESSION, FetchSession
from pykbroker.replica.fetched_partition import FetchedPartition, FetchEntry, PartitionKey
from pykbroker.request import NODE, RawResponse, RequestContext
from pykbroker.services import Services

if TYPE_CHECKING:
    from pykbroker.quota.quota_managers import Usage

FAST = True
# The frame is not needed after decoding, so a waiting fetch releases its receive buffer.
KEEPS_FRAME = False
# The request size in bytes above which a thread decodes the request, because decoding takes more than about 10 ms.
LARGE = 64 * 1024
ZSTD_FROM = 10
TOPIC_IDS_FROM = 13
LEADERS_FROM = 16
STORAGE_ERROR_FROM = 6
TOP_LEVEL_ERRORS_FROM = 13
# The maximum total number of partitions in all waiting fetches. Each partition takes about 500 bytes.
MAX_WAITING_PARTITIONS = 200_000
# Estimated sizes for quotas: the response header, and the overhead of each partition with records.
HEADER_BYTES, PARTITION_BYTES = 16, 56
WITH_LEADER = (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH)
SESSION_ERRORS = (
    ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
    ErrorCode.INVALID_FETCH_SESSION_EPOCH,
    ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
)
_READ, _TOPIC = AclOperation.READ, ResourceType.TOPIC  # These enum members are cached, because looking them up is slow.
_TOPIC_OF = attrgetter("row.topic")
_ERROR_OF = attrgetter("error_code")
ResponseContent = tuple[list[FetchedPartition], int, int]  # a response's (partitions, session id, error code)


def handle_frame(
    broker: Services, ctx: RequestContext, frame: memoryview, position: int
) -> NowOrLater[RawResponse | None]:
    """Handles a Fetch request. Raises KafkaError for fetch session errors and other top-level errors."""
    if len(frame) > LARGE:
        return _fetch_of_many(broker, ctx, bytes(frame), position)
    query, _ = decode_fetch_request(frame, ctx.api_version, position)
    may_share = query.session_epoch == FINAL_EPOCH and query.replica_id == CONSUMER
    return _fetch(broker, ctx, query, shared_entries(broker.replicas, query.rows) if may_share else rows_of(query))


async def _fetch_of_many(broker: Services, ctx: RequestContext, frame: bytes, position: int) -> RawResponse | None:
    """Decodes a large request in a thread. `frame` must be a copy, as the buffer is reused. Raises MalformedFrame."""

    def read() -> tuple[FetchQuery, dict[PartitionKey, FetchEntry]]:
        query, _ = decode_fetch_request(memoryview(frame), ctx.api_version, position)
        return query, rows_of(query)

    with GC_TUNING:
        query, entries = await in_thread(read)
        return await eventually(_fetch(broker, ctx, query, entries))


def rows_of(query: FetchQuery) -> dict[PartitionKey, FetchEntry]:
    """Returns the requested partitions. A partition listed twice keeps its first position and its last values."""
    return {
        (topic, partition): FetchEntry(topic, partition, epoch, offset, last_epoch, max_bytes, log_start)
        for topic, partition, epoch, offset, last_epoch, log_start, max_bytes in query.rows
    }


def _fetch(
    broker: Services, ctx: RequestContext, query: FetchQuery, entries: dict[PartitionKey, FetchEntry]
) -> NowOrLater[RawResponse | None]:
    if not 0 <= query.isolation_level <= READ_COMMITTED:
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, f"Unknown isolation level {query.isolation_level}")
    fetch = Fetch(broker, ctx, query, entries)
    if ctx.api_version < BATCHES_FROM:
        return fetch.read_converted()
    if ctx.api_version < ZSTD_FROM and (release := broker.config.release) is not None:
        from pykbroker.dispatch.tolerated import note_old_fetch

        note_old_fetch(release, broker, entries)
    if len(fetch.rows) > MANY:
        return fetch.read_many()
    if broker.authorizer is not None:
        one_of_each = {entry.topic: entry for entry in fetch.rows.values()}
        verdicts = {topic: fetch.may_read(entry) for topic, entry in one_of_each.items()}
        fetch.access = Access.of((entry, verdicts[entry.topic]) for entry in fetch.rows.values())
    try:
        result = fetch.read()
    except NeedsDisk:
        return fetch.read_later()
    return fetch.respond_or_wait(result)


class Change:
    """Waits for a partition change that may give a waiting fetch its min.bytes.

    It listens to the partitions from its construction until wait_until() ends.
    """

    __slots__ = ("_delayed", "_is_empty_consumer", "_pending")

    def __init__(self, result: FetchResult, params: FetchParams) -> None:
        pending: Pending[None] = Pending()
        self._pending = pending
        # A follower's empty fetch is never late, because its next fetch keeps it in the ISR.
        self._is_empty_consumer = params.replica_id < 0 and not result.size
        self._delayed = DelayedFetch(
            result.awaited(),
            params.min_bytes - result.size,
            params.is_read_committed,
            lambda: pending.try_complete(None),
            reads_to_end=params.replica_id >= 0,
        )
        self._delayed.arm()

    def add_listener(self, listener: Callable[[], None]) -> None:
        self._pending.add_callback(lambda _: listener())

    def __enter__(self) -> "Change":
        return self

    def __exit__(self, *_: object) -> None:
        self._delayed.disarm()

    async def wait_until(self, deadline: float) -> bool:
        """Waits for the change. Returns False if the deadline passed first."""
        with self:
            return await long_poll(self._pending, deadline, self._may_be_late)

    def _may_be_late(self) -> bool:
        return self._is_empty_consumer and not self._delayed.has_bytes


class EarlyFetch:
    """The EarlyResponder of a waiting fetch."""

    __slots__ = ("_fetch", "has_responded", "on_wake")

    def __init__(self, fetch: "Fetch", change: Change) -> None:
        self._fetch = fetch
        self.on_wake = change.add_listener
        self.has_responded = False

    def try_respond(self) -> RawResponse | None:
        try:
            result = self._fetch.read(is_first=False)
        except NeedsDisk:
            return None
        if not self._fetch.is_enough(result):
            return None
        self.has_responded = True
        return self._fetch.answer(result)


class Access(NamedTuple):
    """The partitions that the client may read, and error entries for the others."""

    readable: list[FetchEntry]
    refused: list[FetchedPartition]

    @classmethod
    def of(cls, verdicts: Iterable[tuple[FetchEntry, bool]]) -> "Access":
        access = cls([], [])
        for entry, is_allowed in verdicts:
            if is_allowed:
                access.readable.append(entry)
            else:
                denied = FetchedPartition(entry, entry.partition, ErrorCode.TOPIC_AUTHORIZATION_FAILED, aborted=[])
                access.refused.append(denied)
        return access


class Fetch:
    """One Fetch request in progress. `session` is None for a full fetch. `access` is None without an authorizer."""

    __slots__ = ("access", "broker", "ctx", "epoch", "may_open", "params", "query", "rows", "session")

    def __init__(
        self, broker: Services, ctx: RequestContext, query: FetchQuery, entries: dict[PartitionKey, FetchEntry]
    ) -> None:
        """Raises KafkaError for fetch session errors (FetchManager.newContext)."""
        self.broker = broker
        self.ctx = ctx
        self.query = query
        config = broker.config
        max_bytes = min(query.max_bytes, config.fetch_max_bytes)
        if ctx.usage is not None:
            max_bytes = self._bounded_by_quota(ctx.usage, max_bytes)
        self.params = FetchParams(
            query.replica_id,
            query.isolation_level,
            min(query.min_bytes, max_bytes),
            max_bytes,
            query.replica_id >= 0 or ctx.api_version < FOLLOWER_FETCH_FROM,
            query.replica_epoch,
            query.rack_id if config.replica_selector_class == RACK_AWARE and query.replica_id < 0 else "",
            # This argument is `must_not_block`: a read that would wait for the disk raises NeedsDisk instead. It is
            # passed by position, because keyword arguments are slower.
            query.replica_id < 0,
        )
        self.session: FetchSession | None = None
        self.epoch = FINAL_EPOCH
        self.rows = entries
        self.may_open = query.session_epoch == INITIAL_EPOCH
        if self.may_open or query.session_epoch == FINAL_EPOCH:
            if query.session_id != NO_SESSION:
                broker.fetch_sessions.remove(query.session_id)
        else:
            self._resume(entries)
        self.access: Access | None = None

    def _bounded_by_quota(self, usage: "Usage", max_bytes: int) -> int:
        """Caps `max_bytes` at the most that the client's quota can allow. A larger fetch would always be throttled."""
        if self.query.replica_id >= 0:
            usage.exempt()
            return max_bytes
        limit = usage.max_fetch_bytes(self.ctx.principal, self.ctx.client_id)
        return max_bytes if limit is None else int(min(max_bytes, limit))

    def _resume(self, requested: dict[PartitionKey, FetchEntry]) -> None:
        query = self.query
        session = self.broker.fetch_sessions.resume(
            query.session_id, query.session_epoch, self.ctx.api_version >= TOPIC_IDS_FROM, requested, query.forgotten
        )
        if session is not None:
            self.session = session
            self.epoch = session.epoch
            self.rows = session.rows

    def may_read(self, entry: FetchEntry) -> bool:
        """Returns whether the client may fetch the partition.

        A consumer needs READ, and a follower needs CLUSTER_ACTION. Returns true for an unknown topic id, so that the
        read reports that error.
        """
        if self.query.replica_id >= 0:
            return may_cluster(self.broker, self.ctx, AclOperation.CLUSTER_ACTION, is_requested=True)
        name = self.broker.replicas.name_of(entry.topic) if isinstance(entry.topic, Uuid) else entry.topic
        return name is None or may(self.broker, self.ctx, _READ, _TOPIC, name)

    def read(self, *, is_first: bool = True) -> FetchResult:
        if self.access is None:
            return read_partitions(self.broker.replicas, self.rows.values(), self.params, is_first=is_first)
        result = read_partitions(self.broker.replicas, self.access.readable, self.params, is_first=is_first)
        result.partitions += self.access.refused
        return result

    async def _read_from_disk(self, *, is_first: bool = True) -> FetchResult:
        """Reads the partitions, after a thread has located each fetch offset on disk."""
        await self._prefetch()
        self.params = self.params._replace(must_not_block=False)
        return self.read(is_first=is_first)

    async def _prefetch(self) -> None:
        replicas = self.broker.replicas
        work = []
        for entry in self.rows.values() if self.access is None else self.access.readable:
            name = replicas.name_of(entry.topic) if isinstance(entry.topic, Uuid) else entry.topic
            partition = None if name is None else replicas.find(name, entry.partition)
            if partition is not None:
                # An error can be ignored here, because the read below fails in the same way and reports it.
                with suppress(OSError):
                    work.append(partition.log.prefetch_job(entry.fetch_offset))
        await in_thread(partial(do_all, work))

    async def read_later(self) -> RawResponse | None:
        return await eventually(self.respond_or_wait(await self._read_from_disk()))

    async def _read_in_turns(self, *, is_first: bool = True) -> FetchResult:
        entries = self.rows.values() if self.access is None else self.access.readable
        result = await read_in_turns(self.broker.replicas, entries, self.params, is_first=is_first)
        if self.access is not None:
            result.partitions += self.access.refused
        return result

    async def read_many(self) -> RawResponse:
        """Reads thousands of partitions, yielding to other tasks in between.

        Those tasks may append records. Before the fetch waits, it therefore registers a listener and reads again.
        """
        with GC_TUNING:
            return await self._respond_in_turns(await self._read_until_enough())

    async def read_converted(self) -> RawResponse:
        """Responds with old message sets, which a thread converts."""
        from pykbroker.handlers.down_conversion import converted, limited

        self.params = limited(self.params)
        if len(self.rows) <= MANY:
            await self._prefetch()
        fetched, _, _ = self._select_partitions(await self._read_until_enough())
        fetched = await converted(self.broker.replicas, fetched, self.params, self.ctx.api_version)
        encode = partial(self._encode, fetched, NO_SESSION, 0)
        return await in_thread(encode) if len(fetched) > MANY else encode()

    async def _read_until_enough(self) -> FetchResult:
        replicas, deadline = self.broker.replicas, self.ctx.received_at + self.query.max_wait_ms / 1000
        self.params = self.params._replace(must_not_block=False)
        if self.broker.authorizer is not None:
            verdicts = await in_turns(map(self.may_read, self.rows.values()))
            self.access = Access.of(zip(self.rows.values(), verdicts, strict=True))
        result = await self._read_in_turns()
        if self.query.max_wait_ms > 0 and self.may_wait:
            entry_count = len(self.rows)
            replicas.waiting_partitions += entry_count
            try:
                result = await self._wait_for_many(result, deadline)
            finally:
                replicas.waiting_partitions -= entry_count
        return result

    async def _wait_for_many(self, result: FetchResult, deadline: float) -> FetchResult:
        in_time = True
        while in_time and not self.is_enough(result):
            before = result.count
            with Change(result, self.params) as change:
                result = await self._read_in_turns(is_first=False)
                if result.count < before or self.is_enough(result):
                    break
                in_time = await change.wait_until(deadline)
            result = await self._read_in_turns(is_first=False)
        return result

    def is_enough(self, result: FetchResult) -> bool:
        return result.must_respond or result.size >= self.params.min_bytes

    @property
    def may_wait(self) -> bool:
        """Whether the fetch may wait.

        To limit memory, it may not if waiting fetches exceed MAX_WAITING_PARTITIONS partitions.
        """
        return self.broker.replicas.waiting_partitions + len(self.rows) <= MAX_WAITING_PARTITIONS

    def respond_or_wait(self, result: FetchResult) -> NowOrLater[RawResponse | None]:
        if self.is_enough(result) or not self.may_wait:
            return self.answer(result)
        # A consumer's empty fetch lets other requests go first even if it has no max.wait (see long_poll).
        if self.query.max_wait_ms <= 0 and (result.size or self.query.replica_id >= 0 or self.ctx.principal == NODE):
            return self.answer(result)
        return self.wait(result)

    def wait(self, result: FetchResult) -> Coroutine[Any, Any, RawResponse | None]:
        """Waits until min.bytes are available, a partition has an error, or max.wait expires.

        Registers the listener immediately, because other tasks may append before the coroutine starts.
        """
        change = Change(result, self.params)
        early = self.ctx.early = EarlyFetch(self, change)
        return self._wait(result, change, early)

    async def _wait(self, result: FetchResult, change: Change, early: EarlyFetch) -> RawResponse | None:
        deadline = self.ctx.received_at + self.query.max_wait_ms / 1000
        replicas, entries = self.broker.replicas, len(self.rows)
        replicas.waiting_partitions += entries
        try:
            while True:
                in_time = await change.wait_until(deadline)
                if early.has_responded:
                    return None
                before = result.count
                try:
                    result = self.read(is_first=False)
                except NeedsDisk:
                    result = await self._read_from_disk(is_first=False)
                is_any_gone = result.count < before  # a partition is no longer readable, so respond now
                if not in_time or is_any_gone or self.is_enough(result):
                    break
                change = Change(result, self.params)
        finally:
            replicas.waiting_partitions -= entries
            self.ctx.early = None  # breaks a reference cycle
        return self.answer(result)

    def answer(self, result: FetchResult) -> RawResponse:
        return self._encode(*self._select_partitions(result))

    async def _respond_in_turns(self, result: FetchResult) -> RawResponse:
        """Builds the response for thousands of partitions, encoding and freeing their entries in a thread."""
        content = self._session_error(result.partitions) or await self._select_in_turns(result.partitions)

        def encode() -> RawResponse:
            response = self._encode(*content)
            empty(result.partitions, content[0], self.query.rows, self.query.forgotten)
            if content[1] == NO_SESSION:
                empty(self.rows)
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
        elif ctx.principal != NODE:
            stats.consumer_fetches[ctx.api_version] += 1
            for item in fetched:
                if (partition := item.partition) is not None:
                    partition.stats.fetches += 1
                    partition.stats.bytes_out += item.size
                    if stats.readers is not None:
                        stats.readers.count(ctx, partition.topic_partition.topic, 0, item.size)

    def _session_error(self, fetched: list[FetchedPartition]) -> ResponseContent | None:
        """Returns an empty response if the session epoch has changed or the client is throttled, otherwise None."""
        session = self.session
        if session is not None and session.epoch != self.epoch:
            return [], session.id, ErrorCode.INVALID_FETCH_SESSION_EPOCH
        if self.ctx.usage is not None and self._is_throttled(self.ctx.usage, fetched):
            return [], NO_SESSION if session is None else session.id, 0
        return None

    def _is_throttled(self, usage: "Usage", fetched: list[FetchedPartition]) -> bool:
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
            self.rows, self.ctx.api_version >= TOPIC_IDS_FROM, self.query.replica_id >= 0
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

    def _encode(self, fetched: list[FetchedPartition], session_id: int, error_code: int) -> RawResponse:
        version = self.ctx.api_version
        nodes: list[Endpoint] = []
        if any(map(_ERROR_OF, fetched)):
            fetched = [self._with_compatible_error(item) if item.error_code else item for item in fetched]
            nodes = self._endpoints(fetched)
        topics = [(topic, list(entries)) for topic, entries in groupby(fetched, _TOPIC_OF)]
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


def do_all(work: Iterable[Callable[[], object]]) -> None:
    """Calls each function in `work`. Ignores errors, because the read that follows hits and reports them again."""
    for job in work:
        with suppress(OSError, KafkaError):
            job()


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


def error_response(request: FetchRequest, error: KafkaError, version: int) -> FetchResponse:
    """Returns the error response (FetchRequest.getErrorResponse).

    A session error has no session id and no partitions (SessionErrorContext). Before v13, any other error is also set
    on every partition.
    """
    if error.code in SESSION_ERRORS:
        return FetchResponse(error_code=error.code)
    response = FetchResponse(error_code=error.code, session_id=request.session_id)
    if version < TOP_LEVEL_ERRORS_FROM:
        response.responses = [
            FetchableTopicResponse(
                topic=topic.topic,
                partitions=[
                    PartitionData(
                        partition_index=partition.partition, error_code=error.code, high_watermark=-1, records=b""
                    )
                    for partition in topic.partitions
                ],
            )
            for topic in request.topics
        ]
    return response
