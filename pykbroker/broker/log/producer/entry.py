"""The state of one producer id in a log: epoch, last batches, open transaction. (ProducerStateEntry)"""

from operator import itemgetter
from typing import NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.protocol.sentinels import NO_PRODUCER_EPOCH, NO_SEQUENCE
from pykbroker.record.batch import BatchHeader, increment_sequence

NUM_BATCHES_TO_RETAIN = 5
NO_TRANSACTION = -1
_LAST_SEQUENCE = itemgetter(0)  # of a BatchMetadata
_new = tuple.__new__  # builds a named tuple without the Python call of its constructor


class BatchMetadata(NamedTuple):
    """An appended batch, kept to detect a retry of it. `timestamp` is in milliseconds."""

    last_sequence: int
    last_offset: int
    offset_delta: int
    timestamp: int

    @property
    def first_offset(self) -> int:
        return self.last_offset - self.offset_delta

    @property
    def first_sequence(self) -> int:
        return increment_sequence(self.last_sequence, -self.offset_delta)


class ProducerEntry:
    __slots__ = ("batches", "coordinator_epoch", "epoch", "first_offset", "last_timestamp", "producer_id")

    def __init__(
        self,
        producer_id: int,
        epoch: int = NO_PRODUCER_EPOCH,
        coordinator_epoch: int = -1,
        last_timestamp: int = -1,
        first_offset: int = NO_TRANSACTION,
    ) -> None:
        """`first_offset` is the first offset of the producer's open transaction."""
        self.producer_id = producer_id
        self.epoch = epoch
        self.coordinator_epoch = coordinator_epoch
        self.last_timestamp = last_timestamp
        self.first_offset = first_offset
        self.batches: list[BatchMetadata] = []

    @property
    def last_sequence(self) -> int:
        return self.batches[-1].last_sequence if self.batches else NO_SEQUENCE

    def find_duplicate(self, header: BatchHeader) -> BatchMetadata | None:
        """Returns the batch among the last five with the same epoch and sequences, or None."""
        if header.producer_epoch != self.epoch:
            return None
        last_sequence = header.last_sequence
        for batch in self.batches:
            if batch.last_sequence == last_sequence and batch.first_sequence == header.base_sequence:
                return batch
        return None

    def is_continued_by(self, header: BatchHeader) -> bool:
        """Returns whether the batch is the next one outside of a transaction, and so passes all checks."""
        return self.expects(header.producer_epoch, header.base_sequence, header.last_offset_delta)

    def expects(self, epoch: int, sequence: int, offset_delta: int) -> bool:
        """Does is_continued_by() for a caller that has no BatchHeader, which is slow to create."""
        batches = self.batches
        if not batches or epoch != self.epoch or self.first_offset != NO_TRANSACTION or sequence != batches[-1][0] + 1:
            return False
        # After the sequence has wrapped around, the next batch can also be a duplicate.
        return (sequence + offset_delta) & INT32_MAX not in map(_LAST_SEQUENCE, batches)

    def check_epoch(self, epoch: int, offset: int, where: TopicPartition) -> None:
        """Raises INVALID_PRODUCER_EPOCH if `epoch` is older than the producer's current epoch."""
        if epoch < self.epoch:
            raise KafkaError(
                ErrorCode.INVALID_PRODUCER_EPOCH,
                f"Epoch of producer {self.producer_id} at offset {offset} in {where} is {epoch}, which is smaller than "
                f"the last seen epoch {self.epoch}",
            )

    def check_sequence(self, header: BatchHeader, offset: int, where: TopicPartition) -> None:
        """Raises OUT_OF_ORDER_SEQUENCE_NUMBER unless the batch has the next expected sequence."""
        if self.epoch == NO_PRODUCER_EPOCH:
            return
        first = header.base_sequence
        if header.producer_epoch != self.epoch:
            if first != 0:
                raise KafkaError(
                    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                    f"Invalid sequence number for new epoch of producer {self.producer_id} at offset {offset} in "
                    f"partition {where}: {header.producer_epoch} (request epoch), {first} (seq. number), "
                    f"{self.epoch} (current producer epoch)",
                )
            return
        last = self.last_sequence
        if first != last + 1 and not (first == 0 and last == INT32_MAX):
            raise KafkaError(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"Out of order sequence number for producer {self.producer_id} at offset {offset} in "
                f"partition {where}: {first} (incoming seq. number), {last} (current end sequence number)",
            )

    def add_batch(self, header: BatchHeader, last_offset: int) -> None:
        if header.producer_epoch != self.epoch:
            self.epoch = header.producer_epoch
            self.batches = []
        self.retain((header.last_sequence, last_offset, header.last_offset_delta, header.max_timestamp))

    def retain(self, fields: tuple[int, int, int, int]) -> None:
        """Adds a batch of the current epoch, by the fields of its BatchMetadata."""
        batches = self.batches
        if len(batches) == NUM_BATCHES_TO_RETAIN:
            del batches[0]
        self.last_timestamp = fields[3]
        batches.append(_new(BatchMetadata, fields))

    def end_transaction(self, epoch: int, coordinator_epoch: int, timestamp: int) -> None:
        if epoch != self.epoch:
            self.epoch = epoch
            self.batches = []
        self.coordinator_epoch = coordinator_epoch
        self.first_offset = NO_TRANSACTION
        self.last_timestamp = timestamp
