"""ShareFetch (78): fetches records for a share group member and acknowledges earlier ones. KIP-932, 1206, 1222.

(KafkaApis.handleShareFetchRequest, SharePartitionManager.newContext)
"""

from collections.abc import Collection
from functools import partial
from itertools import chain

from pykbroker.broker.handlers.authorization import may
from pykbroker.broker.handlers.cluster_view import endpoints
from pykbroker.broker.handlers.large_messages import empty
from pykbroker.broker.handlers.share_requests import (
    RENEW_FROM,
    WITH_LEADER,
    Acknowledging,
    connection_of,
    leader_of,
    require_member,
)
from pykbroker.broker.pending import MANY, Pending, compute, in_thread, pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.broker.share.delayed_share_fetch import DelayedShareFetch, PartitionResults, ShareFetchParams
from pykbroker.broker.share.led_partition import LedPartition
from pykbroker.broker.share.share_session import (
    FINAL_EPOCH,
    INITIAL_EPOCH,
    PartitionKey,
    SessionEntry,
    SessionKey,
    ShareSession,
    next_epoch,
)
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.ids import TopicIdPartition, Uuid
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.share_fetch import (
    LeaderIdAndEpoch,
    NodeEndpoint,
    PartitionData,
    ShareFetchableTopicResponse,
    ShareFetchRequest,
    ShareFetchResponse,
)

NEEDS = ("share.share_services_loop", "share.persister_calls")

BATCH_OPTIMIZED, RECORD_LIMIT = 0, 1  # the values of the request's ShareAcquireMode


async def handle(broker: Services, ctx: RequestContext, request: ShareFetchRequest) -> ShareFetchResponse:
    """Raises KafkaError for share session errors and other top-level errors."""
    group_id, member_id = require_member(broker, ctx, request.group_id, request.member_id)
    is_renew_ack = ctx.api_version >= RENEW_FROM and request.is_renew_ack
    if is_renew_ack:
        _require_no_fetch(request)
    fetch = ShareFetch(broker, ctx, request, SessionKey(group_id, member_id))
    await compute(fetch.read_request, sum(len(topic.partitions) + 1 for topic in request.topics))
    try:
        fetch.open_session()
    except KafkaError as error:
        if error.code == ErrorCode.SHARE_SESSION_LIMIT_REACHED:
            # Delay the error until the fetch's deadline, because the client would otherwise retry immediately.
            await Pending[None]().wait_until(fetch.deadline)
        raise
    acknowledging = Acknowledging(
        broker, ctx, group_id, member_id, knows_renewal=ctx.api_version >= RENEW_FROM, is_renew_ack=is_renew_ack
    )
    if fetch.has_acknowledgements:
        await acknowledging.start(request.topics)
    # A request that renews locks does not fetch, because the locks could expire while the fetch waits.
    outcomes = [] if is_renew_ack else await fetch.run()
    response = await fetch.respond(outcomes)
    results = await acknowledging.results()
    entry_count = sum(map(len, outcomes))
    if results:
        await compute(partial(_add_acknowledged, response, results), entry_count + len(results))
    if entry_count > MANY:
        await in_thread(partial(empty, *outcomes))
    if request.share_session_epoch == FINAL_EPOCH:
        broker.share_partitions.release_session(fetch.key)
    return response


def _require_no_fetch(request: ShareFetchRequest) -> None:
    """Raises KafkaError(INVALID_REQUEST) if a request that renews locks also tries to fetch records."""
    if request.max_bytes or request.min_bytes or request.max_records or request.max_wait_ms:
        raise KafkaError(
            ErrorCode.INVALID_REQUEST, "max.bytes, min.bytes, max.records, max.wait.ms must be 0 if isRenewAck is true."
        )


