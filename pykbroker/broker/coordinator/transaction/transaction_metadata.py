"""The state of one transactional id: its producer, its transaction and the allowed transitions.

Values are immutable. A transition returns a new value, which takes effect once its record is in the log. Until that
record is committed, the transition is pending and blocks other transitions.
Kafka: TransactionMetadata, TransactionState, TxnTransitMetadata. KIP-98, KIP-360, KIP-890.
"""

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.protocol.sentinels import NO_PRODUCER_EPOCH, NO_PRODUCER_ID

# State ids as stored in the log. Kafka has two more states (Dead, PrepareEpochFence) that it keeps only in memory. Here
# a pending transition takes their place.
EMPTY: Final = 0
ONGOING: Final = 1
PREPARE_COMMIT: Final = 2
PREPARE_ABORT: Final = 3
COMPLETE_COMMIT: Final = 4
COMPLETE_ABORT: Final = 5

# State → allowed next states. PREPARE_ABORT without an open transaction occurs only with transactions v2, where an
# abort must bump the epoch even if no partition was added.
TRANSITIONS: Final[Mapping[int, frozenset[int]]] = {
    EMPTY: frozenset((EMPTY, ONGOING, PREPARE_ABORT)),
    ONGOING: frozenset((ONGOING, PREPARE_COMMIT, PREPARE_ABORT)),
    PREPARE_COMMIT: frozenset((COMPLETE_COMMIT,)),
    PREPARE_ABORT: frozenset((COMPLETE_ABORT,)),
    COMPLETE_COMMIT: frozenset((EMPTY, ONGOING, PREPARE_ABORT)),
    COMPLETE_ABORT: frozenset((EMPTY, ONGOING, PREPARE_ABORT)),
}
STATE_NAMES: Final[Mapping[int, str]] = {
    EMPTY: "Empty",
    ONGOING: "Ongoing",
    PREPARE_COMMIT: "PrepareCommit",
    PREPARE_ABORT: "PrepareAbort",
    COMPLETE_COMMIT: "CompleteCommit",
    COMPLETE_ABORT: "CompleteAbort",
}
ENDING: Final = frozenset((PREPARE_COMMIT, PREPARE_ABORT))
# States without an open transaction. In these, the id can expire or a new transaction can start.
IDLE_STATES: Final = frozenset((EMPTY, COMPLETE_COMMIT, COMPLETE_ABORT))

NO_TIMESTAMP: Final = -1
# Timeout of two-phase commit transactions, which never time out (KIP-939).
NEVER_MS: Final = 2**31 - 1
# The highest producer epoch that a client gets. The epoch above it is reserved for fencing that client.
LAST_EPOCH: Final = 32766
# First client transaction version that bumps the epoch with every transaction (KIP-890).
EPOCH_BUMP: Final = 2
NO_PARTITIONS: Final[frozenset[TopicPartition]] = frozenset()


class NoProducerId(Exception):
    """No producer id is available now. The operation has changed nothing and can be retried."""


class ProducerIdentity(NamedTuple):
    producer_id: int
    epoch: int


NO_IDENTITY: Final = ProducerIdentity(NO_PRODUCER_ID, NO_PRODUCER_EPOCH)


