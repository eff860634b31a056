"""Manages the shard of one internal topic partition: loads it, appends and replays its records, and unloads it.

Synchronous and without tasks; `runtime_loop.py` drives it (CoordinatorRuntime.CoordinatorContext).
"""

import logging
from collections import deque
from collections.abc import Callable, Generator, Iterator
from typing import Any, Final, NamedTuple, Protocol, TypeAlias

from pykbroker.broker.coordinator.log_records import EndTransaction, FrameRecord, decode_batches, encode_batch
from pykbroker.broker.coordinator.partition_writer import PartitionWriter
from pykbroker.broker.coordinator.shard import Computation, CoordinatorRecord, Outcome, Replies, Shard
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.coordinator_records import frame_record
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import NO_PRODUCER_ID

logger = get_logger(__name__)


LOADING: Final = "loading"
ACTIVE: Final = "active"
FAILED: Final = "failed"
CLOSED: Final = "closed"

# After these append errors the log is unchanged, so the shard does not need a reload.
_LOG_UNCHANGED_ERRORS: Final = frozenset(
    {
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.NOT_ENOUGH_REPLICAS,
        ErrorCode.MESSAGE_TOO_LARGE,
        ErrorCode.RECORD_LIST_TOO_LARGE,
        ErrorCode.INVALID_RECORD,
        ErrorCode.INVALID_TIMESTAMP,
        ErrorCode.CORRUPT_MESSAGE,
        ErrorCode.INVALID_TXN_STATE,
        ErrorCode.INVALID_PRODUCER_EPOCH,
        ErrorCode.TRANSACTION_COORDINATOR_FENCED,
    }
)
TOO_LARGE: Final = frozenset({ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE})
# Records to replay before yielding to other tasks (1 or 2 ms of work).
_LOAD_SLICE: Final = 100
# This many records are loaded before the first yield to other tasks, so that small shards are ready when the broker
# starts serving.
_LOADED_AT_ONCE: Final = 500

# Takes (batches, the first offset to replay, the high watermark). Returns the batches without those that have no effect
# on the loaded state, and the number of LogEntry items removed. Yields False to let other tasks run.
BatchFilter: TypeAlias = Callable[[bytes, int, int], Generator[bool, None, tuple[bytes, int]]]


class _Unencodable(KafkaError):
    """A string from a client is too long for its record field. Nothing was written."""


class Waiter(Protocol):
    """A future that completes when a write is committed. Implemented by Pending."""

    def try_complete(self, value: None) -> bool: ...
    def try_fail(self, error: BaseException) -> bool: ...


class _Deferred(NamedTuple):
    offset: int
    deadline: float
    outcome: Outcome[Any]
    waiter: Waiter


class Settings(NamedTuple):
    """Settings shared by all shards of a runtime. Times are in seconds.

    `folder` names the package of the record schemas. `frame` encodes a record. `linger` is how long a write waits for
    further writes (see batching.py). `batch_filter` saves work during a load.
    """

    folder: str
    codec: int
    commit_timeout: float
    load_bytes: int
    frame: FrameRecord = frame_record
    linger: float = 0.0
    batch_filter: BatchFilter | None = None


