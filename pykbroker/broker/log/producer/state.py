"""All producers of one log, and its open transactions. (ProducerStateManager, KIP-98, KIP-360)"""

from collections.abc import Callable, Collection, Iterator

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.broker.log.producer.entry import NO_TRANSACTION, BatchMetadata, ProducerEntry
from pykbroker.broker.log.producer.snapshot import CorruptSnapshot, read_snapshot, snapshot_offsets, write_snapshot
from pykbroker.broker.log.segment import segment_path
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.batch import BatchHeader, Buffer
from pykbroker.record.control import ControlType, control_type_of, end_transaction_coordinator_epoch
from pykbroker.record.reader import BatchRecord, iterate_records

logger = get_logger(__name__)
SUFFIX = ".snapshot"
# A further check of a valid batch's sequence number, which needs more than the log knows. It raises KafkaError.
SequenceCheck = Callable[[BatchHeader], None]


class ProducerStateManager:
    """The producer state of a log. Each batch is checked against it before the append, and updates it afterwards.

    A snapshot is saved when a segment rolls, at a clean shutdown, and as a resume point for recovery.
    """

    def __init__(
        self,
        files: Files,
        directory: str,
        topic_partition: TopicPartition,
        expiration_ms: int,
        *,
        snapshots: list[int] | None = None,
    ) -> None:
        """`snapshots` are the offsets of the existing snapshots, if known. This saves listing the directory."""
        self._files = files
        self.directory = directory
        self.topic_partition = topic_partition
        self.expiration_ms = expiration_ms
        self.producers: dict[int, ProducerEntry] = {}
        # The offset after the last batch applied to this state.
        self.map_end_offset = 0
        self.last_snapshot_offset = -1
        # Completed transactions whose marker the high watermark has not passed: first offset → marker's offset.
        self._unreplicated: dict[int, int] = {}
        self._open: dict[int, int] = {}
        self._known_snapshots = snapshots
        self.markers = 0  # the transaction markers applied so far, which take offsets but are not records

    @property
    def snapshots(self) -> list[int]:
        """Returns the offsets of all snapshots, ascending. The directory is listed only once."""
        if self._known_snapshots is None:
            self._known_snapshots = snapshot_offsets(self.directory)
        return self._known_snapshots

    def check(
        self, header: BatchHeader, offset: int, *, is_client: bool, check_sequence: SequenceCheck | None = None
    ) -> BatchMetadata | None:
        """Validates a batch. Returns the original batch if this one is a duplicate, else None.

        Raises INVALID_PRODUCER_EPOCH, OUT_OF_ORDER_SEQUENCE_NUMBER or INVALID_TXN_STATE.
        """
        entry = self.producers.get(header.producer_id)
        if entry is not None:
            if check_sequence is None and entry.is_continued_by(header):
                return None
            if is_client and (duplicate := entry.find_duplicate(header)) is not None:
                return duplicate
            entry.check_epoch(header.producer_epoch, offset, self.topic_partition)
        if check_sequence is not None:
            check_sequence(header)
        if entry is None:
            return None
        if is_client:
            entry.check_sequence(header, offset, self.topic_partition)
        if entry.first_offset != NO_TRANSACTION and not header.is_transactional:
            raise KafkaError(
                ErrorCode.INVALID_TXN_STATE,
                f"Expected transactional write from producer {header.producer_id} at offset {offset} in partition "
                f"{self.topic_partition}",
            )
        return None

    def check_marker(self, header: BatchHeader, coordinator_epoch: int, offset: int) -> None:
        """Raises INVALID_PRODUCER_EPOCH or TRANSACTION_COORDINATOR_FENCED."""
        entry = self.producers.get(header.producer_id)
        if entry is None:
            return
        entry.check_epoch(header.producer_epoch, offset, self.topic_partition)
        if entry.coordinator_epoch > coordinator_epoch:
            raise KafkaError(
                ErrorCode.TRANSACTION_COORDINATOR_FENCED,
                f"Invalid coordinator epoch for producerId {header.producer_id} at offset {offset} in partition "
                f"{self.topic_partition}: {coordinator_epoch} (zombie), {entry.coordinator_epoch} (current)",
            )

    def append_data(self, header: BatchHeader, first_offset: int) -> None:
        """Updates the state for a data batch appended at `first_offset`."""
        entry = self.producers.get(header.producer_id) or self._entry(header.producer_id)
        entry.add_batch(header, first_offset + header.last_offset_delta)
        if header.is_transactional and entry.first_offset == NO_TRANSACTION:
            entry.first_offset = first_offset
            self._open[header.producer_id] = first_offset

    def append_marker(self, header: BatchHeader, record: BatchRecord) -> AbortedTransaction | None:
        """Applies a commit or abort marker. For an abort, returns the entry for the transaction index."""
        self.markers += 1
        control_type = control_type_of(record.key)
        if control_type not in (ControlType.COMMIT, ControlType.ABORT):
            return None
        entry = self._entry(header.producer_id)
        first_offset = entry.first_offset
        entry.end_transaction(header.producer_epoch, end_transaction_coordinator_epoch(record.value), record.timestamp)
        if first_offset == NO_TRANSACTION:
            return None
        self._open.pop(header.producer_id, None)
        self._unreplicated[first_offset] = header.last_offset
        if control_type == ControlType.COMMIT:
            return None
        last_stable = min(self._open.values(), default=header.last_offset + 1)
        return AbortedTransaction(header.producer_id, first_offset, header.last_offset, last_stable)

    def replay(self, header: BatchHeader, batch: Buffer) -> AbortedTransaction | None:
        """Applies a batch from recovery or replication without validation. Returns an aborted transaction, if any."""
        if not header.has_producer_id:
            return None
        if not header.is_control:
            self.append_data(header, header.base_offset)
            return None
        record = next(iter(iterate_records(batch)), None)
        return self.append_marker(header, record) if record is not None else None

    def _entry(self, producer_id: int) -> ProducerEntry:
        entry = self.producers.get(producer_id)
        if entry is None:
            entry = self.producers[producer_id] = ProducerEntry(producer_id)
        return entry

    def has_transactions(self) -> bool:
        """Returns whether any transaction is open, or has a marker that the high watermark has not passed."""
        return bool(self._open or self._unreplicated)

    def open_transactions(self) -> list[tuple[int, int]]:
        """Returns (first offset, producer id) of each open transaction, the oldest first."""
        return sorted((offset, producer) for producer, offset in self._open.items())

    def oldest_open_transaction(self) -> tuple[int, int] | None:
        """Returns (first offset, producer id) of the oldest open transaction, or None."""
        return min((offset, producer) for producer, offset in self._open.items()) if self._open else None

    def first_unstable_offset(self) -> int | None:
        """Returns the first offset of the earliest transaction that is open or whose marker is not yet replicated."""
        if not self._open and not self._unreplicated:
            return None
        return min([*self._open.values(), *self._unreplicated])

    def on_high_watermark(self, offset: int) -> None:
        """Marks transactions as stable if their marker is below the high watermark."""
        if self._unreplicated:
            self._unreplicated = {first: last for first, last in self._unreplicated.items() if last >= offset}

    def on_log_start_offset(self, offset: int) -> None:
        """Marks transactions that ended before the log start offset as stable. Open ones stay open."""
        self._unreplicated = {first: last for first, last in self._unreplicated.items() if last >= offset}
        self.map_end_offset = max(self.map_end_offset, offset)

    def expire(self, now_ms: int) -> None:
        """Removes producers that have no open transaction and were idle for producer.id.expiration.ms."""
        expired = [
            producer_id
            for producer_id, entry in self.producers.items()
            if entry.first_offset == NO_TRANSACTION and now_ms - entry.last_timestamp >= self.expiration_ms
        ]
        for producer_id in expired:
            del self.producers[producer_id]

    def active(self) -> Iterator[ProducerEntry]:
        return iter(self.producers.values())

    def snapshot_path(self, offset: int) -> str:
        return segment_path(self.directory, offset, SUFFIX)

    def take_snapshot(self, *, sync: bool = False) -> None:
        """Writes a snapshot for the current end offset, unless one exists. Raises OSError."""
        if self.map_end_offset > self.last_snapshot_offset:
            write_snapshot(self._files, self.snapshot_path(self.map_end_offset), self.producers.values(), sync=sync)
            self.last_snapshot_offset = self.map_end_offset
            self._known_snapshots = sorted({*self.snapshots, self.map_end_offset})

    def begin_at(self, offset: int) -> None:
        """Starts with no producers at `offset`, without reading any file.

        The caller must know that this state is correct.
        """
        self.map_end_offset = self.last_snapshot_offset = offset

    def load(self, log_start_offset: int, end_offset: int, now_ms: int) -> None:
        """Loads the latest valid snapshot in the offset range, and deletes those outside it (truncateAndReload)."""
        self.clear()
        self.map_end_offset = self.last_snapshot_offset = log_start_offset
        self.delete_snapshots_before(log_start_offset + 1)
        self.delete_snapshots_from(end_offset + 1)
        for offset in reversed(
            [snapshot_offset for snapshot_offset in self.snapshots if snapshot_offset > log_start_offset]
        ):
            try:
                entries = read_snapshot(self._files, self.snapshot_path(offset))
            except CorruptSnapshot as error:
                logger.warning("%s; ignoring the file", error)
                self._delete_snapshots(offset.__eq__)
                continue
            self.restore(entries, now_ms)
            self.last_snapshot_offset = self.map_end_offset = offset
            return

    def restore(self, entries: list[ProducerEntry], now_ms: int) -> None:
        for entry in entries:
            is_open = entry.first_offset != NO_TRANSACTION
            if not is_open and now_ms - entry.last_timestamp >= self.expiration_ms:
                continue
            self.producers[entry.producer_id] = entry
            if is_open:
                self._open[entry.producer_id] = entry.first_offset

    def clear(self) -> None:
        self.producers.clear()
        self._open.clear()
        self._unreplicated.clear()
        self.last_snapshot_offset = -1
        self.map_end_offset = 0

    def delete_snapshots_before(self, offset: int) -> None:
        self._discard_snapshots(lambda snapshot_offset: snapshot_offset < offset)

    def delete_snapshots_at(self, offsets: Collection[int]) -> None:
        """Deletes the snapshots at `offsets`, the base offsets of removed segments."""
        self._discard_snapshots(lambda snapshot_offset: snapshot_offset in offsets)

    def delete_snapshots_from(self, offset: int) -> None:
        """Deletes all snapshots at or after `offset`, because they describe truncated records."""
        self._delete_snapshots(lambda snapshot_offset: snapshot_offset >= offset)

    def remove_stray_snapshots(self, segment_offsets: set[int], recovery_point: int = 0) -> None:
        """Deletes the snapshots that are not at a segment's base offset (removeStraySnapshots).

        The newest snapshot is kept if its offset is above all base offsets. So is the one at which recovery resumes.
        """
        offsets = self.snapshots
        newest = offsets[-1] if offsets and offsets[-1] > max(segment_offsets) else None
        resumed = max((offset for offset in (*offsets, *segment_offsets) if offset <= recovery_point), default=None)
        self._discard_snapshots(lambda offset: offset not in segment_offsets and offset not in (newest, resumed))

    def _discard_snapshots(self, is_superfluous: Callable[[int], bool]) -> None:
        """Deletes snapshots that are valid but no longer needed. A file locked by another program is skipped."""
        self._known_snapshots = [
            offset
            for offset in self.snapshots
            if not (is_superfluous(offset) and self._files.discard(self.snapshot_path(offset)))
        ]

    def _delete_snapshots(self, is_superfluous: Callable[[int], bool]) -> None:
        superfluous = [offset for offset in self.snapshots if is_superfluous(offset)]
        for offset in superfluous:
            self._files.unlink(self.snapshot_path(offset))
        if superfluous:
            self._known_snapshots = [offset for offset in self.snapshots if offset not in superfluous]
