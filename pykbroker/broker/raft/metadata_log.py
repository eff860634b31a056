"""The metadata log: appends and loads atomic batches, and deletes those that snapshots cover (KafkaMetadataLog)."""

import os
from collections.abc import Callable, Iterator, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, NamedTuple, Protocol

from pykbroker import system
from pykbroker.broker.log.directory.partition_metadata import FILE_NAME as PARTITION_METADATA
from pykbroker.broker.log.files import sync_path
from pykbroker.broker.log.records.soundness import has_right_checksum
from pykbroker.broker.raft import control
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.isolation.kit import get_logger
from pykbroker.isolation.unpatched import real_os
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.metadata_records import frame_record, parse_record
from pykbroker.record.batch import iterate_batches, parse_header
from pykbroker.record.builder import SimpleRecord, build_batch
from pykbroker.record.damage import CorruptBatch
from pykbroker.record.reader import iterate_records
from pykbroker.system.paths import native

if TYPE_CHECKING:
    from pykbroker.broker.log.unified_log import UnifiedLog
    from pykbroker.broker.raft.quorum.voter_set import VoterSet
    from pykbroker.clock import Clock
    from pykbroker.protocol.embedded.voters import VotersRecord
    from pykbroker.protocol.message import Message
    from pykbroker.record.batch import BatchHeader, Buffer

logger = get_logger(__name__)
READ_BYTES = 1024 * 1024
# KafkaRaftClient.MAX_BATCH_SIZE_BYTES
MAX_BATCH_BYTES = 8 * 1024 * 1024
LOST_END_FILE = "lost-end"


class LoadedBatch(NamedTuple):
    """The records of one batch or of a whole snapshot. `last_offset` and `epoch` are those of the last record."""

    last_offset: int
    epoch: int
    timestamp: int
    records: list[Message]
    is_snapshot: bool = False


class LostRecords(Protocol):
    """See damage.lost_end.LostEnd."""

    position: tuple[int, int]

    def is_recovered(self, committed_end: int, durable_end: int) -> bool: ...

    def advice(self) -> str: ...


