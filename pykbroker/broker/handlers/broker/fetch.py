"""Fetch (1): returns records from an offset, waiting for them if necessary. KIP-74, 227, 320, 516, 951.

(KafkaApis.handleFetchRequest, ReplicaManager.fetchMessages)
"""

from collections.abc import Callable, Collection, Coroutine, Iterable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

from pykbroker.broker.config.validation.validate_node import RACK_AWARE
from pykbroker.broker.handlers.authorization import may, may_cluster
from pykbroker.broker.handlers.empty_fetches import EmptyFetches, has_default_wait
from pykbroker.broker.handlers.fetch_response import FetchResponder
from pykbroker.broker.handlers.large_messages import GC_TUNING
from pykbroker.broker.log.page_cache import NeedsDisk
from pykbroker.broker.pending import MANY, NowOrLater, Pending, eventually, in_thread, in_turns, long_poll
from pykbroker.broker.replica.fetch.delayed_fetch import DelayedFetch
from pykbroker.broker.replica.fetch.fetch_history import note_starts
from pykbroker.broker.replica.fetch.fetch_read import (
    FOLLOWER_FETCH_FROM,
    FetchParams,
    FetchResult,
    read_in_turns,
    read_partitions,
    verify_idle,
)
from pykbroker.broker.replica.fetch.fetch_session import Reader
from pykbroker.broker.replica.fetch.fetched_partition import FetchedPartition, FetchEntry, PartitionKey, TopicKey
from pykbroker.broker.replica.fetch.idle.full_fetch import MAX_PARTITIONS, full_fetch
from pykbroker.broker.replica.fetch.idle.requested import RequestedPartitions
from pykbroker.broker.request import NODE, RawResponse, RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.fast_fetch import BATCHES_FROM
from pykbroker.protocol.fast_fetch_request import FetchQuery, decode_fetch_request, split_fetch_request
from pykbroker.protocol.messages.fetch import FetchableTopicResponse, FetchRequest, FetchResponse, PartitionData
from pykbroker.protocol.sentinels import READ_COMMITTED
from pykbroker.verify import ENABLED as VERIFY

if TYPE_CHECKING:
    from pykbroker.broker.quota.quota_managers import Usage

FAST = True
# The frame is not needed after decoding, so a waiting fetch releases its receive buffer.
KEEPS_FRAME = False
# The request size in bytes above which a thread decodes the request, because decoding takes more than about 10 ms.
LARGE = 64 * 1024
# A request without a session may have this many bytes and still skip its idle partitions.
MAX_SPLIT_BYTES = 256 * 1024
ZSTD_FROM = 10
TOP_LEVEL_ERRORS_FROM = 13
# The maximum total number of partitions in all waiting fetches. Each partition takes about 500 bytes.
MAX_WAITING_PARTITIONS = 200_000
SESSION_ERRORS = (
    ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
    ErrorCode.INVALID_FETCH_SESSION_EPOCH,
    ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
)
_READ, _TOPIC = AclOperation.READ, ResourceType.TOPIC  # These enum members are cached, because looking them up is slow.


def handle_frame(
    broker: Services, ctx: RequestContext, frame: memoryview, position: int
) -> NowOrLater[RawResponse | None]:
    """Handles a Fetch request. Raises KafkaError for fetch session errors and other top-level errors."""
    version = ctx.api_version
    may_split = version >= BATCHES_FROM and len(frame) <= MAX_SPLIT_BYTES
    if may_split and (split := split_fetch_request(frame, version, position, MAX_PARTITIONS)) is not None:
        query, raw_topics = split
        if 0 <= query.isolation_level <= READ_COMMITTED:
            partitions = full_fetch(broker.replicas, (version, query.isolation_level), raw_topics)
            if partitions is not None:
                return _fetch(broker, ctx, query, partitions)
    if len(frame) > LARGE:
        return _fetch_of_many(broker, ctx, bytes(frame), position)
    query, _ = decode_fetch_request(frame, version, position)
    return _fetch(broker, ctx, query, rows_of(query))