class TransactionMetadata(NamedTuple):
    """The state of a transactional id. Timestamps are wall-clock milliseconds.

    `last_epoch` is kept only in memory. `previous_producer_id` is the id before the latest transition.
    `next_producer_id` replaces the id after the transaction that exhausted its epochs.
    """

    transactional_id: str
    producer_id: int
    timeout_ms: int
    previous_producer_id: int = NO_PRODUCER_ID
    next_producer_id: int = NO_PRODUCER_ID
    epoch: int = NO_PRODUCER_EPOCH
    last_epoch: int = NO_PRODUCER_EPOCH
    state: int = EMPTY
    partitions: frozenset[TopicPartition] = NO_PARTITIONS
    start_timestamp: int = NO_TIMESTAMP
    last_update_timestamp: int = NO_TIMESTAMP
    client_version: int = 0

    @property
    def identity(self) -> ProducerIdentity:
        return ProducerIdentity(self.producer_id, self.epoch)

    @property
    def next_identity(self) -> ProducerIdentity:
        """Returns the producer id and epoch for the transaction after the one that is ending."""
        if self.next_producer_id == NO_PRODUCER_ID:
            return self.identity
        return ProducerIdentity(self.next_producer_id, 0)

    @property
    def is_epoch_exhausted(self) -> bool:
        return self.epoch >= LAST_EPOCH

    def age_ms(self, now_ms: int, restored_ms: int | None) -> int:
        """Returns the age of the transaction. If it is from a snapshot, that counts from the restore."""
        return max(now_ms - max(self.start_timestamp, restored_ms or 0), 0)

    def is_timed_out(self, age_ms: float) -> bool:
        """Returns whether a transaction is open and its `age_ms` exceeds the timeout."""
        return age_ms > self.timeout_ms and self.state == ONGOING and self.timeout_ms != NEVER_MS

    # -- transitions

    def with_epoch(self, epoch: int, last_epoch: int, timeout_ms: int, now_ms: int) -> TransactionMetadata:
        """Returns the state after InitProducerId has assigned `epoch`."""
        return self._initialized(self.producer_id, epoch, last_epoch, timeout_ms, now_ms)

    def with_producer_id(
        self, producer_id: int, last_epoch: int, timeout_ms: int, now_ms: int
    ) -> TransactionMetadata:
        """Returns the state with a new producer id, used when the old id's epochs are exhausted."""
        return self._initialized(producer_id, 0, last_epoch, timeout_ms, now_ms)

    def _initialized(
        self, producer_id: int, epoch: int, last_epoch: int, timeout_ms: int, now_ms: int
    ) -> TransactionMetadata:
        return self._to(
            EMPTY,
            producer_id=producer_id,
            epoch=epoch,
            last_epoch=last_epoch,
            timeout_ms=timeout_ms,
            partitions=NO_PARTITIONS,
            start_timestamp=NO_TIMESTAMP,
            last_update_timestamp=now_ms,
        )

    def with_partitions(
        self, partitions: Iterable[TopicPartition], client_version: int, now_ms: int
    ) -> TransactionMetadata:
        """Returns the state with `partitions` added. Begins a transaction if none is open."""
        return self._to(
            ONGOING,
            partitions=self.partitions.union(partitions),
            start_timestamp=now_ms if self.state in IDLE_STATES else self.start_timestamp,
            last_update_timestamp=now_ms,
            client_version=client_version,
        )

    def ending(
        self, *, commit: bool, epoch: int, last_epoch: int, next_producer_id: int, client_version: int, now_ms: int
    ) -> TransactionMetadata:
        """Returns the PREPARE_COMMIT or PREPARE_ABORT state, in which the markers are written."""
        return self._to(
            PREPARE_COMMIT if commit else PREPARE_ABORT,
            epoch=epoch,
            last_epoch=last_epoch,
            next_producer_id=next_producer_id,
            start_timestamp=now_ms if self.state in IDLE_STATES else self.start_timestamp,
            last_update_timestamp=now_ms,
            client_version=client_version,
        )

    def completed(self, now_ms: int) -> TransactionMetadata:
        """Returns the COMPLETE_COMMIT or COMPLETE_ABORT state, once all markers are written."""
        state = COMPLETE_COMMIT if self.state == PREPARE_COMMIT else COMPLETE_ABORT
        producer_id, epoch = self.next_identity
        return self._to(
            state,
            producer_id=producer_id,
            epoch=epoch,
            next_producer_id=NO_PRODUCER_ID,
            partitions=NO_PARTITIONS,
            last_update_timestamp=now_ms,
        )

    def _to(self, state: int, **changes: object) -> TransactionMetadata:
        if state not in TRANSITIONS[self.state]:
            way = f"from {STATE_NAMES[self.state]} to {STATE_NAMES[state]}"
            raise RuntimeError(f"transactional id {self.transactional_id}: invalid state transition {way}")
        return self._replace(state=state, previous_producer_id=self.producer_id, **changes)  # type: ignore[arg-type]
