"""Checks with the transaction coordinator before a transaction's first batch is appended to a partition (KIP-890).

Older clients add partitions themselves, so the broker only verifies them. For newer clients, the broker adds them.
(AddPartitionsToTxnManager, ReplicaManager.maybeSendPartitionsToTransactionCoordinator)
"""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from pykbroker.broker.coordinator.transaction.transaction_metadata import ProducerIdentity
from pykbroker.broker.pending import Pending
from pykbroker.broker.replica.transaction.guard import Verification
from pykbroker.broker.replica.transaction.verifications import start_verification
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.replica.replica_manager import ReplicaManager
    from pykbroker.clock import Clock


class Support(NamedTuple):
    """The transaction features of a request version.

    `adds_partitions` means transactions v2, where the broker adds partitions and bumps epochs.
    """

    adds_partitions: bool
    abortable_error: bool


FULL: Final = Support(True, True)
_ABORTABLE: Final = Support(False, True)
_OLD: Final = Support(False, False)


def produce_support(version: int) -> Support:
    return FULL if version >= 12 else _ABORTABLE if version == 11 else _OLD


def txn_offset_commit_support(version: int) -> Support:
    return FULL if version >= 5 else _ABORTABLE if version == 4 else _OLD


class Admission(NamedTuple):
    """The verification result for one partition.

    `guard` is the token that the append must present as proof of the verification. It is None on error, or if the
    transaction is already open.
    """

    error: int = ErrorCode.NONE
    guard: Verification | None = None


class Coordinator(Protocol):
    """The part of TransactionCoordinatorService that verification uses."""

    async def admit(
        self,
        transactional_id: str,
        producer: ProducerIdentity,
        partitions: Collection[TopicPartition],
        *,
        adds: bool,
    ) -> Mapping[TopicPartition, int]:
        """Returns an error code for each partition not in the transaction. If `adds`, adds missing partitions first."""


class Admissions:
    """Verifies the partitions of one request. `retries` limits the retries on CONCURRENT_TRANSACTIONS."""

    def __init__(
        self,
        replicas: ReplicaManager,
        coordinator: Coordinator,
        config: BrokerConfig,
        clock: Clock,
        transactional_id: str,
        producer: ProducerIdentity,
        support: Support,
        retries: int = 0,
    ) -> None:
        self._replicas = replicas
        self._coordinator = coordinator
        self._clock = clock
        self._transactional_id = transactional_id
        self._producer = producer
        self._support = support
        self._retries = retries
        self._backoff = config.add_partitions_to_txn_retry_backoff_ms / 1000
        can_verify = config.release is None or "unverified_transactions" not in config.release.behaviours
        verifies = can_verify and config.transaction_partition_verification_enable
        self._uses_coordinator = support.adds_partitions or verifies

    async def of(self, sequences: Mapping[TopicPartition, int]) -> dict[TopicPartition, Admission]:
        """Returns the verification result of each partition. `sequences` holds each batch's first sequence number."""
        admissions = self._start(sequences)
        to_verify = [tp for tp, admission in admissions.items() if admission.guard is not None]
        if not to_verify or not self._uses_coordinator:
            return admissions
        errors = await self._verify_with_coordinator(to_verify)
        for _ in range(self._retries):
            if ErrorCode.CONCURRENT_TRANSACTIONS not in errors.values():
                break
            await Pending[None]().wait_until(self._clock.monotonic() + self._backoff)
            # Start the verifications again, because a transaction marker may have invalidated them during the wait.
            admissions = self._start(sequences)
            to_verify = [tp for tp, admission in admissions.items() if admission.guard is not None]
            errors = await self._verify_with_coordinator(to_verify)
        for tp, code in errors.items():
            admissions[tp] = Admission(self._client_error(code))
        return admissions

    def _start(self, sequences: Mapping[TopicPartition, int]) -> dict[TopicPartition, Admission]:
        return {tp: self._start_partition(tp, sequence) for tp, sequence in sequences.items()}

    def _start_partition(self, tp: TopicPartition, sequence: int) -> Admission:
        try:
            guard = start_verification(
                self._replicas.partition(tp),
                self._producer.producer_id,
                self._producer.epoch,
                sequence,
                bumps_epochs=self._support.adds_partitions,
                now_ms=round(self._clock.monotonic() * 1000),
            )
        except KafkaError as error:
            return Admission(error.code)
        return Admission(guard=guard)

    async def _verify_with_coordinator(self, partitions: list[TopicPartition]) -> Mapping[TopicPartition, int]:
        """Returns the coordinator's error code for each partition that is not in the transaction."""
        if not partitions:
            return {}
        return await self._coordinator.admit(
            self._transactional_id, self._producer, partitions, adds=self._support.adds_partitions
        )

    def _client_error(self, code: int) -> int:
        if code == ErrorCode.PRODUCER_FENCED:
            # Producers expect this code instead of PRODUCER_FENCED in a Produce response.
            return ErrorCode.INVALID_PRODUCER_EPOCH
        if code == ErrorCode.TRANSACTION_ABORTABLE and not self._support.abortable_error:
            return ErrorCode.INVALID_TXN_STATE
        return code