async def _fetch_of_many(broker: Services, ctx: RequestContext, frame: bytes, position: int) -> RawResponse | None:
    """Decodes a large request in a thread. `frame` must be a copy, as the buffer is reused. Raises MalformedFrame."""

    def read() -> tuple[FetchQuery, RequestedPartitions]:
        query, _ = decode_fetch_request(memoryview(frame), ctx.api_version, position)
        return query, rows_of(query)

    with GC_TUNING:
        query, partitions = await in_thread(read)
        return await eventually(_fetch(broker, ctx, query, partitions))


def rows_of(query: FetchQuery) -> RequestedPartitions:
    """Returns the requested partitions. A partition listed twice keeps its first position and its last values."""
    rows: dict[PartitionKey, FetchEntry] = {
        (topic, partition): FetchEntry(topic, partition, epoch, offset, last_epoch, max_bytes, log_start)
        for topic, partition, epoch, offset, last_epoch, log_start, max_bytes in query.rows
    }
    return RequestedPartitions(rows)


def _fetch(
    broker: Services, ctx: RequestContext, query: FetchQuery, partitions: RequestedPartitions
) -> NowOrLater[RawResponse | None]:
    if not 0 <= query.isolation_level <= READ_COMMITTED:
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, f"Unknown isolation level {query.isolation_level}")
    fetch = Fetch(broker, ctx, query, partitions)
    if ctx.api_version < BATCHES_FROM:
        return fetch.read_converted()
    if ctx.api_version < ZSTD_FROM and (release := broker.config.release) is not None:
        from pykbroker.broker.dispatch.tolerated import note_old_fetch

        note_old_fetch(release, broker, partitions.without_skipping().rows)
    if len(fetch.responder.partitions) > MANY:
        return fetch.read_many()
    if ctx.empty_fetches is not None and ctx.empty_fetches.full_wait is not None:
        fetch.continue_full_wait(ctx.empty_fetches)
    if broker.authorizer is not None:
        fetch.deny({topic for topic in fetch.responder.partitions.topics() if not fetch.may_read(topic)})
    try:
        result = fetch.read()
    except NeedsDisk:
        return fetch.read_later()
    return fetch.respond_or_wait(result)


class Change:
    """Waits for a partition change that may give a waiting fetch its min.bytes.

    It listens to the partitions from its construction until wait_until() ends.
    """

    __slots__ = ("_is_empty_consumer", "_pending", "delayed")

    def __init__(self, fetch: Fetch, result: FetchResult) -> None:
        pending: Pending[None] = Pending()
        self._pending = pending
        # A follower's empty fetch is never late, because its next fetch keeps it in the ISR.
        self._is_empty_consumer = fetch.params.replica_id < 0 and not result.size
        self.delayed = fetch.delay(result, lambda: pending.try_complete(None))

    def add_listener(self, listener: Callable[[], None]) -> None:
        self._pending.add_callback(lambda _: listener())

    def __enter__(self) -> Change:
        return self

    def __exit__(self, *_: object) -> None:
        self.delayed.disarm()

    async def wait_until(self, deadline: float) -> bool:
        """Waits for the change. Returns False if the deadline passed first."""
        with self:
            return await long_poll(self._pending, deadline, self._may_be_late)

    def _may_be_late(self) -> bool:
        return self._is_empty_consumer and not self.delayed.has_bytes


class EarlyFetch:
    """The EarlyResponder of a waiting fetch."""

    __slots__ = ("_fetch", "has_responded", "on_wake")

    def __init__(self, fetch: Fetch, change: Change) -> None:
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
        return self._fetch.responder.respond(result)


