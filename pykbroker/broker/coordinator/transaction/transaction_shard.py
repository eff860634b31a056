"""All transactional ids of one partition of `__transaction_state` (TransactionCoordinator, TransactionStateManager)."""

from collections.abc import Callable, Iterable
from math import inf
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome, Replies
from pykbroker.broker.coordinator.timeline import Timeline, TimelineDict
from pykbroker.broker.coordinator.timers import Timers
from pykbroker.broker.coordinator.transaction.end_transaction import check_producer, end, fence
from pykbroker.broker.coordinator.transaction.init_producer_id import initialize
from pykbroker.broker.coordinator.transaction.transaction_metadata import (
    ENDING,
    EPOCH_BUMP,
    IDLE_STATES,
    NO_IDENTITY,
    ONGOING,
    PREPARE_ABORT,
    ProducerIdentity,
    TransactionMetadata,
)
from pykbroker.broker.coordinator.transaction.transaction_records import (
    metadata_from,
    transaction_record,
    transaction_tombstone,
    value_version,
)
from pykbroker.errors import KafkaError
from pykbroker.events.journal import note
from pykbroker.events.transactions import ProducerFenced, ProducerReplaced, TransactionTimedOut
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import NO_PRODUCER_EPOCH

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.clock import Clock
    from pykbroker.ids import TopicPartition
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.persisted.transaction.transaction_log import TransactionLogKey, TransactionLogValue

ABORT_TIMER: Final = "abort timed out transactions"
EXPIRATION_TIMER: Final = "expire transactional ids"


class ShardCallbacks(Protocol):
    """The methods of TransactionCoordinatorService that a shard calls."""

    def transaction_version(self) -> int:
        """Returns the finalized level of transaction.version."""

    def new_producer_id(self) -> int:
        """Returns an unused producer id, or raises NoProducerId.

        On that exception the service reserves more ids and retries the operation.
        """

    def end_transaction(self, transactional_id: str) -> None:
        """Schedules the transaction's markers, to be written once its PREPARE record is committed."""


