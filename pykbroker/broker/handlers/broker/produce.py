"""Produce (0): appends batches. KIP-98, KIP-360, KIP-467, KIP-516, KIP-951. (KafkaApis.handleProduceRequest)

With one replica, every acks level is satisfied once the batch is appended, or flushed if flush.messages requires it.

There are two paths. handle_frame() serves any request. handle_known() is the short path, for one small batch to a
partition that the connection has written before. A check before the append belongs in both (tools/docs/hot-path.md).
"""

from collections.abc import Callable
from functools import partial
from typing import Any, Final
from weakref import ref

from pykbroker.broker.handlers.authorization import is_unrestricted, may
from pykbroker.broker.handlers.cluster_view import endpoints
from pykbroker.broker.handlers.large_messages import GC_TUNING, empty
from pykbroker.broker.log.append_info import LogAppendInfo
from pykbroker.broker.log.flush_loop import flush_appended
from pykbroker.broker.log.housekeeping_loop import save_recovery_point
from pykbroker.broker.log.unified_log import CLIENT
from pykbroker.broker.log.validator import Checked, NeedsThread, RecordValidationError, Steps
from pykbroker.broker.metadata.topic_names import INTERNAL_TOPICS, SCHEMAS_TOPIC
from pykbroker.broker.pending import (
    MANY,
    NowOrLater,
    Pending,
    Turn,
    compute,
    in_limited_thread,
    in_steps,
    in_thread,
    in_turns,
)
from pykbroker.broker.replica.delayed_produce import DelayedProduce
from pykbroker.broker.replica.partition import ACKS_ALL, Partition
from pykbroker.broker.replica.produce_checks import (
    check_first_batches,
    check_one_batch,
    is_empty,
    is_plain_batch,
    is_transactional,
    without_duplicates,
)
from pykbroker.broker.replica.transaction.produce import NotAdmitted, TransactionalProduce
from pykbroker.broker.replica.transaction.verifications import check_first_sequence
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError, MalformedFrame, drop_traceback
from pykbroker.events.produced import BatchRejected, note_rejection
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.fast_produce import (
    BATCHES_FROM,
    TOPIC_AT,
    Destination,
    ProduceQuery,
    Records,
    ResponseEntry,
    TopicKey,
    Topics,
    decode_produce_request,
    encode_produce_response,
    read_destination,
    response_frame,
)
from pykbroker.protocol.messages.produce import (
    BatchIndexAndErrorMessage,
    LeaderIdAndEpoch,
    NodeEndpoint,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from pykbroker.protocol.sentinels import NO_TIMESTAMP
from pykbroker.record.batch import HEADER_SIZE, unpack_header
from pykbroker.record.legacy import is_message_set

FAST: Final = True
LEADERS_FROM: Final = 10
VALID_ACKS: Final = (ACKS_ALL, 0, 1)
# The one client that may write internal topics (AdminUtils.ADMIN_CLIENT_ID).
ADMIN_CLIENT_ID: Final = "__admin_client"
# Append errors whose response entry omits the log start offset (ReplicaManager.appendToLocalLog).
WITHOUT_LOG_START: Final = frozenset(
    (
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.MESSAGE_TOO_LARGE,
        ErrorCode.RECORD_LIST_TOO_LARGE,
        ErrorCode.CORRUPT_MESSAGE,
        ErrorCode.KAFKA_STORAGE_ERROR,
    )
)
LARGE: Final = 128 * 1024  # bytes; smaller requests are handled without yielding to other tasks
# Large requests yield this often. It is short because a producer at full speed sends one such request after another.
TURN_SECONDS: Final = 0.0004
# These enum members are cached, because looking them up is slow.
_WRITE, _TOPIC = AclOperation.WRITE, ResourceType.TOPIC
Where = tuple[int, int]  # position in the response: (topic entry, partition entry)
Appended = tuple[Where, LogAppendInfo, int]  # the last item is the leader epoch of the append


def handle_frame(
    broker: Services, ctx: RequestContext, frame: memoryview, position: int
) -> NowOrLater[bytearray | None]:
    """Handles a Produce request. Returns None for acks=0. Raises KafkaError for a top-level error.

    Raises MalformedFrame if an acks=0 request fails, because closing the connection is the only way to report it.
    """
    to = read_destination(frame, ctx.api_version, position)
    if to is None or to.acks not in VALID_ACKS:
        return _produce(broker, ctx, frame, position)
    ctx.start = target = Target(to)
    return handle_known(broker, ctx, frame, position, target)


def _no_partition() -> None:
    return None


class Target:
    """The decoded start of a request with one batch, and its partition. A connection may keep it for long."""

    __slots__ = ("partition", "size", "to")

    size_at = TOPIC_AT

    def __init__(self, to: Destination) -> None:
        self.to, self.size = to, to.size
        # The reference is weak, so that a deleted partition is freed. Until then, it is no leader.
        self.partition: Callable[[], Partition | None] = _no_partition

    def find(self, broker: Services) -> Partition | None:
        """Looks the partition up again. Returns None if it is missing or internal."""
        topic = self.to.topic
        name = topic if isinstance(topic, str) else broker.replicas.name_of(topic) or ""
        partition = broker.replicas.find(name, self.to.index)
        if partition is None or name in INTERNAL_TOPICS:
            return None
        self.partition = ref(partition)
        return partition


def handle_known(
    broker: Services, ctx: RequestContext, frame: memoryview, position: int, target: Target
) -> NowOrLater[bytearray | None]:
    """The short path, for a request with one small batch. Works like handle_frame(), but gets its decoded start.

    It leaves any other request to the general path before it has changed anything. It needs a Produce object only if
    the batch fails or has to wait.
    """
    to, partition = target.to, target.partition()
    if partition is None or not partition.is_leader:
        partition = target.find(broker)
    records = to.records_in(frame, position)
    if partition is None or records is None:
        return _produce(broker, ctx, frame, position)
    if broker.authorizer is not None:
        # A damaged batch can fail the request before its permissions are checked.
        name = partition.topic_partition.topic
        if not is_plain_batch(records) or not is_unrestricted(broker, ctx, _WRITE, _TOPIC, name):
            return _produce(broker, ctx, frame, position)
    acks, now_ms, log = to.acks, broker.clock.wall_ms(), partition.log
    first = log.log_end_offset
    try:
        if count := partition.append_plain(records, acks, now_ms):
            _count_write(broker, ctx, partition, count, len(records))
            return to.success(first, NO_TIMESTAMP, log.log_start_offset) if acks else None
        info = partition.append(records, acks, now_ms) if is_plain_batch(records) else None
    except (KafkaError, NeedsThread) as problem:
        return _conclude_single(broker, ctx, to, partition, records, problem)
    if info is None:
        return _produce(broker, ctx, frame, position)
    if info.duplicate or info.flush_due or (acks == ACKS_ALL and log.high_watermark <= info.last_offset):
        return _conclude_single(broker, ctx, to, partition, records, info)
    _count_write(broker, ctx, partition, info.last_offset - first + 1, info.num_bytes)
    return to.success(first, info.log_append_time, info.log_start_offset) if acks else None


def _conclude_single(
    broker: Services,
    ctx: RequestContext,
    to: Destination,
    partition: Partition,
    records: memoryview,
    result: LogAppendInfo | KafkaError | NeedsThread,
) -> NowOrLater[bytearray | None]:
    """Continues on the general path, after the short path has tried to append the batch. Raises MalformedFrame."""
    request = ProduceQuery(None, to.acks, to.timeout_ms, [(to.topic, [(to.index, records)])])
    produce = Produce(broker, ctx, request, True)
    _, results = produce.begin_topic(to.topic)
    if isinstance(result, LogAppendInfo):
        results.append(produce.appended(partition, records, result))
    else:
        results.append(produce.not_appended(partition, records, result))
    return produce.conclude()


def _produce(broker: Services, ctx: RequestContext, frame: memoryview, position: int) -> NowOrLater[bytearray | None]:
    """Handles any Produce request. Raises KafkaError, MalformedFrame."""
    if len(frame) > LARGE:
        try:
            request, _ = decode_produce_request(frame, ctx.api_version, position, MANY)
        except MalformedFrame:
            return _produce_many(broker, ctx, frame, position)
    else:
        request, _ = decode_produce_request(frame, ctx.api_version, position)
    are_plain = check_first_batches(request, ctx.api_version)
    produce = Produce(broker, ctx, request, are_plain)
    topics = without_duplicates(request.topics)
    if request.transactional_id is not None:
        return _produce_transactional(produce, topics)
    if len(frame) > LARGE and sum(len(entries) for _, entries in topics) > 1:
        return _produce_in_turns(produce, topics)
    for topic, entries in topics:
        name, results = produce.begin_topic(topic)
        for index, records in entries:
            results.append(produce.append(name, index, records))
    return produce.conclude()


async def _produce_many(broker: Services, ctx: RequestContext, frame: memoryview, position: int) -> bytearray | None:
    """Decodes a request with thousands of partitions in a thread. Raises KafkaError, MalformedFrame."""

    def read() -> tuple[ProduceQuery, bool, Topics]:
        request, _ = decode_produce_request(frame, ctx.api_version, position)
        return request, check_first_batches(request, ctx.api_version), without_duplicates(request.topics)

    with GC_TUNING:
        request, are_plain, topics = await in_thread(read)
        produce = Produce(broker, ctx, request, are_plain)
        if request.transactional_id is not None:
            response = await _produce_transactional(produce, topics)
        else:
            response = await _produce_in_turns(produce, topics)
        await in_thread(partial(_release_in_steps, topics, request.topics, produce.topics))
        return response


def _release_in_steps(*many: list[tuple[TopicKey, list[Any]]]) -> None:
    for topics in many:
        while topics:
            empty(topics.pop()[1])


async def _produce_transactional(produce: Produce, topics: Topics) -> bytearray | None:
    """Verifies the partitions with the transaction coordinator, then appends. Raises KafkaError, MalformedFrame."""
    if produce.ctx.history is not None:
        produce.ctx.history.on_transaction(produce.request.transactional_id or "")
    admissible = topics if produce.broker.authorizer is None else await produce.admissible(topics)
    produce.transaction = await TransactionalProduce.admitted(produce.broker, produce.ctx, produce.request, admissible)
    return await _produce_in_turns(produce, topics)


async def _produce_in_turns(produce: Produce, topics: Topics) -> bytearray | None:
    """Appends to many partitions, periodically yielding to other tasks. Raises MalformedFrame."""
    # Yield after a time slice rather than after a number of partitions, because the cost per partition varies widely.
    turn = Turn(produce.broker.clock.monotonic, TURN_SECONDS)
    for topic, entries in topics:
        name, results = produce.begin_topic(topic)
        for index, records in entries:
            results.append(produce.append(name, index, records))
            if turn.is_over:
                await turn.pass_on()
    return await produce.finish()


def _up_convert(partition: Partition, messages: memoryview) -> memoryview:
    from pykbroker.broker.log.records.message_set import batch_of

    return batch_of(messages, partition.topic_partition, partition.log.config)


def _count_write(broker: Services, ctx: RequestContext, partition: Partition, records: int, size: int) -> None:
    """Counts the records for the client's history, and for the page while it is open."""
    if (history := ctx.history) is None:
        return
    try:
        history.written[partition.topic_partition] += records
    except KeyError:
        history.put(history.written, partition.topic_partition, records)
    if (writers := broker.replicas.stats.writers) is not None:
        writers.count(ctx, partition.topic_partition.topic, records, size)


def _count_rejection(partition: Partition, code: int, size: int) -> None:
    """Updates the metrics for a rejected batch.

    As in Kafka, the errors in WITHOUT_LOG_START do not count towards the metric of failed produce requests.
    """
    partition.stats.produces += 1
    if code == ErrorCode.MESSAGE_TOO_LARGE:
        partition.stats.bytes_rejected += size
    elif code not in WITHOUT_LOG_START:
        partition.stats.failed_produces += 1


class Produce:
    """One Produce request in progress.

    `details`: response entries with record errors, a message or a leader. `required`: appends waiting for replicas.
    `unflushed`: appends waiting for an fsync. `later`: batches to validate in steps or in a thread, or to convert
    or write in a thread.
    `topic_error`: the error code to use when begin_topic() returns no name.
    """

    __slots__ = (
        "broker",
        "ctx",
        "details",
        "is_sound",
        "later",
        "now_ms",
        "request",
        "required",
        "topic_error",
        "topics",
        "transaction",
        "unflushed",
    )

    def __init__(self, broker: Services, ctx: RequestContext, request: ProduceQuery, are_plain: bool) -> None:
        self.broker = broker
        # True if append() can skip the per-partition checks in _check_before_append().
        self.is_sound = are_plain and request.acks in VALID_ACKS
        self.ctx = ctx
        self.request = request
        self.now_ms = broker.clock.wall_ms()
        self.topic_error = ErrorCode.UNKNOWN_TOPIC_ID
        self.topics: list[tuple[TopicKey, list[ResponseEntry]]] = []
        self.details: dict[Where, PartitionProduceResponse] = {}
        self.required: dict[Partition, Appended] = {}
        self.transaction: TransactionalProduce | None = None
        self.unflushed: list[tuple[Partition, Appended]] | None = None
        self.later: list[tuple[str, Partition, memoryview, Where, Checked | Steps | None]] | None = None

    def begin_topic(self, topic: TopicKey) -> tuple[str | None, list[ResponseEntry]]:
        """Starts the topic's response entry. Returns (topic name, list for its partition entries).

        The name is None if the topic id is unknown or the client may not write to the topic.
        """
        entries: list[ResponseEntry] = []
        self.topics.append((topic, entries))
        if self.broker.authorizer is not None:
            is_allowed = self._may_write(topic)
            self.topic_error = ErrorCode.UNKNOWN_TOPIC_ID if is_allowed else ErrorCode.TOPIC_AUTHORIZATION_FAILED
            if not is_allowed:
                return None, entries
        return self.broker.replicas.name_of(topic) if isinstance(topic, Uuid) else topic, entries

    def _may_write(self, topic: TopicKey, *, is_requested: bool = True) -> bool:
        """Returns whether the client may write to the topic.

        Returns true for an unknown topic id, which fails later.
        """
        name = self.broker.replicas.name_of(topic) if isinstance(topic, Uuid) else topic
        return name is None or may(self.broker, self.ctx, _WRITE, _TOPIC, name, is_requested=is_requested)

    async def admissible(self, topics: Topics) -> Topics:
        """Returns the topics that the client may write to. Raises KafkaError if the transactional id is denied."""
        transaction = self.request.transactional_id or ""
        has_transactional = any(
            records and is_transactional(records) for _, entries in self.request.topics for _, records in entries
        )
        if has_transactional and not may(self.broker, self.ctx, _WRITE, ResourceType.TRANSACTIONAL_ID, transaction):
            raise KafkaError(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
        # Denials are not logged here, because begin_topic() logs them later.
        may_write = partial(self._may_write, is_requested=False)
        verdicts = await in_turns(may_write(topic) for topic, _ in topics)
        return [entry for entry, is_allowed in zip(topics, verdicts, strict=True) if is_allowed]

    def append(
        self, name: str | None, index: int, records: Records, where: Where | None = None, checked: Checked | None = None
    ) -> ResponseEntry:
        """Appends one partition's batch and returns its response entry.

        `where` is the entry's position in the response (default: the next one of the current topic).
        """
        if name is None:
            return index, self.topic_error, -1, -1, -1
        partition = self.broker.replicas.find(name, index)
        if partition is None or not self.is_sound or name in INTERNAL_TOPICS:
            code = self._check_before_append(name, index, records, partition, where or self._next_entry_position())
            if code:
                return index, code, -1, -1, -1
            if self.ctx.api_version < BATCHES_FROM and partition is not None and records is not None:
                if is_empty(records):
                    return index, 0, -1, -1, -1
                if is_message_set(records):
                    return self.not_appended(partition, records, NeedsThread(), where)
        assert partition is not None
        assert records is not None
        check_sequence = None if self.transaction is None else partial(check_first_sequence, partition)
        acks, log = self.request.acks, partition.log
        first = log.log_end_offset
        try:
            if not (checked or check_sequence) and (count := partition.append_plain(records, acks, self.now_ms)):
                _count_write(self.broker, self.ctx, partition, count, len(records))
                return index, 0, first, NO_TIMESTAMP, log.log_start_offset
            info = partition.append(records, acks, self.now_ms, CLIENT, checked, check_sequence)
        except (KafkaError, NeedsThread) as problem:
            return self.not_appended(partition, records, problem, where)
        return self.appended(partition, records, info, where)

    def not_appended(
        self, partition: Partition, records: memoryview, problem: KafkaError | NeedsThread, where: Where | None = None
    ) -> ResponseEntry:
        """Returns the response entry for a batch that was rejected, or that finish() must append."""
        name, index = partition.topic_partition
        if isinstance(problem, NeedsThread):
            entry = name, partition, records, where or self._next_entry_position(), problem.checked or problem.steps
            self.later = self.later or []
            self.later.append(entry)
            return index, 0, -1, -1, -1
        self._report_rejection(problem, partition, records)
        return self._error_entry(name, index, problem, partition, where or self._next_entry_position())

    def appended(
        self, partition: Partition, records: memoryview, info: LogAppendInfo, where: Where | None = None
    ) -> ResponseEntry:
        """Returns the response entry for an appended batch, and notes what the response must wait for."""
        index = partition.topic_partition.partition
        if not info.duplicate:
            _count_write(self.broker, self.ctx, partition, info.last_offset - info.first_offset + 1, info.num_bytes)
            if self.transaction is not None:
                self.transaction.on_append(partition, records)
        if info.flush_due:
            appended = where or self._next_entry_position(), info, partition.leader_epoch
            self.unflushed = [*(self.unflushed or ()), (partition, appended)]
        elif self.request.acks == ACKS_ALL and partition.log.high_watermark <= info.last_offset:
            self.required[partition] = where or self._next_entry_position(), info, partition.leader_epoch
        return index, 0, info.first_offset, info.log_append_time, info.log_start_offset

    def _check_before_append(
        self, name: str, index: int, records: Records, partition: Partition | None, where: Where
    ) -> int:
        """Runs the checks that precede the append. Returns an error code, or 0 if they pass."""
        replicas = self.broker.replicas
        try:
            if partition is None and not replicas.knows(name, index):
                raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
            check_one_batch(records, self.ctx.api_version)
            if self.transaction is not None:
                self.transaction.check(name, index, records, partition)
            if self.request.acks not in VALID_ACKS:
                raise KafkaError(ErrorCode.INVALID_REQUIRED_ACKS)
            if name in INTERNAL_TOPICS and self.ctx.client_id != ADMIN_CLIENT_ID:
                raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION)
            if partition is None:
                raise replicas.missing(name, index)
        except KafkaError as error:
            self._add_leader_hint(name, index, error.code, where)
            if isinstance(error, NotAdmitted) and error.message:
                self.details[where] = PartitionProduceResponse(error_message=error.message)
            return error.code
        return 0

    def _error_entry(
        self, name: str, index: int, error: KafkaError, partition: Partition, where: Where
    ) -> ResponseEntry:
        """Returns the response entry for a batch that the log rejected."""
        drop_traceback(error)
        self._add_leader_hint(name, index, error.code, where)
        if isinstance(error, RecordValidationError):
            errors = [BatchIndexAndErrorMessage(position, message) for position, message in error.record_errors]
            self.details[where] = PartitionProduceResponse(record_errors=errors, error_message=error.message)
        start = -1 if error.code in WITHOUT_LOG_START else partition.log.log_start_offset
        return index, error.code, -1, -1, start

    def _report_rejection(self, error: KafkaError, partition: Partition, records: memoryview) -> None:
        """Reports a rejected batch to the metrics and to the diagnostic rules.

        The rules otherwise see only a sample of the requests, and could miss the rejection.
        """
        _count_rejection(partition, error.code, len(records))
        if len(records) < HEADER_SIZE:
            return
        count, timestamp = 1, -1  # of an old message that was rejected before its conversion
        if not is_message_set(records):
            header = unpack_header(records)
            count, timestamp = header.record_count, max(header.base_timestamp, header.max_timestamp)
        reasons = error.record_errors if isinstance(error, RecordValidationError) else []
        rejected = BatchRejected(
            client=self.ctx.client_id or "",
            host=self.ctx.client_host,
            partition=partition.topic_partition,
            code=error.code,
            size=len(records),
            records=count,
            timestamp=timestamp,
            reason=(reasons[0][1] or "") if reasons else "",
            log_end_offset=partition.log.log_end_offset,
        )
        note_rejection(rejected)

    def _count_rejected_writes(self) -> None:
        replicas, history = self.broker.replicas, self.ctx.history
        for topic, entries in self.topics[:MANY]:
            # One partition stands for the topic, so that a large request costs no more.
            if entries and (code := entries[-1][1]) and history is not None:
                name = replicas.name_of(topic) if isinstance(topic, Uuid) else topic
                history.on_error(self.ctx.api_key, code, name)
                if (writers := replicas.stats.writers) is not None and name is not None and replicas.knows(name, 0):
                    writers.count_rejection(self.ctx.client_id, name, code)

    def _add_leader_hint(self, name: str, index: int, code: int, where: Where) -> None:
        if code == ErrorCode.NOT_LEADER_OR_FOLLOWER and self.ctx.api_version >= LEADERS_FROM:
            leader = LeaderIdAndEpoch(*self.broker.replicas.leader_of(name, index))
            self.details[where] = PartitionProduceResponse(current_leader=leader)

    def _next_entry_position(self) -> Where:
        """Returns the position of the next response entry."""
        return len(self.topics) - 1, len(self.topics[-1][1])

    def conclude(self) -> NowOrLater[bytearray | None]:
        """Returns the response after all appends, or a coroutine if it must wait. Raises as finish() does."""
        if self.later or self.unflushed:
            return self.finish()
        self._count_rejected_writes()
        if self.request.acks == 0:
            self.close_if_failed()
            return None
        return self.wait_for_replicas() if self.required else self.answer()

    async def finish(self) -> bytearray | None:
        """Waits for deferred appends, fsyncs and replicas, and returns the response.

        For acks=0, returns None, or raises MalformedFrame if a partition failed.
        """
        for name, partition, records, where, progress in self.later or ():
            await self._append_later(name, partition, records, where, progress)
        if self.unflushed:
            await self._wait_for_disk(self.unflushed)
        self._count_rejected_writes()
        if self.request.acks == 0:
            self.close_if_failed()
            return None
        return await (self.wait_for_replicas() if self.required else self._respond_later())

    async def _append_later(
        self, name: str, partition: Partition, records: memoryview, where: Where, progress: Checked | Steps | None
    ) -> None:
        """Validates a batch, unless it is validated, and then appends it.

        The append checks again that this broker leads the partition. Order is preserved because the connection's next
        request waits for this response.
        """
        from pykbroker.broker.replica.slow_disk_loop import append_when_written

        entries, place = self.topics[where[0]][1], where[1]
        index = entries[place][0]
        try:
            if is_message_set(records):
                records = await in_limited_thread(partial(_up_convert, partition, records))
            if progress is not None and not isinstance(progress, Checked):
                progress = await self._check_in_steps(progress)
            checked = progress or await in_thread(partial(partition.log.check, records, self.now_ms))
            append = partial(self.append, name, index, records, where, checked)
            entries[place] = await append_when_written(partition, checked, self.now_ms, append)
        except KafkaError as error:
            self._report_rejection(error, partition, records)
            entries[place] = self._error_entry(name, index, error, partition, where)

    async def _check_in_steps(self, steps: Steps) -> Checked | None:
        """Validates a batch in steps. Returns None if it needs a thread after all. Raises KafkaError."""
        try:
            return await in_steps(steps, Turn(self.broker.clock.monotonic, TURN_SECONDS))
        except NeedsThread:
            return None

    async def _wait_for_disk(self, unflushed: list[tuple[Partition, Appended]]) -> None:
        """Waits for the fsyncs that flush.messages requires, one at a time as in Kafka (UnifiedLog.append)."""
        for partition, (where, info, epoch) in unflushed:
            try:
                await flush_appended(partition.log)
            except KafkaError as error:
                self._fail(where, error.code)
                continue
            if (tp := partition.log.topic_partition).topic == SCHEMAS_TOPIC:
                # If recovery dropped an acknowledged schema as torn, the registry would give its id to another one.
                await save_recovery_point(self.broker.logs, tp)
            partition.on_flushed(info)
            is_committed = partition.has_led_since(epoch) and partition.log.high_watermark > info.last_offset
            if self.request.acks == ACKS_ALL and not is_committed:
                self.required[partition] = where, info, epoch

    def _fail(self, where: Where, code: int) -> None:
        topic, entry = where
        entries = self.topics[topic][1]
        entries[entry] = (entries[entry][0], code, -1, -1, -1)

    async def wait_for_replicas(self) -> bytearray:
        """Waits until the high watermarks pass the appended batches or the request times out."""
        pending: Pending[None] = Pending()
        required = {partition: (info.last_offset + 1, epoch) for partition, (_, info, epoch) in self.required.items()}
        waiting = DelayedProduce(required, lambda: pending.try_complete(None))
        waiting.arm()
        waiting.on_change()  # the high watermark may have moved before this coroutine started
        try:
            await pending.wait_until(self.ctx.received_at + self.request.timeout_ms / 1000)
        finally:
            waiting.disarm()
        for partition, ((topic, entry), _, _) in self.required.items():
            entries = self.topics[topic][1]
            index, _, base_offset, append_time, log_start = entries[entry]
            entries[entry] = (index, waiting.errors[partition], base_offset, append_time, log_start)
        return await self._respond_later()

    async def _respond_later(self) -> bytearray:
        return await compute(self.answer, sum(len(entries) for _, entries in self.topics))

    def answer(self) -> bytearray:
        version = self.ctx.api_version
        out = self._detailed().encode(version) if self.details else encode_produce_response(version, self.topics)
        return response_frame(version, out)

    def _detailed(self) -> ProduceResponse:
        response = ProduceResponse()
        leaders = set()
        for position, (topic, entries) in enumerate(self.topics):
            topic_response = TopicProduceResponse()
            if isinstance(topic, Uuid):
                topic_response.topic_id = topic
            else:
                topic_response.name = topic
            for place, entry in enumerate(entries):
                full = self.details.get((position, place)) or PartitionProduceResponse()
                full.index, full.error_code, full.base_offset, full.log_append_time_ms, full.log_start_offset = entry
                topic_response.partition_responses.append(full)
                leaders.add(full.current_leader.leader_id)
            response.responses.append(topic_response)
        response.node_endpoints = [NodeEndpoint(*entry) for entry in endpoints(self.broker, self.ctx, leaders)]
        return response

    def close_if_failed(self) -> None:
        """For acks=0, raises MalformedFrame if any partition failed, which closes the connection."""
        for topic, entries in self.topics:
            for index, code, *_ in entries:
                if code:
                    raise MalformedFrame(f"Produce with acks=0 to {topic}-{index} failed with {ErrorCode(code).name}")


def error_response(request: ProduceRequest, error: KafkaError, version: int) -> ProduceResponse:
    """Sets the error on every partition (ProduceRequest.getErrorResponse). Raises MalformedFrame for acks=0."""
    if request.acks == 0:
        raise MalformedFrame(f"Produce with acks=0 failed: {error}")
    message = None if error.code == ErrorCode.UNKNOWN_SERVER_ERROR else error.message
    topics: dict[tuple[str, Uuid], list[int]] = {}
    for topic in request.topic_data:
        topics.setdefault((topic.name, topic.topic_id), []).extend(data.index for data in topic.partition_data)
    return ProduceResponse(
        responses=[
            TopicProduceResponse(
                name=name,
                topic_id=topic_id,
                partition_responses=[
                    PartitionProduceResponse(index=index, error_code=error.code, base_offset=-1, error_message=message)
                    for index in dict.fromkeys(indexes)
                ],
            )
            for (name, topic_id), indexes in topics.items()
        ]
    )
