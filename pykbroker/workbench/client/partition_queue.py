"""The unacknowledged batches of one partition, and their sequence numbers. Sans-I/O. Kafka: TxnPartitionEntry."""

from collections import deque
from itertools import islice

from pykbroker.record.batch import increment_sequence, pack_header, unpack_header
from pykbroker.record.builder import RecordLike, build_batch

MAX_IN_FLIGHT = 5  # a broker recognizes a duplicate only among a producer's last five batches
_MEMORY_PER_RECORD = 200  # bytes, for the Python objects


class Batch:
    """Records for one partition. `lines` has each record's line in its file. `size` is an upper bound in bytes.

    `is_pinned` says whether a record's key or explicit partition ties the batch to its partition.
    """

    __slots__ = ("created_at", "data", "is_pinned", "lines", "records", "size")

    def __init__(self, created_at: float) -> None:
        self.created_at = created_at
        self.records: list[RecordLike] = []
        self.lines: list[int | None] = []
        self.size = 0
        self.is_pinned = False
        self.data: bytearray | None = None

    @property
    def memory(self) -> int:
        return self.size + len(self.records) * _MEMORY_PER_RECORD

    def halves(self) -> tuple[Batch, Batch]:
        first, second, middle = Batch(self.created_at), Batch(self.created_at), len(self.records) // 2
        first.records, second.records = self.records[:middle], self.records[middle:]
        first.lines, second.lines = self.lines[:middle], self.lines[middle:]
        first.size, second.size = self.size // 2, self.size - self.size // 2
        return first, second


class PartitionQueue:
    """Keeps the batches in order across retries.

    The batches in flight are always the first of the queue. After an error nothing is sent until all of them have
    their response, and then sending starts again with the first. A batch's sequence follows from its place in the
    queue, so it is the same in each attempt.
    """

    def __init__(self) -> None:
        self.batches: deque[Batch] = deque()
        self.in_flight = 0
        self.is_draining = False
        self.progress_at = 0.0  # the time of the last acknowledgement
        self._epoch = 0
        self._sequence = 0  # of the first batch
        # A broker accepts any sequence from a producer that it does not know, so the first batch must not be overtaken.
        self._window = 1

    @property
    def can_send(self) -> bool:
        return not self.is_draining and self.in_flight < min(self._window, len(self.batches))

    def send_next(self, producer_id: int, codec: int) -> bytes:
        """Marks the next batch as in flight, and returns its bytes. `producer_id` is -1 without idempotence."""
        batch = self.batches[self.in_flight]
        if batch.data is None:
            batch.data = build_batch(batch.records, codec=codec)
        if producer_id >= 0:
            before = sum(len(earlier.records) for earlier in islice(self.batches, self.in_flight))
            sequence = increment_sequence(self._sequence, before)
            header = unpack_header(batch.data)
            pack_header(
                batch.data, header._replace(producer_id=producer_id, producer_epoch=self._epoch, base_sequence=sequence)
            )
        self.in_flight += 1
        return bytes(batch.data)

    def acknowledge(self, now: float, *, is_idempotent: bool) -> Batch | None:
        """Removes and returns the first batch.

        Returns None if an earlier batch has failed. Both are then sent again, and the broker skips the duplicate.
        """
        if self.is_draining:
            self.fail_attempt()
            return None
        batch = self.batches.popleft()
        self.in_flight -= 1
        self._sequence = increment_sequence(self._sequence, len(batch.records))
        self._window = MAX_IN_FLIGHT if is_idempotent else 1
        self.progress_at = now
        return batch

    def fail_attempt(self) -> bool:
        """Notes a failed attempt. Returns whether it is the first batch's, whose error causes those that follow."""
        is_first = not self.is_draining
        self.in_flight -= 1
        self.is_draining = self.in_flight > 0
        return is_first

    def split_first(self) -> None:
        self.batches.extendleft(reversed(self.batches.popleft().halves()))

    def restart_sequence(self) -> None:
        """Starts a new epoch, because the broker's last sequence is not known any more (KIP-360)."""
        self._epoch, self._sequence, self._window = self._epoch + 1, 0, 1