class CoordinatorContext[S: Shard]:
    """Holds one partition's shard and its uncommitted operations. `epoch` is the partition's leader epoch.

    `computations` holds slow work that the runtime runs in a thread. The runtime passes each result to `computed`.
    """

    __slots__ = (
        "_appending",
        "_clock",
        "_deferred",
        "_high_watermark",
        "_loading",
        "_new_shard",
        "_new_waiter",
        "_settings",
        "_when_loaded",
        "_writer",
        "computations",
        "epoch",
        "shard",
        "state",
        "tp",
    )

    def __init__(
        self,
        tp: TopicPartition,
        epoch: int,
        new_shard: Callable[[], S],
        writer: PartitionWriter,
        clock: Clock,
        settings: Settings,
        new_waiter: Callable[[], Waiter],
    ) -> None:
        self.tp = tp
        self.epoch = epoch
        self._new_shard = new_shard
        self._writer = writer
        self._clock = clock
        self._settings = settings
        self._new_waiter = new_waiter
        self._deferred: deque[_Deferred] = deque()
        self._high_watermark = 0
        self._appending = False
        self._when_loaded: list[Callable[[S], Outcome[Any]]] = []
        self.computations: list[Computation] = []
        self.start_loading()

    # -- loading

    def start_loading(self) -> None:
        """Creates an empty shard, which `load_step` then fills from the log."""
        self.computations.clear()
        self.shard = self._new_shard()
        self.state = LOADING
        self._loading: Iterator[bool] | None = self._load()

    def load_step(self) -> bool:
        """Loads for a few milliseconds. Returns False once loading has finished or failed."""
        if self.state != LOADING or self._loading is None:
            return False
        try:
            if next(self._loading, True):
                self._activate()
                return False
        except (KafkaError, MalformedFrame) as error:
            if isinstance(error, KafkaError) and error.code == ErrorCode.NOT_LEADER_OR_FOLLOWER:  # as at a shutdown
                logger.info("Stopped loading the coordinator from %s: %s", self.tp, error)
            else:
                logger.error("Failed to load the coordinator from %s: %s", self.tp, error)
        except Exception:
            logger.exception("Failed to load the coordinator from %s", self.tp)
        else:
            return True
        self.state = FAILED
        return False

    def _load(self) -> Iterator[bool]:
        timeline = self.shard.timeline
        offset, high_watermark = self._writer.log_bounds(self.tp)
        self._high_watermark = high_watermark
        timeline.commit(high_watermark)
        count = skipped = 0
        while chunk := self._writer.read_for_load(self.tp, offset, self._settings.load_bytes):
            start = offset
            if self._settings.batch_filter is not None:
                chunk, removed = yield from self._settings.batch_filter(chunk, start, high_watermark)
                skipped += removed
            for entry in decode_batches(self._settings.folder, chunk):
                if entry.offset >= start:
                    timeline.offset = entry.offset
                    self._replay(entry.offset, entry.producer_id, entry.content)
                offset = entry.next_offset
                count += 1
                if count >= _LOADED_AT_ONCE and count % _LOAD_SLICE == 0:
                    yield False
            if offset <= start:
                break
        timeline.offset = max(offset, high_watermark)
        # Log empty partitions only at DEBUG, because most of the topic's partitions (50 by default) are empty.
        level = logging.INFO if count else logging.DEBUG
        logger.log(level, "Loaded the coordinator from %s, %d records, epoch %d", self.tp, count + skipped, self.epoch)

    def _replay(self, offset: int, producer_id: int, content: Any) -> None:
        if isinstance(content, EndTransaction):
            self.shard.replay_end_transaction(producer_id, content.committed)
        elif content is not None:
            self.shard.replay(offset, producer_id, content)

    def _activate(self) -> None:
        self._loading = None
        self.state = ACTIVE
        self._writer.add_high_watermark_listener(self.tp, self._on_high_watermark)
        self._on_high_watermark(self._writer.log_bounds(self.tp)[1])
        for outcome in self.shard.on_loaded():
            self.apply_quietly(outcome)
        operations, self._when_loaded = self._when_loaded, []
        for operation in operations:
            self.write_eventually(operation)

    # -- unloading

    def close(self) -> None:
        """Unloads the shard and fails all waiting operations, so that clients find the new coordinator."""
        self._unload()
        self.state = CLOSED

    def _unload(self) -> None:
        self._loading = None
        if self.state != ACTIVE:
            return
        self.state = CLOSED
        self._writer.remove_high_watermark_listener(self.tp, self._on_high_watermark)
        deferred, self._deferred = self._deferred, deque()
        for entry in deferred:
            fail_deferred(entry, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        deliver(self.shard.on_unloaded())

    def _reload(self, why: str) -> None:
        logger.error("Reloading the coordinator of %s: %s", self.tp, why)
        self._unload()
        self.start_loading()

    # -- operations

    def require_active(self) -> S:
        """Returns the loaded shard. Raises KafkaError COORDINATOR_LOAD_IN_PROGRESS, NOT_COORDINATOR."""
        if self.state == ACTIVE:
            return self.shard
        if self.state == LOADING:
            raise KafkaError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        raise KafkaError(ErrorCode.NOT_COORDINATOR)

    def apply(self, outcome: Outcome[Any]) -> Waiter | None:
        """Appends and replays the outcome's records. Returns a waiter for the commit, or None if already committed.

        Raises KafkaError with the log's error code, which the caller must map to a code for clients.
        """
        if outcome.replies:
            deliver(outcome.replies)
        if outcome.records and not outcome.atomic:
            self._append_parts(outcome, outcome.records)
        elif outcome.records or outcome.encoded is not None or outcome.marker is not None:
            self._append(outcome)
        elif outcome.response is None and outcome.on_committed is None:
            return None
        written = self.shard.timeline.offset
        if self._high_watermark >= written:
            if outcome.on_committed is not None:
                deliver(outcome.on_committed())
            return None
        waiter = self._new_waiter()
        deadline = self._clock.monotonic() + self._settings.commit_timeout
        self._deferred.append(_Deferred(written, deadline, outcome, waiter))
        return waiter

    def write_eventually(self, operation: Callable[[S], Outcome[Any]]) -> None:
        """Runs `operation` as soon as the shard is loaded, without waiting for the commit."""
        if self.state == ACTIVE:
            self.apply_quietly(operation(self.shard))
        elif self.state == LOADING:
            self._when_loaded.append(operation)

    def _append_parts(self, outcome: Outcome[Any], records: list[CoordinatorRecord]) -> None:
        """Appends `records`, splitting them into smaller batches if the log rejects them as too large."""
        part: Outcome[Any] = Outcome(records=records)
        part.replay = outcome.replay
        part.producer = outcome.producer
        try:
            self._append(part)
        except KafkaError as error:
            if error.code not in TOO_LARGE or len(records) == 1:
                raise
            half = len(records) // 2
            self._append_parts(outcome, records[:half])
            self._append_parts(outcome, records[half:])

    def _append(self, outcome: Outcome[Any]) -> None:
        timeline = self.shard.timeline
        base = timeline.offset
        try:
            end = self._write(outcome)
        except Exception as error:
            timeline.revert(base)
            code = error.code if isinstance(error, KafkaError) else ErrorCode.UNKNOWN_SERVER_ERROR
            if outcome.on_failed is not None:
                deliver(outcome.on_failed(code))
            if code not in _LOG_UNCHANGED_ERRORS and not isinstance(error, _Unencodable):
                self._reload(f"appending failed with {error!r}")
            raise
        encoded = outcome.encoded
        expected = base + (encoded.count if encoded else len(outcome.records) if outcome.marker is None else 1)
        if end != expected:
            self._reload(f"the log ends at {end}, not at {expected}")
            raise KafkaError(ErrorCode.NOT_COORDINATOR)
        if self._high_watermark >= end:
            # Commit before the replay, so that the replay need not save old values for a rollback.
            timeline.commit(end)
        if outcome.replay:
            self._replay_appended(base, outcome)
        timeline.offset = end
        if self._deferred or timeline.committed != end:
            self._advance()

    def _write(self, outcome: Outcome[Any]) -> int:
        marker, producer, settings = outcome.marker, outcome.producer, self._settings
        batch = bytearray()
        if outcome.encoded is not None:
            batch = outcome.encoded.batch
        elif marker is None:
            try:
                batch = encode_batch(outcome.records, self._clock.wall_ms(), settings.codec, producer, settings.frame)
            except ValueError as error:
                raise _Unencodable(ErrorCode.UNKNOWN_SERVER_ERROR, str(error)) from error
        self._appending = True
        try:
            if marker is not None:
                return self._writer.append_marker(self.tp, marker, self.epoch)
            if producer is not None:
                return self._writer.append_batch(self.tp, batch, self.epoch, producer.guard)
            return self._writer.append_batch(self.tp, batch, self.epoch)
        finally:
            self._appending = False

    def _replay_appended(self, base: int, outcome: Outcome[Any]) -> None:
        producer_id = NO_PRODUCER_ID if outcome.producer is None else outcome.producer.producer_id
        shard, timeline = self.shard, self.shard.timeline
        try:
            if outcome.marker is not None:
                shard.replay_end_transaction(outcome.marker.producer_id, outcome.marker.commit)
            if outcome.encoded is not None:
                outcome.encoded.replay(shard, base)
            for offset, record in enumerate(outcome.records, base):
                timeline.offset = offset
                shard.replay(offset, producer_id, record)
        except Exception as error:
            logger.exception("Replaying at %s offset %d failed", self.tp, self.shard.timeline.offset)
            self._reload("a record that was written can't be replayed")
            raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR) from error

    def apply_quietly(self, outcome: Outcome[Any]) -> None:
        """Applies `outcome` without waiting for the commit. Logs errors instead of raising them."""
        try:
            self.apply(outcome)
        except KafkaError as error:
            logger.warning("An operation of the coordinator of %s failed: %s", self.tp, error)

    # -- commit

    def _on_high_watermark(self, high_watermark: int) -> None:
        # The replica becomes a follower before the shard is unloaded. Its high watermark then counts the new leader's
        # records, which may have replaced ours at the same offsets.
        if not self._appending and not self._writer.leads(self.tp):
            return
        self._high_watermark = max(self._high_watermark, high_watermark)
        if not self._appending:
            self._advance()

    def _advance(self) -> None:
        timeline = self.shard.timeline
        committed = min(self._high_watermark, timeline.offset)
        timeline.commit(committed)
        deferred = self._deferred
        while deferred and deferred[0].offset <= committed:
            entry = deferred.popleft()
            if entry.outcome.on_committed is not None:
                deliver(entry.outcome.on_committed())
            entry.waiter.try_complete(None)

    # -- deadlines

    def next_deadline(self) -> float:
        """Returns when to call `on_deadline` next, in monotonic seconds. The time may be too early, but never late."""
        deadline = self.shard.next_deadline()
        return min(deadline, self._deferred[0].deadline) if self._deferred else deadline

    def on_deadline(self) -> None:
        """Times out overdue commits and runs the shard's expired timers."""
        now = self._clock.monotonic()
        while self._deferred and self._deferred[0].deadline <= now:
            fail_deferred(self._deferred.popleft(), ErrorCode.REQUEST_TIMED_OUT)
        try:
            while self.state == ACTIVE and (outcome := self.shard.on_deadline()) is not None:
                self.apply_quietly(outcome)
                if outcome.computation is not None:
                    self.computations.append(outcome.computation)
        except Exception:
            logger.exception("A timer of the coordinator of %s failed", self.tp)
            self._reload("its in-memory state may be inconsistent")

    def computed(self, shard: S, computation: Computation, result: object) -> None:
        """Stores the result of a computation, unless `shard` has been unloaded or replaced meanwhile."""
        if self.state != ACTIVE or self.shard is not shard:
            return
        try:
            self.apply_quietly(computation.store(result))
        except Exception:
            logger.exception("Failed to store a computed result in the coordinator of %s", self.tp)
            self._reload("its in-memory state may be inconsistent")


def deliver(replies: Replies) -> None:
    for reply, response in replies:
        reply.try_complete(response)


def fail_deferred(entry: _Deferred, code: int) -> None:
    if entry.outcome.on_failed is not None:
        deliver(entry.outcome.on_failed(code))
    entry.waiter.try_fail(KafkaError(code))
