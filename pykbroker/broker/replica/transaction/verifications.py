"""Ensures that transactional records are appended only if the coordinator knows the transaction (KIP-890).

Before the coordinator verifies a producer's first batch, the partition issues a token (the guard), which the append
must present. Appending that batch or the transaction's marker invalidates the guard. A late verification therefore
cannot reopen a finished transaction, which would then stay open forever.
(VerificationGuard, VerificationStateEntry, UnifiedLog.maybeStartTransactionVerification)
"""

from typing import TYPE_CHECKING

from pykbroker.broker.log.producer.entry import NO_TRANSACTION, ProducerEntry
from pykbroker.broker.replica.transaction.guard import Verification, Verifications
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.batch import BatchHeader

if TYPE_CHECKING:
    from pykbroker.broker.replica.partition import Partition


def start_verification(
    partition: Partition, producer_id: int, epoch: int, sequence: int, *, bumps_epochs: bool, now_ms: int
) -> Verification | None:
    """Starts a verification, and returns the guard that the append must present afterwards.

    Returns None if the transaction is already open. `now_ms` is monotonic time. Raises KafkaError
    INVALID_PRODUCER_EPOCH.
    """
    partition.check_leader()
    state = partition.log.producer_state
    entry = state.producers.get(producer_id)
    _check_epoch(entry, epoch)
    if is_open(entry, epoch):
        return None
    verifications = partition.verifications
    if verifications is None:
        verifications = partition.verifications = {}
    _expire(verifications, now_ms - state.expiration_ms)
    verification = verifications.get(producer_id)
    if verification is None:
        verification = verifications[producer_id] = Verification(now_ms, sequence, epoch, bumps_epochs)
    else:
        verification.update(sequence, epoch)
    return verification


def check_verified(partition: Partition, header: BatchHeader, guard: object | None) -> None:
    """Checks that the batch's transaction is open or `guard` is still valid.

    Raises KafkaError INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, NOT_LEADER_OR_FOLLOWER.
    """
    entry = partition.log.producer_state.producers.get(header.producer_id)
    _check_epoch(entry, header.producer_epoch)
    if is_open(entry, header.producer_epoch):
        return
    if isinstance(guard, Verification) and guard.is_abandoned:  # the producer has done nothing wrong, and can retry
        raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "The leader changed while the transaction was verified")
    verification = (partition.verifications or {}).get(header.producer_id)
    if verification is None or verification is not guard:
        raise KafkaError(ErrorCode.INVALID_TXN_STATE, "Record was not part of an ongoing transaction")


def check_first_sequence(partition: Partition, header: BatchHeader) -> None:
    """Raises OUT_OF_ORDER_SEQUENCE_NUMBER if the batch overtakes one that is being verified, or if a producer's first
    batch under transactions v2 does not start at sequence 0.
    """
    verification = (partition.verifications or {}).get(header.producer_id)
    if verification is None:
        return
    first = header.base_sequence
    entry = partition.log.producer_state.producers.get(header.producer_id)
    is_late_start = verification.bumps_epochs and first != 0 and (entry is None or not entry.batches)
    # A late retry of an appended batch lowers `lowest_sequence` too. Kafka then rejects the next transaction's batch.
    is_overtaking = first > verification.lowest_sequence and not _follows_last_batch(entry, header)
    if is_late_start or is_overtaking:
        raise KafkaError(
            ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
            f"Invalid sequence number for producer {header.producer_id} in partition {partition.topic_partition}: "
            f"{first} (incoming seq. number), {verification.lowest_sequence} (earliest seen sequence)",
        )


def _follows_last_batch(entry: ProducerEntry | None, header: BatchHeader) -> bool:
    if entry is None or not entry.batches or entry.epoch != header.producer_epoch:
        return False
    return header.base_sequence == entry.batches[-1].last_sequence + 1


def forget_verification(partition: Partition, producer_id: int) -> None:
    """Removes the producer's guard after its batch was appended."""
    if partition.verifications:
        partition.verifications.pop(producer_id, None)


def end_verification(partition: Partition, producer_id: int, marker_epoch: int) -> None:
    """Removes the producer's guard after a marker, unless the guard belongs to the next transaction.

    With transactions v2, a marker has the next transaction's epoch, and may arrive after that one's first batch.
    """
    verification = (partition.verifications or {}).get(producer_id)
    if verification is not None and not (verification.bumps_epochs and verification.epoch == marker_epoch):
        forget_verification(partition, producer_id)


def _check_epoch(entry: ProducerEntry | None, epoch: int) -> None:
    if entry is not None and epoch < entry.epoch:
        raise KafkaError(
            ErrorCode.INVALID_PRODUCER_EPOCH,
            f"Epoch of producer {entry.producer_id} is {epoch}, which is smaller than the last seen epoch "
            f"{entry.epoch}",
        )


def is_open(entry: ProducerEntry | None, epoch: int) -> bool:
    """Returns whether the producer has an open transaction in this epoch."""
    return entry is not None and entry.first_offset != NO_TRANSACTION and entry.epoch == epoch


def _expire(verifications: Verifications, before_ms: int) -> None:
    """Removes the verifications that started at or before `before_ms`. The dict is in start order."""
    while verifications:
        producer_id, oldest = next(iter(verifications.items()))
        if oldest.started_ms > before_ms:
            return
        del verifications[producer_id]
