"""State transitions for InitProducerId (TransactionCoordinator.prepareInitProducerIdTransit, KIP-360)."""

from collections.abc import Callable

from pykbroker.broker.coordinator.transaction.end_transaction import fence
from pykbroker.broker.coordinator.transaction.transaction_metadata import (
    ENDING,
    LAST_EPOCH,
    ONGOING,
    ProducerIdentity,
    TransactionMetadata,
)
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import NO_PRODUCER_EPOCH


def initialize(
    current: TransactionMetadata,
    expected: ProducerIdentity | None,
    timeout_ms: int,
    *,
    server_version: int,
    new_producer_id: Callable[[], int],
    now_ms: int,
) -> TransactionMetadata:
    """Returns the state to write: EMPTY with the new identity, or PREPARE_ABORT if a transaction is still open.

    `expected` is the producer id and epoch in the request. `server_version` is the finalized transaction.version.
    Raises KafkaError.
    """
    if expected is not None and not _may_be(current, expected):
        raise KafkaError(ErrorCode.PRODUCER_FENCED)
    if current.state in ENDING:
        raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)
    if current.state == ONGOING:
        return fence(current, server_version, now_ms)
    if current.is_epoch_exhausted and (expected is None or expected.epoch == current.epoch):
        last_epoch = NO_PRODUCER_EPOCH if expected is None else current.epoch
        return current.with_producer_id(new_producer_id(), last_epoch, timeout_ms, now_ms)
    return _next_epoch(current, expected, timeout_ms, now_ms)


def _may_be(current: TransactionMetadata, expected: ProducerIdentity) -> bool:
    """Returns whether the request's producer id is acceptable. The epoch is checked later.

    The previous id is accepted if its epochs were exhausted, because the request is then a retry. Any id is accepted if
    the transactional id was never initialized.
    """
    if current.epoch == NO_PRODUCER_EPOCH or expected.producer_id == current.producer_id:
        return True
    return expected.producer_id == current.previous_producer_id and expected.epoch >= LAST_EPOCH


def _next_epoch(
    current: TransactionMetadata, expected: ProducerIdentity | None, timeout_ms: int, now_ms: int
) -> TransactionMetadata:
    if expected is None:
        return current.with_epoch(current.epoch + 1, NO_PRODUCER_EPOCH, timeout_ms, now_ms)
    if current.epoch in (NO_PRODUCER_EPOCH, expected.epoch):
        return current.with_epoch(current.epoch + 1, current.epoch, timeout_ms, now_ms)
    if expected.epoch == current.last_epoch:
        # This is a retry: if another producer had initialized since, `last_epoch` would have been reset.
        return current.with_epoch(current.epoch, current.last_epoch, timeout_ms, now_ms)
    raise KafkaError(ErrorCode.PRODUCER_FENCED)
