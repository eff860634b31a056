"""The metadata log with the operations of a follower: it appends fetched batches, truncates, and installs snapshots.

A broker's appends are not synced, because no commit depends on an observer. Kafka: ReplicatedLog, KafkaMetadataLog.
"""

import os
from collections.abc import Iterator
from typing import TYPE_CHECKING

from pykbroker import system
from pykbroker.broker.log.files import write_all
from pykbroker.broker.log.held_files import waiting_for_held_files
from pykbroker.broker.raft.metadata_log import LoadedBatch, MetadataLog
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.metadata_records import FRAME_VERSION, parse_record
from pykbroker.record.batch import iterate_batches
from pykbroker.record.reader import iterate_records

if TYPE_CHECKING:
    from collections.abc import Callable

    from pykbroker.broker.log.unified_log import UnifiedLog
    from pykbroker.clock import Clock
    from pykbroker.protocol.message import Message
    from pykbroker.record.batch import WritableBuffer


# Stands for the leader's high watermark until one is reported, so that the observer does not count as caught up.
UNKNOWN_END = 2**63 - 1


class MetadataLost(Exception):
    """Metadata that was committed earlier is missing. The message is meant for the user."""


class ReplicatedLog(MetadataLog):
    """The log of a node that may follow. Call start_following() first, or else load() to lead alone.

    `committed_end` is the leader's last reported high watermark, and `high_watermark` is that offset capped at the log
    end. `applied` is the offset after the last record that committed() has yielded.
    """

    def __init__(self, log: UnifiedLog, clock: Clock) -> None:
        super().__init__(log, clock)
        self.applied = 0
        self.committed_end = UNKNOWN_END

    def start_following(self) -> None:
        """Treats only the newest snapshot as committed, and reads the quorum changes after it.

        Raises MalformedFrame, MetadataLost, OSError.
        """
        snapshot.remove_leftovers(self.directory, self.files)
        newest = self.latest_snapshot()
        # A crash can interrupt install() before it has emptied the log.
        if newest is not None and not self._agrees_with(newest):
            self._log.truncate_fully_and_start_at(newest.end_offset)
        self.high_watermark = newest.end_offset if newest is not None else 0
        if self.start_offset > self.high_watermark:
            raise MetadataLost(
                f"{self.directory} starts at offset {self.start_offset}, but no snapshot in it covers the "
                "earlier offsets. If a controller has the whole log, move this directory away, and the node copies it."
            )
        if newest is not None:
            self._note_snapshot(newest, snapshot.read_quorum(self.snapshot_path(newest)))
        for _ in self._batches(self.high_watermark, self.end_offset):
            pass

    def _agrees_with(self, newest: SnapshotId) -> bool:
        epoch = self._log.leader_epochs.epoch_for_offset(newest.end_offset - 1)
        return newest.end_offset <= self.end_offset and epoch in (None, newest.epoch)

    # Data from the leader

    def append_as_follower(self, records: WritableBuffer, epoch: int) -> None:
        """Appends whole batches whose epoch is at most `epoch`. Raises CorruptBatch, KafkaError."""
        from pykbroker.broker.log.follower_append import append_as_follower

        append_as_follower(self._log, records, self._clock.wall_ms(), epoch)
        for header, at in iterate_batches(records):
            if header.is_control and header.base_offset < self.end_offset:
                self._note_control_batch(records, at)

    def commit(self, offset: int) -> None:
        """Applies the leader's high watermark. A newly elected leader may send a negative one, which is ignored."""
        if offset >= 0:
            self.committed_end = offset
            self.note_leader_commit(offset)
            self._raise_high_watermark(offset)

    def _raise_high_watermark(self, offset: int) -> None:
        self.high_watermark = max(self.high_watermark, min(offset, self.end_offset))
        self._log.update_high_watermark(self.high_watermark)

    def divergence(self, epoch: int, end_offset: int) -> int:
        """Returns the offset that truncate() would cut the log at."""
        own_epoch, own_end = self._log.end_offset_for_epoch(epoch)
        if own_epoch < 0:
            own_epoch, own_end = self.last_epoch, self.end_offset
        offset = min(own_end, end_offset) if own_epoch == epoch else own_end
        if epoch == 0:
            offset = min(end_offset, self.end_offset)
        return offset

    def records_from(self, offset: int, record_type: int) -> Iterator[Message]:
        """Yields the records of one type, committed or not, and decodes no others. Raises MalformedFrame, OSError."""
        prefix = bytes((FRAME_VERSION, record_type))
        for header, data, at in self._batches(offset, self.end_offset):
            if not header.is_control:
                values = (record.value or b"" for record in iterate_records(data, at))
                yield from (parse_record(value)[0] for value in values if value[: len(prefix)] == prefix)

    def truncate(self, epoch: int, end_offset: int) -> int:
        """Truncates to where the log diverges from the leader's, whose `epoch` ends at `end_offset`.

        Returns that offset. Raises MetadataLost if committed records would be lost, and OSError
        (ReplicatedLog.truncateToEndOffset).
        """
        offset = self.divergence(epoch, end_offset)
        if offset < max(self.high_watermark, self.applied):
            raise MetadataLost(
                f"The controller's metadata ends at offset {offset}, this node has committed metadata up to "
                f"{self.high_watermark}: the log in {self.directory} is newer, so the controllers have lost metadata"
            )
        self._log.truncate_to(offset)
        self._forget_from(self.end_offset)
        return offset

    def _forget_from(self, offset: int) -> None:
        self._quorums = [change for change in self._quorums if change[0] < offset]
        self.durable_end = min(self.durable_end, offset)
        self._durable_segment = -1

    def start_download(self, snapshot_id: SnapshotId) -> SnapshotDownload:
        """Starts a snapshot download.

        Raises MalformedFrame for an invalid id, MetadataLost if the snapshot ends below this log's committed offset,
        and OSError.
        """
        if min(snapshot_id) < 0:
            raise MalformedFrame(f"the leader sent the invalid snapshot id {tuple(snapshot_id)}")
        committed = max(self.high_watermark, self.applied)
        if snapshot_id.end_offset < committed:
            raise MetadataLost(
                f"The controller's snapshot ends at offset {snapshot_id.end_offset}, this node has committed metadata "
                f"up to {committed}: the log in {self.directory} is newer, so the controllers have lost metadata"
            )
        return SnapshotDownload(self, snapshot_id)

    def install(self, snapshot_id: SnapshotId) -> None:
        """Empties the log and restarts it at the end offset of a downloaded snapshot. Raises OSError."""
        self.snapshot_written(snapshot_id)
        self._log.truncate_fully_and_start_at(snapshot_id.end_offset)
        self._forget_from(0)
        self.applied = 0  # the applied records may be another log's, even if they end where the snapshot does
        self._note_snapshot(snapshot_id, snapshot.read_quorum(self.snapshot_path(snapshot_id)))
        self._raise_high_watermark(snapshot_id.end_offset)

    # Committed records

    def known_commit(self) -> tuple[int, int]:
        """Returns the end offset and the last epoch of the records that are surely committed, even after a restart.

        The high watermark is not stored. But a leader appends a second batch only when its first one is committed.
        """
        end, epochs = self.high_watermark, self._log.leader_epochs
        last = self.header_at(end - 1)
        committed_epoch = (
            last.partition_leader_epoch if last else (self.latest_snapshot() or snapshot.BOOTSTRAP_ID).epoch
        )
        epoch_end = self.end_offset
        for epoch, start in reversed(epochs.entries):
            if epoch <= committed_epoch:
                break
            if (first := self.header_at(start)) is not None and first.next_offset < epoch_end:
                return first.next_offset, epoch
            epoch_end = start
        return end, committed_epoch

    def committed(self) -> Iterator[LoadedBatch]:
        """Yields the batches committed since the last call. If some were deleted from the log, yields a snapshot first.

        Raises MalformedFrame, KafkaError, OSError.
        """
        newest = self.latest_snapshot() if self.applied < self.start_offset or not self.applied else None
        if newest is not None and newest.end_offset > self.applied:
            loaded = self._load_snapshot(newest)
            self.applied = newest.end_offset
            yield loaded
        for batch in self._load_batches(self.applied, self.high_watermark):
            self.applied = batch.last_offset + 1
            yield batch

    def durable_snapshot_job(self, write: Callable[[], SnapshotId]) -> Callable[[], SnapshotId]:
        """Returns a job that syncs the log and then calls `write` to write a snapshot.

        The sync comes first, because recovery assumes that the log before a snapshot is on disk.
        """
        sync = self.sync_job()

        def job() -> SnapshotId:
            sync()
            return write()

        return job