class TransactionShard:
    """Handles transaction operations, based on the committed or loaded state.

    A transition whose record is not committed yet is pending, and blocks other transitions of that id.
    """

    __slots__ = (
        "_begun",
        "_callbacks",
        "_clock",
        "_config",
        "_decided",
        "_inherited",
        "_on_loaded_record",
        "_restored_ms",
        "_timed_out",
        "_timers",
        "table",
        "timeline",
    )

    def __init__(
        self,
        config: BrokerConfig,
        clock: Clock,
        callbacks: ShardCallbacks,
        on_loaded_record: Callable[[TransactionMetadata], None] | None = None,
        restored_ms: Callable[[], int | None] = lambda: None,
    ) -> None:
        """`on_loaded_record` gets each state in the log, including those that a later one replaces."""
        self._on_loaded_record = on_loaded_record
        self._restored_ms = restored_ms
        self.timeline = Timeline()
        self.table: TimelineDict[str, TransactionMetadata] = TimelineDict(self.timeline)
        self._config = config
        self._clock = clock
        self._callbacks = callbacks
        self._timers = Timers()
        self._timed_out: list[str] = []
        # transactional id → (start timestamp, start on the monotonic clock) of its open transaction. Timeouts use the
        # monotonic time, so that a suspend or a wall clock change does not affect them.
        self._begun: dict[str, tuple[int, float]] = {}
        # The record value being written, and the metadata that it encodes. Replay uses this metadata, because the
        # record has no field for `last_epoch`.
        self._decided: tuple[Message, TransactionMetadata] | None = None
        # The states that were above the high watermark when the shard was loaded, by transactional id.
        self._inherited: dict[str, TransactionMetadata] = {}

    # -- replay

    def replay(self, offset: int, producer_id: int, record: CoordinatorRecord) -> None:
        key, value = cast("TransactionLogKey", record.key), record.value
        if value is None:
            self.table.pop(key.transactional_id)
        elif self._decided is not None and self._decided[0] is value:
            self.table[key.transactional_id] = self._decided[1]
        else:
            metadata = metadata_from(key.transactional_id, cast("TransactionLogValue", value))
            self.table[key.transactional_id] = metadata
            if self._on_loaded_record is not None:
                self._on_loaded_record(metadata)

    def replay_end_transaction(self, producer_id: int, committed: bool) -> None:
        raise RuntimeError("__transaction_state does not support transactional writes")

    # -- lifecycle

    def on_loaded(self) -> list[Outcome[Any]]:
        """Starts the timers and resumes unfinished commits and aborts.

        A record above the high watermark may have been acknowledged, so reads see it. It may also be lost in the next
        election, so it stays pending. Kafka's TransactionStateManager acts on such a record immediately.
        """
        self._inherited = {key: metadata for key, metadata in self.table.items() if self._is_pending(key)}
        now = self._clock.monotonic()
        self._timers.schedule(ABORT_TIMER, now + self._abort_interval)
        self._timers.schedule(EXPIRATION_TIMER, now + self._expiration_interval)
        self._note_open()
        for transactional_id, metadata in self.table.items():
            if metadata.state in ENDING:
                self._callbacks.end_transaction(transactional_id)
        return []

    def on_unloaded(self) -> Replies:
        return []

    @property
    def _abort_interval(self) -> float:
        return self._config.transaction_abort_timed_out_transaction_cleanup_interval_ms / 1000

    @property
    def _expiration_interval(self) -> float:
        return self._config.transaction_remove_expired_transaction_cleanup_interval_ms / 1000

    def next_deadline(self) -> float:
        return -inf if self._timed_out else self._timers.next_deadline()

    def on_deadline(self) -> Outcome[Any] | None:
        if self._timed_out:
            return self._abort_timed_out(self._timed_out.pop())
        now = self._clock.monotonic()
        key = self._timers.pop_due(now)
        if key is None:
            return None
        if key == EXPIRATION_TIMER:
            self._timers.schedule(EXPIRATION_TIMER, now + self._expiration_interval)
            return self.expire()
        self._timers.schedule(ABORT_TIMER, now + self._abort_interval)
        self._note_open()
        self._timed_out = [
            key
            for key in self._begun
            if (metadata := self.table.get(key)) and metadata.is_timed_out(self._age_ms(metadata))
        ]
        return Outcome()

    def check_now(self) -> Outcome[None]:
        """Checks for timed-out transactions and expired ids now, without waiting for the check intervals."""
        for key in (ABORT_TIMER, EXPIRATION_TIMER):
            self._timers.schedule(key, self._clock.monotonic())
        return Outcome()

    def _note_open(self) -> None:
        """Records the start time of each open transaction, keeping those already recorded."""
        open_transactions = ((key, metadata) for key, metadata in self.table.items() if metadata.state == ONGOING)
        self._begun = {key: self._begin_of(metadata) for key, metadata in open_transactions}

    def _begin_of(self, metadata: TransactionMetadata) -> tuple[int, float]:
        known = self._begun.get(metadata.transactional_id)
        if known is not None and known[0] == metadata.start_timestamp:
            return known
        age = metadata.age_ms(self._clock.wall_ms(), self._restored_ms())
        return metadata.start_timestamp, self._clock.monotonic() - age / 1000

    def _age_ms(self, metadata: TransactionMetadata) -> float:
        return (self._clock.monotonic() - self._begin_of(metadata)[1]) * 1000

    def _abort_timed_out(self, transactional_id: str) -> Outcome[None]:
        metadata = self.table.get(transactional_id)
        if metadata is None or self._is_pending(transactional_id) or not metadata.is_timed_out(self._age_ms(metadata)):
            return Outcome()
        note(TransactionTimedOut(transactional_id, metadata.identity, metadata.timeout_ms))
        return self.abort(transactional_id)

    def expire(self) -> Outcome[None]:
        """Returns tombstones for transactional ids that were unused for transactional.id.expiration.ms."""
        latest = self._clock.wall_ms() - self._config.transactional_id_expiration_ms
        out: Outcome[None] = Outcome()
        out.atomic = False
        for key, metadata in self.table.items():
            if metadata.state in IDLE_STATES and metadata.last_update_timestamp <= latest and not self._is_pending(key):
                out.records.append(transaction_tombstone(key))
        return out

    # -- operations

    def init_producer_id(
        self, transactional_id: str, timeout_ms: int, expected: ProducerIdentity | None
    ) -> Outcome[ProducerIdentity]:
        """Returns the producer's id and epoch. Raises KafkaError, NoProducerId.

        Returns NO_IDENTITY if an open transaction must be aborted first. The client must then retry.
        """
        self._check_not_pending(transactional_id)
        current = self.table.get(transactional_id)
        if current is None:
            current = TransactionMetadata(transactional_id, self._callbacks.new_producer_id(), timeout_ms)
        decided = initialize(
            current,
            expected,
            timeout_ms,
            server_version=self._callbacks.transaction_version(),
            new_producer_id=self._callbacks.new_producer_id,
            now_ms=self._clock.wall_ms(),
        )
        if self._config.release is not None and "kept_transaction_start" in self._config.release.behaviours:
            decided = decided._replace(start_timestamp=current.start_timestamp)
        if expected is None and current.epoch != NO_PRODUCER_EPOCH:
            note(ProducerReplaced(transactional_id, current.identity))
        return self._write(decided, NO_IDENTITY if decided.state == PREPARE_ABORT else decided.identity)

    def add_partitions(
        self,
        transactional_id: str,
        producer: ProducerIdentity,
        partitions: Iterable[TopicPartition],
        client_version: int,
    ) -> Outcome[None]:
        """Adds partitions to the producer's transaction. Raises KafkaError."""
        self._check_not_pending(transactional_id)
        current = self._require(transactional_id, producer)
        if current.state in ENDING:
            raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)
        if current.state == ONGOING and current.partitions.issuperset(partitions):
            return Outcome()
        updated = current.with_partitions(partitions, client_version, self._clock.wall_ms())
        self._begun[transactional_id] = self._begin_of(updated)
        return self._write(updated, None)

    def missing_partitions(
        self, transactional_id: str, producer: ProducerIdentity, partitions: Iterable[TopicPartition]
    ) -> set[TopicPartition]:
        """Returns those `partitions` that are not in the producer's transaction. Raises KafkaError."""
        current = self._require(transactional_id, producer)
        if current.state in ENDING:
            raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)
        return set(partitions) - current.partitions

    def end_transaction(
        self, transactional_id: str, producer: ProducerIdentity, *, commit: bool, client_version: int
    ) -> Outcome[ProducerIdentity]:
        """Prepares a commit or abort, and returns the next producer id and epoch. Raises KafkaError, NoProducerId."""
        if client_version >= EPOCH_BUMP:
            self._check_not_pending(transactional_id)
        current = self.current(transactional_id)
        if current is None:
            raise KafkaError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
        check_producer(current, producer, client_version)
        self._check_not_pending(transactional_id)
        decided = end(
            current,
            producer,
            commit=commit,
            client_version=client_version,
            new_producer_id=self._callbacks.new_producer_id,
            now_ms=self._clock.wall_ms(),
        )
        if decided is None:
            return Outcome(current.identity)
        return self._write(decided, decided.next_identity)

    def abort(self, transactional_id: str) -> Outcome[None]:
        """Aborts the transaction as a timeout does, if it is open. Raises KafkaError."""
        self._check_not_pending(transactional_id)
        metadata = self.table.get(transactional_id)
        if metadata is None or metadata.state != ONGOING:
            return Outcome()
        return self._write(fence(metadata, self._callbacks.transaction_version(), self._clock.wall_ms()), None)

    def complete(self, ended: TransactionMetadata) -> Outcome[None]:
        """Completes a transaction whose markers are all written, unless its state has changed meanwhile."""
        if self.table.get(ended.transactional_id) is not ended:
            return Outcome()
        return self._write(ended.completed(self._clock.wall_ms()), None)

    def store(self, metadata: TransactionMetadata) -> Outcome[None]:
        """Writes a state that recovery has decided."""
        return self._write(metadata, None)

    def write_no_op(self) -> Outcome[None]:
        """Writes a tombstone for the empty transactional id, which no producer can have."""
        return Outcome(None, [transaction_tombstone("")])

    def _require(self, transactional_id: str, producer: ProducerIdentity) -> TransactionMetadata:
        """Returns the current metadata. Raises KafkaError if the producer id or epoch does not match."""
        current = self.current(transactional_id)
        if current is None or current.producer_id != producer.producer_id:
            raise KafkaError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
        if current.epoch != producer.epoch:
            note(ProducerFenced(transactional_id, producer))
            raise KafkaError(ErrorCode.PRODUCER_FENCED)
        return current

    def _check_not_pending(self, transactional_id: str) -> None:
        """Raises CONCURRENT_TRANSACTIONS while a transition is pending.

        This comes before the check of the epoch, because a newer coordinator may have committed the transition, and
        given its epoch to the producer.
        """
        if self._is_pending(transactional_id):
            raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)

    def _is_pending(self, transactional_id: str) -> bool:
        return self.table.get(transactional_id) is not self.table.committed_get(transactional_id)

    def _write(self, metadata: TransactionMetadata, response: Any) -> Outcome[Any]:
        record = transaction_record(metadata, value_version(self._callbacks.transaction_version()))
        self._decided = cast("Message", record.value), metadata
        out: Outcome[Any] = Outcome(response, [record])
        if metadata.state in ENDING:
            out.on_committed = self._end_replier(metadata.transactional_id)
            # The record may still be committed after a timeout, so notify the MarkerLoop on failure too.
            out.on_failed = self._end_replier(metadata.transactional_id)
        return out

    def _end_replier(self, transactional_id: str) -> Callable[..., Replies]:
        def reply_all(code: int = ErrorCode.NONE) -> Replies:
            self._callbacks.end_transaction(transactional_id)
            return []

        return reply_all

    # -- queries

    def current(self, transactional_id: str) -> TransactionMetadata | None:
        """Returns the latest state that was committed or loaded."""
        latest = self.table.get(transactional_id)
        if latest is not None and latest is self._inherited.get(transactional_id):
            return latest
        return self.table.committed_get(transactional_id)

    def ended(self, transactional_id: str) -> TransactionMetadata | None:
        """Returns the transaction's metadata if it is in a PREPARE state, else None."""
        metadata = self.table.get(transactional_id)
        return metadata if metadata is not None and metadata.state in ENDING else None

    def is_committed(self, metadata: TransactionMetadata) -> bool:
        return self.table.committed_get(metadata.transactional_id) is metadata

    def committed(self) -> list[TransactionMetadata]:
        """Returns the `current` state of every transactional id."""
        keys = dict(self.table.committed_items()) | self._inherited
        return [metadata for key in keys if (metadata := self.current(key)) is not None]
