"""Appends commit and abort markers as leader. (ProducerAppendInfo.appendEndTxnMarker; KIP-98, KIP-1228)"""

from typing import TYPE_CHECKING, Final

from pykbroker.broker.log.unified_log import COORDINATOR
from pykbroker.broker.pending import Pending
from pykbroker.broker.replica.delayed_produce import DelayedProduce
from pykbroker.broker.replica.partition import ACKS_ALL, Partition
from pykbroker.broker.replica.transaction.verifications import end_verification, is_open
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.control import end_transaction_batch

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.shard import Marker

# From this transaction version on, a marker's epoch must be higher than that of the open transaction.
STRICT_FROM: Final = 2


def append_marker(partition: Partition, marker: Marker, now_ms: int) -> int:
    """Appends the marker and returns the offset after it. Raises KafkaError."""
    partition.check_leader()
    entry = partition.log.producer_state.producers.get(marker.producer_id)
    if marker.transaction_version >= STRICT_FROM and is_open(entry, marker.epoch):
        raise KafkaError(
            ErrorCode.INVALID_PRODUCER_EPOCH,
            f"Epoch {marker.epoch} of producer {marker.producer_id} in {partition.topic_partition} equals "
            "the epoch of the open transaction, but its marker must have a higher epoch",
        )
    batch = end_transaction_batch(
        commit=marker.commit,
        producer_id=marker.producer_id,
        producer_epoch=marker.epoch,
        coordinator_epoch=marker.coordinator_epoch,
        timestamp=now_ms,
    )
    end = partition.append(batch, ACKS_ALL, now_ms, COORDINATOR).last_offset + 1
    end_verification(partition, marker.producer_id, marker.epoch)
    return end


def committed(partition: Partition, offset: int) -> Pending[None]:
    """Returns a Pending that completes when the high watermark reaches `offset`, or fails if leadership is lost.

    It has no timeout, so a caller that stops waiting must complete it.
    """
    pending: Pending[None] = Pending()

    def wake() -> None:
        error = waiting.errors[partition]
        if error:
            pending.try_fail(KafkaError(error))
        else:
            pending.try_complete(None)

    waiting = DelayedProduce({partition: (offset, partition.leader_epoch)}, wake)
    waiting.arm()
    pending.add_callback(lambda _: waiting.disarm())
    return pending
