"""Decides how to make the transaction log agree with the partitions again, after a power failure has cut their tails.

Each log keeps a prefix of its own, so the coordinator can be behind one partition and ahead of another. Kafka leaves
the result to the operator (KIP-664). Two things need repair:

- A transaction is open in a partition, but the coordinator will never end it. It blocks read_committed consumers.
- A partition has a higher epoch of a producer than the coordinator. It rejects the epoch that the producer gets next.

Before transactions v2 (KIP-890), consecutive transactions have the same epoch. A commit can then not be proved, and an
open transaction counts as the coordinator's current one if that includes the partition.
"""

from typing import NamedTuple

from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.coordinator.transaction.transaction_metadata import (
    COMPLETE_COMMIT,
    ENDING,
    EPOCH_BUMP,
    LAST_EPOCH,
    ONGOING,
    PREPARE_ABORT,
    PREPARE_COMMIT,
    ProducerIdentity,
    TransactionMetadata,
)
from pykbroker.ids import TopicPartition
from pykbroker.protocol.sentinels import NO_PRODUCER_ID


class OpenTransaction(NamedTuple):
    """A transaction without a marker in one partition. `producer` has the epoch of its records."""

    partition: TopicPartition
    producer: ProducerIdentity
    first_offset: int
    coordinator_epoch: int


def committed_by(metadata: TransactionMetadata) -> ProducerIdentity | None:
    """Returns the producer id and epoch of the records that a state proves to be committed, if any."""
    if metadata.state not in (PREPARE_COMMIT, COMPLETE_COMMIT) or metadata.client_version < EPOCH_BUMP:
        return None
    if metadata.state == COMPLETE_COMMIT and metadata.epoch == 0:  # the transaction has exhausted the previous id
        return ProducerIdentity(metadata.previous_producer_id, LAST_EPOCH)
    return ProducerIdentity(metadata.producer_id, metadata.epoch - 1)


def will_end(metadata: TransactionMetadata | None, transaction: OpenTransaction) -> bool:
    """Returns whether the coordinator, with this state of the producer, will write the transaction's marker."""
    if metadata is None or transaction.partition not in metadata.partitions:
        return False
    epoch = transaction.producer.epoch
    if metadata.state == PREPARE_ABORT and epoch < metadata.epoch:
        return True
    has_bumped = metadata.state in ENDING and metadata.client_version >= EPOCH_BUMP
    return (metadata.state == ONGOING or metadata.state in ENDING) and epoch == metadata.epoch - has_bumped


def marker_for(transaction: OpenTransaction, *, commit: bool) -> Marker:
    """Returns the marker that ends the transaction. Its epoch keeps the producer from continuing the transaction."""
    producer_id, epoch = transaction.producer
    return Marker(producer_id, min(epoch + 1, LAST_EPOCH + 1), max(transaction.coordinator_epoch, 0), commit)


def above(metadata: TransactionMetadata, highest: int, now_ms: int) -> TransactionMetadata:
    """Returns a state whose epoch is above `highest`. Like a timeout, it aborts a transaction that is still open."""
    epoch = min(highest + 1, LAST_EPOCH + 1)
    if metadata.state in ENDING:
        return metadata._replace(epoch=epoch, last_epoch=highest, last_update_timestamp=now_ms)
    return metadata.ending(
        commit=False,
        epoch=epoch,
        last_epoch=highest,
        next_producer_id=NO_PRODUCER_ID,
        client_version=metadata.client_version,
        now_ms=now_ms,
    )