class SnapshotDownload:
    """A snapshot being downloaded from the leader. Chunks need not end at batch boundaries."""

    def __init__(self, log: ReplicatedLog, snapshot_id: SnapshotId) -> None:
        self.snapshot_id = snapshot_id
        self.position = 0
        self._log = log
        self._path = log.snapshot_path(snapshot_id)
        # This node may write its own snapshot with the same id meanwhile, so the two need different temporary files.
        self._partial = f"{self._path.removesuffix(snapshot.SUFFIX)}-download{snapshot.PARTIAL_SUFFIX}"
        self._fd = log.files.open(self._partial, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)

    def add(self, data: bytes | bytearray | memoryview) -> None:
        """Raises OSError."""
        write_all(self._log.files, self._fd, data, self.position)
        self.position += len(data)

    def finish(self) -> None:
        """Validates the downloaded snapshot and installs it. Raises MalformedFrame, KafkaError, OSError."""
        files = self._log.files
        try:
            snapshot.read(self._partial)
        except MalformedFrame, KafkaError:
            self.drop()
            raise
        system.make_read_only(self._fd)
        files.fsync(self._fd)
        files.close(self._fd)
        with waiting_for_held_files():
            files.rename(self._partial, self._path)
        files.fsync_directory(self._log.directory)
        self._log.install(self.snapshot_id)

    def drop(self) -> None:
        """Raises OSError."""
        self._log.files.close(self._fd)
        self._log.files.discard(self._partial)
