"""Verification guards for the first batch of a transaction (KIP-890)."""

from typing import Any

import pytest

from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.replica.partition import ACKS_ALL, Partition
from pykbroker.broker.replica.transaction.guard import Verification
from pykbroker.broker.replica.transaction.verifications import (
    check_first_sequence,
    check_verified,
    forget_verification,
    start_verification,
)
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.record.batch import BatchHeader, parse_header
from pykbroker.record.builder import build_batch
from tests.support.memory_replicas import MemoryBroker

TP = TopicPartition("t", 0)
DAY_MS = 86_400_000


def batch(sequence: int = 0, epoch: int = 0, producer_id: int = 7) -> bytearray:
    return build_batch(
        [(b"k", b"v", (), 1_700_000_000_000)],
        producer_id=producer_id,
        producer_epoch=epoch,
        base_sequence=sequence,
        is_transactional=True,
    )


def header(sequence: int = 0, epoch: int = 0) -> BatchHeader:
    return parse_header(batch(sequence, epoch))


def start(
    partition: Partition, sequence: int = 0, epoch: int = 0, now_ms: int = 0, **fields: Any
) -> Verification | None:
    settings: dict[str, Any] = {"producer_id": 7, "bumps_epochs": True, **fields}
    return start_verification(partition, epoch=epoch, sequence=sequence, now_ms=now_ms, **settings)


def error_code_of(call: Any, *arguments: Any) -> int:
    with pytest.raises(KafkaError) as caught:
        call(*arguments)
    return caught.value.code


@pytest.fixture
def partition(stand: MemoryBroker) -> Partition:
    stand.create("t")
    return stand.partition("t")


def append(stand: MemoryBroker, partition: Partition, records: bytearray) -> None:
    partition.append(records, ACKS_ALL, stand.clock.wall_ms())
    forget_verification(partition, parse_header(records).producer_id)


def test_only_the_first_batch_of_a_transaction_needs_a_guard(stand: MemoryBroker, partition: Partition) -> None:
    assert error_code_of(check_verified, partition, header(), None) == E.INVALID_TXN_STATE
    guard = start(partition)
    assert guard is not None
    assert error_code_of(check_verified, partition, header(), object()) == E.INVALID_TXN_STATE
    check_verified(partition, header(), guard)
    append(stand, partition, batch())
    assert start(partition, 1) is None
    check_verified(partition, header(1), None)


@pytest.mark.parametrize("bumps_epochs", [False, True])
def test_a_marker_invalidates_the_guard(stand: MemoryBroker, partition: Partition, bumps_epochs: bool) -> None:
    """The transaction is aborted before the coordinator's response arrives."""
    guard, epoch = start(partition, bumps_epochs=bumps_epochs), int(bumps_epochs)
    stand.replicas.append_marker(TP, Marker(7, epoch, 0, False), 0)
    assert error_code_of(check_verified, partition, header(epoch=epoch), guard) == E.INVALID_TXN_STATE
    again = start(partition, epoch=epoch, bumps_epochs=bumps_epochs)
    assert again is not guard
    assert error_code_of(check_verified, partition, header(epoch=epoch), guard) == E.INVALID_TXN_STATE
    check_verified(partition, header(epoch=epoch), again)


def test_the_previous_transactions_marker_keeps_the_guard(stand: MemoryBroker, partition: Partition) -> None:
    """With transactions v2, a producer starts its next transaction before the markers are written."""
    start(partition)
    append(stand, partition, batch())
    guard = start(partition, epoch=1)
    stand.replicas.append_marker(TP, Marker(7, 1, 0, True), 0)
    check_verified(partition, header(epoch=1), guard)
    assert partition.verifications == {7: guard}


def test_an_ended_transaction_is_not_open(stand: MemoryBroker, partition: Partition) -> None:
    start(partition)
    append(stand, partition, batch())
    stand.replicas.append_marker(TP, Marker(7, 0, 0, True), 0)
    assert error_code_of(check_verified, partition, header(1), None) == E.INVALID_TXN_STATE
    assert start(partition, 1) is not None


def test_old_epochs_are_rejected_immediately(stand: MemoryBroker, partition: Partition) -> None:
    append(stand, partition, batch(epoch=5))
    assert error_code_of(lambda: start(partition, epoch=4)) == E.INVALID_PRODUCER_EPOCH
    assert error_code_of(check_verified, partition, header(epoch=4), None) == E.INVALID_PRODUCER_EPOCH
    assert start(partition, epoch=6) is not None  # a new epoch begins a new transaction, which needs a guard


def test_batches_awaiting_verification_keep_their_order(partition: Partition) -> None:
    """If a later batch overtook the first, the first would be rejected as out of order forever."""
    first = start(partition, 10, bumps_epochs=False)
    assert start(partition, 5, bumps_epochs=False) is first
    assert start(partition, 7, bumps_epochs=False) is first
    assert error_code_of(check_first_sequence, partition, header(7)) == E.OUT_OF_ORDER_SEQUENCE_NUMBER
    check_first_sequence(partition, header(5))
    start(partition, 9, epoch=1, bumps_epochs=False)
    check_first_sequence(partition, header(9, epoch=1))


def test_new_clients_must_begin_at_sequence_zero(stand: MemoryBroker, partition: Partition) -> None:
    start(partition, 3)
    assert error_code_of(check_first_sequence, partition, header(3)) == E.OUT_OF_ORDER_SEQUENCE_NUMBER
    start(partition, 0)
    check_first_sequence(partition, header(0))
    check_first_sequence(partition, parse_header(batch(9, producer_id=8)))  # this producer has no pending verification


def test_abandoned_verifications_expire(partition: Partition) -> None:
    for producer_id in range(100):
        start(partition, producer_id=producer_id, now_ms=producer_id)
    assert partition.verifications is not None
    assert len(partition.verifications) == 100
    start(partition, producer_id=1000, now_ms=DAY_MS + 49)
    assert set(partition.verifications) == {*range(50, 100), 1000}


def test_only_the_leader_verifies(stand: MemoryBroker, partition: Partition) -> None:
    stand.elect("t", leader=2, epoch=1)
    assert error_code_of(lambda: start(partition)) == E.NOT_LEADER_OR_FOLLOWER


def test_a_returning_leader_abandons_its_verifications(partition: Partition) -> None:
    """The other leader has appended the batch, so the next transaction begins with a higher sequence."""
    stale, image = start(partition, sequence=0, bumps_epochs=False), partition.image
    for step, leader in enumerate((-1, image.leader), 1):
        epochs = {"leader_epoch": image.leader_epoch + step, "partition_epoch": image.partition_epoch + step}
        partition.apply(image._replace(leader=leader, **epochs), None)
    assert error_code_of(check_verified, partition, header(0), stale) == E.NOT_LEADER_OR_FOLLOWER
    check_verified(partition, header(1), start(partition, sequence=1, bumps_epochs=False))
    check_first_sequence(partition, header(1))


def test_a_late_retry_does_not_block_the_next_transaction(stand: MemoryBroker, partition: Partition) -> None:
    """The retry arrives between two transactions, so the coordinator rejects it and its guard stays."""
    for sequence in (0, 1):
        append(stand, partition, batch(sequence))
    stand.replicas.append_marker(TP, Marker(7, 0, 0, True), 0)
    start(partition, 0, bumps_epochs=False)
    check_verified(partition, header(2), start(partition, 2, bumps_epochs=False))
    check_first_sequence(partition, header(2))
    assert error_code_of(check_first_sequence, partition, header(3)) == E.OUT_OF_ORDER_SEQUENCE_NUMBER