class Fetch:
    """Reads and waits for one Fetch request. `denied` has the topics that the client may not read."""

    __slots__ = ("broker", "ctx", "denied", "params", "query", "responder")

    def __init__(
        self, broker: Services, ctx: RequestContext, query: FetchQuery, partitions: RequestedPartitions
    ) -> None:
        """Raises KafkaError for fetch session errors."""
        config = broker.config
        max_bytes = min(query.max_bytes, config.fetch_max_bytes)
        if ctx.usage is not None:
            max_bytes = _bounded_by_quota(ctx, ctx.usage, query, max_bytes)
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
        self.denied: Collection[TopicKey] = ()
        self.broker = broker
        self.ctx = ctx
        self.query = query
        self.responder = FetchResponder(broker, ctx, query, partitions)
        if self.params.rack_id:  # The nearest replica can change while the partition does not.
            self.responder.stop_skipping()

    def may_read(self, topic: TopicKey) -> bool:
        """Returns whether the client may fetch from the topic.

        A consumer needs READ, and a follower needs CLUSTER_ACTION. Returns true for an unknown topic id, so that the
        read reports that error.
        """
        if self.query.replica_id >= 0:
            return may_cluster(self.broker, self.ctx, AclOperation.CLUSTER_ACTION, is_requested=True)
        name = self.broker.replicas.name_of(topic) if isinstance(topic, Uuid) else topic
        return name is None or may(self.broker, self.ctx, _READ, _TOPIC, name)

    def deny(self, topics: Collection[TopicKey]) -> None:
        if topics:
            self.denied = topics
            self.responder.stop_skipping()

    def read(self, *, is_first: bool = True) -> FetchResult:
        entries, skip = self._begin_read(is_first), self.responder.try_skip
        result = read_partitions(self.broker.replicas, entries, self.params, is_first=is_first, skip=skip)
        return self._end_read(result)

    async def _read_in_turns(self, *, is_first: bool = True) -> FetchResult:
        entries, skip = self._begin_read(is_first), self.responder.try_skip
        result = await read_in_turns(self.broker.replicas, entries, self.params, is_first=is_first, skip=skip)
        return self._end_read(result)

    def _begin_read(self, is_first: bool) -> Collection[FetchEntry]:
        """Returns the entries to read. Only the first read of a request starts the fetch in its session."""
        params, replicas, responder = self.params, self.broker.replicas, self.responder
        if responder.session is not None and not responder.is_latest():
            return ()  # The response is an error, and the session may have partitions that were not authorized.
        if is_first and responder.session is responder.partitions:
            assert responder.session is not None
            replication = replicas.replication
            registered = None if replication is None else replication.peers.alive_epoch(params.replica_id)
            reader = Reader(params.replica_id, params.replica_epoch, registered, params.isolation_level)
            responder.session.begin_fetch(reader, replicas.clock.monotonic())
        if is_first and params.replica_id < 0 and (history := self.ctx.history) is not None:
            history.fetched_at = self.ctx.received_at
            if len(responder.partitions) > history.max_fetched:
                history.is_read_committed, history.min_bytes = params.is_read_committed, params.min_bytes
                note_starts(history, replicas, responder.partitions, self.denied)
        if VERIFY and is_first:
            verify_idle(replicas, responder.partitions.idle_entries(), params, self.ctx.api_version)
        entries = responder.partitions.to_read()
        return [entry for entry in entries if entry.topic not in self.denied] if self.denied else entries

    def _end_read(self, result: FetchResult) -> FetchResult:
        """Adds the denied partitions to the result, and counts the idle ones."""
        if result.size and self.ctx.empty_fetches is not None:
            self.ctx.empty_fetches.on_records(has_session=self.responder.may_open or self.responder.session is not None)
        if self.denied:
            result.partitions += [
                FetchedPartition(entry, entry.partition, ErrorCode.TOPIC_AUTHORIZATION_FAILED, aborted=[])
                for entry in self.responder.partitions.to_read()
                if entry.topic in self.denied
            ]
        if self.responder.is_latest():
            result.count += len(self.responder.partitions) - len(result.partitions)
        return result

    def delay(self, result: FetchResult, wake: Callable[[], object]) -> DelayedFetch:
        """Returns an armed DelayedFetch for the bytes that `result` lacks."""
        params = self.params
        missing, is_follower = params.min_bytes - result.size, params.replica_id >= 0
        delayed = DelayedFetch(result.awaited(), missing, params.is_read_committed, wake, reads_to_end=is_follower)
        delayed.arm(self.responder.partitions)
        return delayed

    async def _read_from_disk(self, *, is_first: bool = True) -> FetchResult:
        """Reads the partitions, after a thread has located each fetch offset on disk."""
        await self._prefetch()
        self.params = self.params._replace(must_not_block=False)
        return self.read(is_first=is_first)

    async def _prefetch(self) -> None:
        replicas = self.broker.replicas
        work = []
        for entry in self._begin_read(is_first=False):
            name = replicas.name_of(entry.topic) if isinstance(entry.topic, Uuid) else entry.topic
            partition = None if name is None else replicas.find(name, entry.partition)
            if partition is not None:
                # An error can be ignored here, because the read below fails in the same way and reports it.
                with suppress(OSError):
                    work.append(partition.log.prefetch_job(entry.fetch_offset))
        await in_thread(partial(do_all, work))

    async def read_later(self) -> RawResponse | None:
        return await eventually(self.respond_or_wait(await self._read_from_disk()))

    async def read_many(self) -> RawResponse:
        """Reads thousands of partitions, yielding to other tasks in between.

        Those tasks may append records. Before the fetch waits, it therefore registers a listener and reads again.
        """
        with GC_TUNING:
            return await self.responder.respond_in_turns(await self._read_until_enough())

    async def read_converted(self) -> RawResponse:
        """Reads for a client that needs old message sets."""
        from pykbroker.broker.handlers.down_conversion import limited

        self.params = limited(self.params)
        if len(self.responder.partitions) <= MANY:
            await self._prefetch()
        return await self.responder.respond_converted(await self._read_until_enough(), self.params)

    async def _read_until_enough(self) -> FetchResult:
        replicas, deadline = self.broker.replicas, self.ctx.received_at + self.query.max_wait_ms / 1000
        self.params = self.params._replace(must_not_block=False)
        if self.broker.authorizer is not None:
            topics = list(self.responder.partitions.topics())
            verdicts = await in_turns(map(self.may_read, topics))
            self.deny({topic for topic, is_allowed in zip(topics, verdicts, strict=True) if not is_allowed})
        result = await self._read_in_turns()
        if self.query.max_wait_ms > 0 and self.may_wait:
            entry_count = len(self.responder.partitions)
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
            with Change(self, result) as change:
                result = await self._read_in_turns(is_first=False)
                if result.count < before or self.is_enough(result):
                    break
                if not change.delayed.covers(result.awaited()):  # an idle partition changed before the listener began
                    continue
                in_time = await change.wait_until(deadline)
            result = await self._read_in_turns(is_first=False)
        return result

    def is_enough(self, result: FetchResult) -> bool:
        return result.must_respond or not result.count or result.size >= self.params.min_bytes

    @property
    def may_wait(self) -> bool:
        """Whether the fetch may wait.

        To limit memory, it may not if waiting fetches exceed MAX_WAITING_PARTITIONS partitions.
        """
        return self.broker.replicas.waiting_partitions + len(self.responder.partitions) <= MAX_WAITING_PARTITIONS

    def respond_or_wait(self, result: FetchResult) -> NowOrLater[RawResponse | None]:
        if self.is_enough(result) or not self.may_wait:
            return self.responder.respond(result)
        # A consumer's empty fetch lets other requests go first even if it has no max.wait (see long_poll).
        if self.query.max_wait_ms <= 0 and (result.size or self.query.replica_id >= 0 or self.ctx.principal == NODE):
            return self.responder.respond(result)
        return self.wait(result)

    def wait(self, result: FetchResult) -> Coroutine[Any, Any, RawResponse | None]:
        """Waits until min.bytes are available, a partition has an error, or max.wait expires.

        Registers the listener immediately, because other tasks may append before the coroutine starts.
        """
        change = Change(self, result)
        early = self.ctx.early = EarlyFetch(self, change)
        return self._wait(result, change, early)

    def _may_respond_early(self) -> bool:
        """Returns whether the client has its usual settings, and fetches again after a response without partitions.

        That is normal in a fetch session. Outside of one, Java rejects such a response, and other clients, such as
        rskafka, return it to the program.
        """
        query, responder = self.query, self.responder
        if query.replica_id >= 0 or not has_default_wait(query.max_wait_ms, query.min_bytes):
            return False
        fetches_again = responder.session is not None or (self.ctx.is_librdkafka and not responder.may_open)
        return fetches_again and not self.broker.config.has_kafka_timing

    def continue_full_wait(self, empty_fetches: EmptyFetches) -> None:
        """Makes this fetch a part of the wait that an early response has interrupted, if it follows that response."""
        if not self._may_respond_early():
            empty_fetches.full_wait = None
        elif empty_fetches.continues_wait(self.ctx.received_at):
            self.responder.limit_by(empty_fetches)
            empty_fetches.on_repeated_fetch(row.position for row in self.responder.partitions.to_read())

    def _deadlines(self) -> tuple[float, float | None]:
        """Returns when the wait ends, and when an early response is due, if one is."""
        ctx, empty_fetches = self.ctx, self.ctx.empty_fetches
        deadline = ctx.received_at + self.query.max_wait_ms / 1000
        if empty_fetches is None:
            return deadline, None
        if empty_fetches.full_wait is not None:
            deadline = empty_fetches.full_wait.ends_at
        early_deadline = empty_fetches.early_deadline(ctx.received_at)
        return deadline, early_deadline if early_deadline is not None and self._may_respond_early() else None

    def _prepare_early_response(self) -> bool:
        """Returns False instead if the empty response could use up an injected fault."""
        ctx, responder = self.ctx, self.responder
        if ctx.empty_fetches is None or self.broker.has_fault(ctx.api_key):
            return False
        responder.limit_by(ctx.empty_fetches)
        ctx.empty_fetches.on_early_response(ctx.received_at, (row.position for row in responder.partitions.to_read()))
        return True

    async def _wait(self, result: FetchResult, change: Change, early: EarlyFetch) -> RawResponse | None:
        deadline, early_deadline = self._deadlines()
        replicas, entries = self.broker.replicas, len(self.responder.partitions)
        replicas.waiting_partitions += entries
        try:
            while True:
                in_time = await change.wait_until(deadline if early_deadline is None else early_deadline)
                if early.has_responded:
                    return None
                if not in_time and early_deadline is not None:
                    in_time, early_deadline = not self._prepare_early_response(), None
                before = result.count
                try:
                    result = self.read(is_first=False)
                except NeedsDisk:
                    result = await self._read_from_disk(is_first=False)
                is_any_gone = result.count < before  # a partition is no longer readable, so respond now
                if not in_time or is_any_gone or self.is_enough(result):
                    break
                change = Change(self, result)
        finally:
            replicas.waiting_partitions -= entries
            self.ctx.early = None  # breaks a reference cycle
        return self.responder.respond(result)


def _bounded_by_quota(ctx: RequestContext, usage: Usage, query: FetchQuery, max_bytes: int) -> int:
    """Caps `max_bytes` at the most that the client's quota can allow. A larger fetch would always be throttled."""
    if query.replica_id >= 0:
        usage.exempt()
        return max_bytes
    limit = usage.max_fetch_bytes(ctx.principal, ctx.client_id)
    return max_bytes if limit is None else int(min(max_bytes, limit))


def do_all(work: Iterable[Callable[[], object]]) -> None:
    """Calls each function in `work`. Ignores errors, because the read that follows hits and reports them again."""
    for job in work:
        with suppress(OSError, KafkaError):
            job()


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