class ShareFetch:
    """One ShareFetch request in progress. `session` is None for the initial and the final epoch."""

    def __init__(self, broker: Services, ctx: RequestContext, request: ShareFetchRequest, key: SessionKey) -> None:
        self.broker = broker
        self.ctx = ctx
        self.request = request
        self.key = key
        self.session: ShareSession | None = None
        self.rows: dict[PartitionKey, SessionEntry] = {}
        self.deadline = ctx.received_at + max(0, request.max_wait_ms) / 1000
        self.has_acknowledgements = False
        self._requested: dict[PartitionKey, SessionEntry] = {}
        self._forgotten: Collection[PartitionKey] = ()

    def read_request(self) -> None:
        """Parses the request's partitions. Changes no shared state, so it can run in a thread."""
        request = self.request
        self.has_acknowledgements = any(
            partition.acknowledgement_batches for topic in request.topics for partition in topic.partitions
        )
        self._forgotten = {
            (topic.topic_id, index) for topic in request.forgotten_topics_data for index in topic.partitions
        }
        if request.share_session_epoch != FINAL_EPOCH:
            self._requested = self._requested_partitions(must_include=request.share_session_epoch != INITIAL_EPOCH)

    def open_session(self) -> None:
        """Opens, continues or ends the share session, depending on the request's epoch.

        Raises KafkaError: SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH or SHARE_SESSION_LIMIT_REACHED.
        """
        sessions, epoch = self.broker.share_partitions.sessions, self.request.share_session_epoch
        if epoch == FINAL_EPOCH:
            sessions.require(self.key)
        elif epoch == INITIAL_EPOCH:
            if self.has_acknowledgements:
                raise KafkaError(ErrorCode.INVALID_REQUEST)
            self.rows = sessions.create(self.key, self._requested, connection_of(self.ctx)).rows
        else:
            session = sessions.require(self.key, epoch)
            sessions.update(session, self._requested, self._forgotten)
            sessions.advance(session)
            self.session = session
            self.rows = session.rows

    def _requested_partitions(self, *, must_include: bool) -> dict[PartitionKey, SessionEntry]:
        topics = self.broker.image.topics
        entries: dict[PartitionKey, SessionEntry] = {}
        for topic in self.request.topics:
            known = topics.by_id(topic.topic_id)
            for partition in topic.partitions:
                key = (topic.topic_id, partition.partition_index)
                name = None if known is None else known.name
                entries[key] = SessionEntry(key, name, must_include=must_include)
        return entries

    async def run(self) -> list[PartitionResults]:
        """Returns the fetched and the rejected partitions as separate dicts, to avoid copying large results.

        Raises KafkaError for an unknown acquire mode.
        """
        rejected: PartitionResults = {}
        wanted: list[TopicIdPartition] = []
        for count, key in enumerate(list(self.rows), 1):
            await pause_after(count)
            entry = self.rows.get(key)
            if entry is None:
                continue  # the session has ended
            topic_id, index = key
            if entry.name is None:
                rejected[key] = _error(index, ErrorCode.UNKNOWN_TOPIC_ID)
            elif not may(self.broker, self.ctx, AclOperation.READ, ResourceType.TOPIC, entry.name):
                rejected[key] = _error(index, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            elif self.broker.image.topics.partition(entry.name, index) is None:
                rejected[key] = _error(index, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
            else:
                wanted.append(TopicIdPartition(topic_id, entry.name, index))
        return [await self._fetch(self._rotated(wanted)), rejected] if wanted else [rejected]

    def _rotated(self, wanted: list[TopicIdPartition]) -> list[TopicIdPartition]:
        """Rotates the list of partitions by the session epoch, so that the last ones are not starved by max.records."""
        at = max(0, self.request.share_session_epoch) % len(wanted)
        return wanted[at:] + wanted[:at]

    async def _fetch(self, wanted: list[TopicIdPartition]) -> PartitionResults:
        params = self._params()
        share = self.broker.share_partitions
        entries: dict[PartitionKey, LedPartition] = {}
        errors: dict[PartitionKey, KafkaError] = {}
        for count, topic in enumerate(wanted, 1):
            # Yield eight times as often as for plain entries, because a partition may have to load its state.
            await pause_after(8 * count)
            key = (topic.topic_id, topic.partition)
            try:
                entries[key] = share.open(self.key.group_id, topic)
            except KafkaError as error:
                drop_traceback(error)
                errors[key] = error
        deadline = self.deadline if self.request.max_wait_ms > 0 else None
        return await DelayedShareFetch(share, params, entries, errors, self._is_open).run(deadline)

    def _is_open(self) -> bool:
        """Returns whether the session still exists and no later request has advanced it."""
        session = self.broker.share_partitions.sessions.get(self.key)
        return (
            session is not None
            and session.rows is self.rows
            and session.epoch == next_epoch(self.request.share_session_epoch)
        )

    def _params(self) -> ShareFetchParams:
        request = self.request
        if request.share_acquire_mode not in (BATCH_OPTIMIZED, RECORD_LIMIT):
            raise KafkaError(
                ErrorCode.UNKNOWN_SERVER_ERROR, f"Unknown share acquire mode id: {request.share_acquire_mode}"
            )
        max_bytes = min(request.max_bytes, self.broker.config.fetch_max_bytes)
        return ShareFetchParams(
            self.key.group_id,
            self.key.member_id,
            min(request.min_bytes, max_bytes),
            max_bytes,
            request.max_records,
            request.batch_size,
            request.share_acquire_mode == RECORD_LIMIT,
            self.broker.share_partitions.limits.isolation_level(self.key.group_id),
        )

    # Building the response

    async def respond(self, results: list[PartitionResults]) -> ShareFetchResponse:
        response = ShareFetchResponse(
            acquisition_lock_timeout_ms=round(
                self.broker.share_partitions.limits.of(self.key.group_id).lock_duration * 1000
            )
        )
        session = self.session
        if session is not None and session.epoch != next_epoch(self.request.share_session_epoch):
            response.error_code = ErrorCode.INVALID_SHARE_SESSION_EPOCH
            return response
        topics: dict[Uuid, ShareFetchableTopicResponse] = {}
        leaders: set[int] = set()
        for count, (key, data) in enumerate(chain.from_iterable(outcome.items() for outcome in results), 1):
            await pause_after(count)
            if not data.error_code:
                self._count(key, data)
            if session is not None and not _is_news(session, key, data):
                continue
            if data.error_code in WITH_LEADER:  # point the client to the current leader
                node_id, leader_epoch = leader_of(self.broker, key)
                data.current_leader = LeaderIdAndEpoch(leader_id=node_id, leader_epoch=leader_epoch)
                leaders.add(node_id)
            topic = topics.get(key[0])
            if topic is None:
                topic = topics[key[0]] = ShareFetchableTopicResponse(topic_id=key[0])
            topic.partitions.append(data)
        response.responses = list(topics.values())
        response.node_endpoints = [NodeEndpoint(*entry) for entry in endpoints(self.broker, self.ctx, leaders)]
        return response

    def _count(self, key: PartitionKey, data: PartitionData) -> None:
        stats, name, size = self.broker.replicas.stats, self.broker.replicas.name_of(key[0]), len(data.records)
        if name is not None and name in stats.topics:
            if (history := self.ctx.history) is not None and history.closed_at is None:
                history.fetched_at = self.ctx.received_at
                history.membership(self.key.group_id, self.request.member_id or "")
                offsets = sum(each.last_offset - each.first_offset + 1 for each in data.acquired_records)
                history.put(history.acquired, (name, key[1]), history.acquired.get((name, key[1]), 0) + offsets)
            stats.topics[name].bytes_out += size
            if stats.readers is not None:
                stats.readers.count(self.ctx, name, 0, size)


def _is_news(session: ShareSession, key: PartitionKey, data: PartitionData) -> bool:
    """Returns whether the partition belongs in an incremental response."""
    entry = session.rows.get(key)
    if entry is None:
        return True
    has_records = len(data.records) > 0
    if has_records:
        session.move_to_end(key)
    return entry.tell(has_records=has_records, is_error=data.error_code != 0)


def _error(index: int, code: ErrorCode) -> PartitionData:
    return PartitionData(partition_index=index, error_code=code)


def _add_acknowledged(response: ShareFetchResponse, results: dict[PartitionKey, KafkaError | None]) -> None:
    """Adds each partition's acknowledgement result to the response, creating missing entries."""
    topics = {topic.topic_id: topic for topic in response.responses}
    entries = {
        (topic.topic_id, entry.partition_index): entry for topic in response.responses for entry in topic.partitions
    }
    for key, error in results.items():
        entry = entries.get(key)
        if entry is None:
            entry = PartitionData(partition_index=key[1])
            topic = topics.get(key[0])
            if topic is None:
                topic = topics[key[0]] = ShareFetchableTopicResponse(topic_id=key[0])
                response.responses.append(topic)
            topic.partitions.append(entry)
        if error is not None:
            entry.acknowledge_error_code, entry.acknowledge_error_message = error.code, error.message


def error_response(request: ShareFetchRequest, error: KafkaError, version: int) -> ShareFetchResponse:
    """Returns the error code without a message (ShareFetchRequest.getErrorResponse)."""
    return ShareFetchResponse(error_code=error.code)