class MetadataLog:
    """The log __cluster_metadata-0, with the operations of a leader. replicated_log.py adds those of a follower.

    Offsets below `high_watermark` are committed, and those below `durable_end` are synced to this node's disk. `epoch`
    is the last epoch that this node has led, or -1.
    """

    def __init__(self, log: UnifiedLog, clock: Clock) -> None:
        """Wraps an open log. See opening.open_metadata_log."""
        self.directory = log.directory
        self.files = log.files
        self.epoch = -1
        self.high_watermark = log.log_end_offset
        self.bytes_since_snapshot = 0
        self.durable_end = 0
        # Each change of the quorum with its offset, oldest first. The first one precedes the log.
        self._quorums = [(-1, control.Quorum())]
        self._has_snapshot_voters = False
        # The epoch and the value of the newest LeaderChange record that was read or appended.
        self.leader_change = (-1, b"")
        # Set while the log lacks records that this voter has acknowledged.
        self.lost_end: LostRecords | None = None
        self._log = log
        self._clock = clock
        self._last_timestamp = 0
        # The newest segment whose directory entry is known to be synced to disk.
        self._durable_segment = -1
        self._is_closed = False
        self._snapshots: list[SnapshotId] | None = None
        # The start has not checked the batches below this offset, because a snapshot has their records.
        self._checked_from = (self.latest_snapshot() or snapshot.BOOTSTRAP_ID).end_offset

    @property
    def stored(self) -> UnifiedLog:
        """The underlying log, for watching its files."""
        return self._log

    @property
    def start_offset(self) -> int:
        return self._log.log_start_offset

    @property
    def end_offset(self) -> int:
        """The offset that the next record gets."""
        return self._log.log_end_offset

    @property
    def is_durable(self) -> bool:
        return self.durable_end >= self.end_offset

    @property
    def last_epoch(self) -> int:
        """Returns the epoch of the last batch, else that of the newest snapshot, else 0."""
        latest = self._log.leader_epochs.latest_epoch()
        return (self.latest_snapshot() or snapshot.BOOTSTRAP_ID).epoch if latest is None else latest

    @property
    def last_timestamp(self) -> int:
        """Returns the timestamp of the last batch in ms, for use in a snapshot header."""
        return self._last_timestamp

    @property
    def acknowledged_end(self) -> tuple[int, int]:
        """The (epoch, end offset) that a candidate's log must reach to get this node's vote."""
        return max((self.last_epoch, self.end_offset), self.lost_end.position if self.lost_end else (0, 0))

    def note_leader_commit(self, offset: int) -> None:
        """Ends `lost_end` once the log has all that the leader has committed. Raises OSError."""
        if self.lost_end is not None and self.lost_end.is_recovered(offset, self.durable_end):
            self.lost_end = None

    # The quorum

    @property
    def quorum(self) -> control.Quorum:
        """The newest quorum in the log. It applies even if it is not committed (KIP-853)."""
        return self._quorums[-1][1]

    @quorum.setter
    def quorum(self, quorum: control.Quorum) -> None:
        """Sets the initial quorum of a log that records none."""
        self._quorums = [(-1, quorum)]

    def quorum_at(self, offset: int) -> control.Quorum:
        """Returns the quorum that applies after the record at `offset`."""
        return next(quorum for since, quorum in reversed(self._quorums) if since <= offset)

    @property
    def is_quorum_committed(self) -> bool:
        return self._quorums[-1][0] < self.high_watermark

    @property
    def previous_voters(self) -> VoterSet:
        """The voters before the newest change, while that change is not known to be committed."""
        return {} if self.is_quorum_committed else self._quorums[-2][1].voter_set

    @property
    def voters_are_in_log(self) -> bool:
        """False if the voters are recorded only in the bootstrap snapshot. Other nodes never fetch that snapshot."""
        return self._has_snapshot_voters or (len(self._quorums) > 1 and self.quorum.voters is not None)

    def _note_control_batch(self, data: Buffer, at: int) -> None:
        """Records the quorum changes of a control batch, unless they are known already."""
        for record in iterate_records(data, at):
            kind, value = control.control_type(record.key), record.value or b""
            if kind == control.LEADER_CHANGE:
                self.leader_change = max(self.leader_change, (parse_header(data, at).partition_leader_epoch, value))
            elif record.offset > self._quorums[-1][0]:
                quorum = control.quorum_after(self.quorum, kind, value)
                if quorum is not self.quorum:
                    self._quorums.append((record.offset, quorum))

    # Load

    def load(self) -> Iterator[LoadedBatch]:
        """Yields the newest snapshot, then the batches after it. Raises MalformedFrame, KafkaError, OSError."""
        snapshot.remove_leftovers(self.directory, self.files)
        position = self.start_offset
        newest = self.latest_snapshot()
        if newest == snapshot.BOOTSTRAP_ID:
            # Take only the voters from the bootstrap snapshot. Its records are appended to the log later.
            self._load_snapshot(newest)
            newest = None
        if newest is not None:
            position = newest.end_offset
            yield self._load_snapshot(newest)
            if newest.end_offset < self.start_offset:
                raise MalformedFrame(
                    f"{self.directory} starts at {self.start_offset}, after the end of {newest.file_name}"
                )
            if newest.end_offset > self.end_offset:
                # The log ends before the snapshot. Trust the snapshot, because it holds only committed records.
                self._log.truncate_fully_and_start_at(newest.end_offset)
                self.high_watermark = self.end_offset
        elif position > 0:
            raise MalformedFrame(f"{self.directory} starts at offset {position} but has no snapshot")
        yield from self._load_batches(position, self.end_offset)

    def _load_snapshot(self, newest: SnapshotId) -> LoadedBatch:
        loaded = snapshot.read(self.snapshot_path(newest))
        self._note_snapshot(newest, loaded.quorum)
        self._last_timestamp = loaded.timestamp
        records = [parse_record(value)[0] for value in loaded.values]
        return LoadedBatch(newest.end_offset - 1, newest.epoch, loaded.timestamp, records, True)

    def _note_snapshot(self, snapshot_id: SnapshotId, quorum: control.Quorum) -> None:
        self._quorums = [(-1, quorum), *(change for change in self._quorums if change[0] >= snapshot_id.end_offset)]
        self._has_snapshot_voters = snapshot_id != snapshot.BOOTSTRAP_ID and quorum.voters is not None

    def _load_batches(self, position: int, end: int) -> Iterator[LoadedBatch]:
        for header, data, at in self._batches(position, end):
            self.bytes_since_snapshot += header.size_in_bytes
            self._last_timestamp = header.max_timestamp
            records = [] if header.is_control else [parse_record(r.value or b"")[0] for r in iterate_records(data, at)]
            yield LoadedBatch(header.last_offset, header.partition_leader_epoch, header.max_timestamp, records)

    def _batches(self, position: int, end: int) -> Iterator[tuple[BatchHeader, bytes, int]]:
        """Yields each batch's header, buffer and position, after checking it and noting its quorum changes."""
        while position < end:
            data = self._bytes(position, READ_BYTES, end)
            if not data:
                return self._truncate_at_gap(position)
            for header, at in iterate_batches(data):
                if header.next_offset <= position:
                    continue  # skip the records before the wanted offset, because reads return whole batches
                if header.base_offset > position:
                    return self._truncate_at_gap(position)
                if not has_right_checksum(data, at, header):
                    raise MalformedFrame(f"{self.directory}: corrupt batch at offset {header.base_offset}", at)
                if header.is_control:
                    self._note_control_batch(data, at)
                yield header, data, at
                position = header.next_offset

    def _truncate_at_gap(self, position: int) -> None:
        """Truncates the log at a gap, which a power failure can leave at the end of a segment.

        Nothing after the gap was committed, because commits are synced in order.
        """
        logger.warning("%s has a gap at offset %d: truncating the log there", self.directory, position)
        self._log.truncate_to(position)
        self.high_watermark = min(self.high_watermark, self.end_offset)

    def _bytes(self, position: int, max_bytes: int, upper_bound: int) -> bytes:
        read = self._log.read(position, max_bytes, min_one_batch=True, upper_bound=upper_bound)
        return b"".join(
            system.read_at(region.file.fileno(), region.length, region.position) for region in read.segments
        )

    # Reads for other nodes

    def read_committed(self, position: int, max_bytes: int) -> bytes:
        """Returns whole batches below the high watermark, at least one, starting with the one that holds `position`."""
        return self._sound_bytes(position, max_bytes, self.high_watermark) if position < self.high_watermark else b""

    def read_uncommitted(self, position: int, max_bytes: int) -> bytes:
        """Like read_committed(), but reads up to the log end."""
        return self._sound_bytes(position, max_bytes, self.end_offset) if position < self.end_offset else b""

    def header_at(self, offset: int) -> BatchHeader | None:
        """Returns the header of the batch that holds `offset`, or None if the log has none."""
        data = self.read_uncommitted(offset, 1) if offset >= self.start_offset else b""
        return parse_header(data, 0) if data else None

    def _sound_bytes(self, position: int, max_bytes: int, upper_bound: int) -> bytes:
        """Checks the batches that the start has skipped. At damage, returns nothing and starts the log after them."""
        if not self.start_offset <= position < self._checked_from <= self.end_offset:
            return self._bytes(position, max_bytes, upper_bound)
        try:
            return _checked(self._bytes(position, max_bytes, upper_bound), position)
        except CorruptBatch as error:
            logger.warning(
                "%s is damaged at or after offset %d: %s. No metadata is lost, and other nodes get the snapshot "
                "instead. `pykbroker check-dir --repair` removes the damaged part",
                self.directory,
                position,
                error.message,
            )
        self._log.update_high_watermark(max(self._log.high_watermark, self._checked_from))
        self._log.increment_log_start_offset(self._checked_from)
        return b""

    def end_offset_for_epoch(self, epoch: int) -> tuple[int, int]:
        """Returns the largest epoch not above `epoch`, and its end offset.

        Falls back to the current epoch and the log end (KafkaRaftLog.endOffsetForEpoch).
        """
        found_epoch, end = self._log.end_offset_for_epoch(epoch)
        if found_epoch < 0:
            return self.epoch, self.end_offset
        oldest = next((each for each in self.snapshots() if each.end_offset >= self.start_offset), None)
        if oldest is not None and found_epoch == epoch and end == oldest.end_offset:
            return oldest.epoch, oldest.end_offset  # the records before this offset are only in the snapshot
        return found_epoch, end

    # Append

    def lead(self, epoch: int, leader_change: Message, voters: VotersRecord | None = None) -> None:
        """Starts `epoch` by appending its LeaderChange control batch, which includes `voters` if given."""
        self.epoch = epoch
        records: list[tuple[int, Message]] = [(control.LEADER_CHANGE, leader_change)]
        if voters is not None:
            records += control.voters_change(self.quorum.kraft_version, voters)
        self._append_control(records)

    def upgrade_quorum(self, kraft_version: int, voters: VotersRecord) -> None:
        """Appends a kraft.version upgrade, which sync() commits (LeaderState.maybeAppendUpgradedKRaftVersion)."""
        self._append_control(control.voters_change(kraft_version, voters))

    def append_voters(self, voters: VotersRecord) -> None:
        self._append_control([(control.KRAFT_VOTERS, voters)])

    def _append_control(self, records: Sequence[tuple[int, Message]]) -> None:
        now = self._clock.wall_ms()
        batch = control.control_batch(records, base_offset=self.end_offset, epoch=self.epoch, timestamp=now)
        self._append(batch)
        self._note_control_batch(batch, 0)

    def append(self, records: Sequence[Message], version_of: Callable[[Message], int]) -> int:
        """Appends one atomic batch and returns its last offset. It is committed by sync().

        Raises KafkaError: KAFKA_STORAGE_ERROR, UNKNOWN_SERVER_ERROR for more than MAX_BATCH_BYTES.
        """
        return self.append_batch(self.batch_of(records, version_of))

    def batch_of(self, records: Sequence[Message], version_of: Callable[[Message], int]) -> bytearray:
        """Builds the batch that append() would append now. Thread-safe. Raises KafkaError above MAX_BATCH_BYTES."""
        now = self._clock.wall_ms()
        entries = [SimpleRecord(None, frame_record(record, version_of(record)), (), now) for record in records]
        batch = build_batch(entries, base_offset=self.end_offset, leader_epoch=self.epoch)
        if len(batch) > MAX_BATCH_BYTES:
            raise KafkaError(
                ErrorCode.UNKNOWN_SERVER_ERROR,
                f"a batch of {len(batch)} bytes is too large for the metadata log, whose limit is {MAX_BATCH_BYTES}",
            )
        return batch

    def append_batch(self, batch: bytearray) -> int:
        """Appends a batch that batch_of() built after the previous append. Raises KafkaError(KAFKA_STORAGE_ERROR)."""
        self._append(batch)
        return self.end_offset - 1

    def _append(self, batch: bytearray) -> None:
        now = self._clock.wall_ms()
        self._log.append_own(batch, self.epoch, now)
        self._last_timestamp = now
        self.bytes_since_snapshot += len(batch)

    def sync(self) -> int:
        """Syncs and commits all appends, as the only voter may. Returns the new high watermark. Raises OSError."""
        end = self.sync_job()()
        self.synced(end)
        self.advance_high_watermark(end)
        return end

    def sync_job(self) -> Callable[[], int]:
        """Returns a function that syncs all appends so far, to run in a thread. Pass its result to synced().

        The active segment's indexes are not synced, because they are checked or rebuilt whenever this log is opened.
        """
        log, end = self._log, self.end_offset
        segments = log.segments_to_flush(end)
        open_files = [segment.file for segment in segments]
        sealed = [segment for segment in segments if segment is not log.active]
        has_new_segment = log.active.base_offset > self._durable_segment
        self._durable_segment = log.active.base_offset

        def job() -> int:
            for file in open_files:
                log.files.fsync(file.fileno())
            for segment in sealed:
                segment.flush_indexes()
            if has_new_segment:
                log.files.fsync_directory(log.directory)
            return end

        return job

    def synced(self, offset: int) -> None:
        """Marks everything below `offset` as durable."""
        self._log.flushed(offset)
        self.durable_end = max(self.durable_end, offset)

    def advance_high_watermark(self, offset: int) -> None:
        """Marks everything below `offset` as committed."""
        if offset > self.high_watermark:
            self.high_watermark = offset
            self._log.update_high_watermark(offset)

    # Snapshots

    def latest_snapshot(self) -> SnapshotId | None:
        """Returns the newest snapshot, which may be the bootstrap snapshot at offset 0."""
        snapshots = self.snapshots()
        return snapshots[-1] if snapshots else None

    def snapshots(self) -> list[SnapshotId]:
        """Returns all snapshots, oldest first."""
        if self._snapshots is None:
            self._snapshots = snapshot.find_snapshots(self.directory)
        return self._snapshots

    def snapshot_path(self, snapshot_id: SnapshotId) -> str:
        return os.path.join(self.directory, snapshot_id.file_name)

    def snapshot_written(self, snapshot_id: SnapshotId) -> None:
        """Records that a new snapshot is on disk, and resets the count of bytes appended since the last snapshot."""
        self.bytes_since_snapshot = 0
        self._snapshots = None

    def trim(self, *, max_bytes: int, max_ms: int, now_ms: int) -> int:
        """Deletes old snapshots and the segments below them, and returns the number of snapshots deleted.

        The limits are metadata.max.retention.bytes and .ms, with -1 for unlimited. The newest snapshot is kept.
        """
        self._log.active.write_indexes()  # after a kill, recovery resumes at the last entry before the new snapshot
        snapshots = snapshot.find_snapshots(self.directory)
        dropped = 0
        for old, following in pairwise(snapshots):
            if not self._is_surplus(old, max_bytes=max_bytes, max_ms=max_ms, now_ms=now_ms):
                break
            self._log.increment_log_start_offset(following.end_offset)
            self._log.delete_old_segments(now_ms)
            if not self.files.discard(self.snapshot_path(old)):
                break
            dropped += 1
        self._snapshots = None
        # This log has no concurrent readers, so there is no need to wait for file.delete.delay.ms.
        self._log.unlink_deleted()
        return dropped

    def _is_surplus(self, old: SnapshotId, *, max_bytes: int, max_ms: int, now_ms: int) -> bool:
        sizes = [
            real_os.stat(native(self.snapshot_path(each))).st_size for each in snapshot.find_snapshots(self.directory)
        ]
        if max_bytes >= 0 and self._log.size + sum(sizes) > max_bytes:
            return True
        if max_ms < 0:
            return False
        return now_ms - snapshot.read_timestamp(self.snapshot_path(old)) > max_ms

    def close_files(self) -> None:
        """Closes the file descriptors without writing anything, as a crash would."""
        self._log.close_files()

    def close(self) -> None:
        """Closes the log. Idempotent. Raises OSError."""
        if self._is_closed:
            return
        self._is_closed = True
        if not self.is_durable:
            self.sync_job()()  # the next start takes the producer snapshot of close() as proof of a sync
        self._log.close()
        if not self._log.is_placed:
            sync_path(self.files, f"{self.directory}/{PARTITION_METADATA}")


def _checked(data: bytes, offset: int) -> bytes:
    """Returns `data` if its whole batches are sound and continue without a gap from `offset`. Raises CorruptBatch."""
    end = None
    for header, at in iterate_batches(data):
        is_next = header.base_offset <= offset <= header.last_offset if end is None else header.base_offset == end
        if not is_next or not has_right_checksum(data, at, header):
            raise CorruptBatch(f"the batch with offset {header.base_offset} is corrupt or out of sequence")
        end = header.next_offset
    if end is None:
        raise CorruptBatch("no batch holds that offset")
    return data
