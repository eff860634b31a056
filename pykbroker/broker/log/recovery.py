"""Opens a log. After an unclean shutdown, scans from the recovery point and ends the log at the first loss. (LogLoader)

Synchronous and limited to one directory, so each log can be loaded in its own thread.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from pykbroker.broker.log.directory.checkpoints import CorruptCheckpoint
from pykbroker.broker.log.directory.leftovers import DIGITS, last_cleaned, tidy
from pykbroker.broker.log.directory.partition_metadata import FILE_NAME as PARTITION_METADATA
from pykbroker.broker.log.directory.partition_metadata import (
    CorruptPartitionMetadata,
    read_partition_metadata,
    write_partition_metadata,
)
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.index.sparse_index import CorruptIndex
from pykbroker.broker.log.leader_epochs import FILE_NAME as LEADER_EPOCHS
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.producer.earlier_batches import remember_batches
from pykbroker.broker.log.producer.rebuild import catch_up
from pykbroker.broker.log.producer.state import ProducerStateManager
from pykbroker.broker.log.records.batch_headers import BatchAt
from pykbroker.broker.log.segment import FIND_CHUNK, LogSegment, segment_path
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import Clock, clients_wall_ms
from pykbroker.errors import KafkaError
from pykbroker.ids import METADATA_TOPIC_ID, TopicPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.isolation.unpatched import real_os
from pykbroker.system import shared_drive_flush
from pykbroker.system.paths import native

if TYPE_CHECKING:
    from pykbroker.broker.log.resume_point import ResumePoint

logger = get_logger(__name__)
ALL_OFFSETS = 2**63  # above every offset


def load_log(
    *,
    directory: str,
    topic_partition: TopicPartition,
    config: LogConfig,
    files: Files,
    clock: Clock,
    was_clean: bool,
    recovery_point: int,
    log_start_offset: int,
    producer_id_expiration_ms: int,
    compacted_to: int = 0,
) -> UnifiedLog:
    """Opens or creates the log in `directory`, which exists.

    Gaps below the offset `compacted_to` are no loss. Raises OSError, CorruptCheckpoint, CorruptPartitionMetadata.
    """
    now_ms = clock.wall_ms()
    flushed_to = recovery_point
    topic_id = _topic_id(files, directory, was_clean=was_clean)
    try:
        leader_epochs = LeaderEpochFileCache(files, directory)
    except CorruptCheckpoint as error:
        if was_clean:
            raise
        # A power failure can corrupt the leader epoch file, because it is synced only when the log is flushed. Rebuild
        # it from the batches.
        logger.warning("%s; taking the epochs from the batches of %s", error, directory)
        unlink_durably(files, f"{directory}/{LEADER_EPOCHS}")
        leader_epochs = LeaderEpochFileCache(files, directory)
        recovery_point = 0
    if not was_clean and leader_epochs.latest_epoch() is None:
        recovery_point = 0  # Recover the whole log, because a power failure can also leave the leader epoch file empty.
    if not was_clean and leader_epochs.latest_epoch() is not None:
        leader_epochs.version += 1  # Mark the file as unsynced, because the killed broker may not have synced it.
    producers = ProducerStateManager(files, directory, topic_partition, producer_id_expiration_ms)
    # Kafka and release 0.5.0 checkpoint nothing until a cleaning has ended.
    cleaned = -1 if was_clean else max(last_cleaned(directory), compacted_to - 1)
    names = tidy(files, directory, config)
    segments = [open_segment(files, directory, base, config, now_ms) for base in segment_offsets(names)]
    recovery = Recovery(files, leader_epochs, producers, log_start_offset, clients_wall_ms(clock))
    if cleaned >= 0:  # a cleaning that ends inside a segment still removes aborted batches from the rest of it
        compacted_to = next((each.base_offset for each in segments if each.base_offset > cleaned), compacted_to)
    recovery.flushed_to = flushed_to
    recovery.gaps_below = ALL_OFFSETS if was_clean else max(flushed_to, compacted_to)
    # A snapshot replaces the flushed part of the metadata log, so a hole there is no reason to end that log.
    recovery.trusts_indexes = topic_id != METADATA_TOPIC_ID
    recovery.has_producers = topic_id != METADATA_TOPIC_ID
    is_placed = was_clean and bool(segments)
    if segments:
        segments = recovery.repair(segments, was_clean, recovery_point)
    else:
        # Skip recovery for a new log. It has nothing to read.
        segments = [new_segment(files, directory, log_start_offset, config, now_ms)]
        was_clean = True
    start = max(log_start_offset, segments[0].base_offset)
    end, is_whole = end_of(segments[-1])
    if not is_whole:
        # The end of the log is damaged although the shutdown was clean. Recover the last segment, so that nothing is
        # appended after a partial batch. Kafka either appends anyway, or crashes and recovers on the next start.
        recovery_point = segments[-1].base_offset
        segments = recovery.repair(segments, False, recovery_point)
        end, _ = end_of(segments[-1])
    elif is_placed and end < flushed_to and not recovery.has_set_aside:
        # Whole batches are missing at the end, and the last segment's indexes may still list them.
        segments = recovery.repair(segments, False, segments[-1].base_offset)
        segments[-1].flush()
        end, _ = end_of(segments[-1])
    if is_placed:
        # A backup may have been unpacked over a later run's files, whose aborted transactions would hide new records.
        segments[-1].transaction_index.truncate_to(end)
    if end < start and was_clean and 0 < recovery_point == end:
        # The log is intact, so the checkpointed start offset must be wrong. Kafka would delete the log here.
        logger.warning("%s is intact and ends at %d: ignoring its invalid log start offset %d", directory, end, start)
        log_start_offset = start = segments[0].base_offset
    if end < start:
        # The data up to the checkpointed log start offset was lost. Restart the log, empty, at that offset.
        logger.warning(
            "%s ends at %d, before its log start offset %d: restarting it as an empty log at that offset",
            directory,
            end,
            start,
        )
        for segment in segments:
            for path in segment.mark_deleted():
                files.unlink(path)
        segments = [new_segment(files, directory, start, config, now_ms)]
        leader_epochs.clear()
        end = start
    leader_epochs.forget_unused(end)
    leader_epochs.truncate_from_end(end)
    leader_epochs.truncate_from_start(start)
    if not was_clean and topic_id != METADATA_TOPIC_ID:
        _restore_first_epochs(leader_epochs, segments, start)
    producers.remove_stray_snapshots({segment.base_offset for segment in segments}, recovery_point)
    log = UnifiedLog(
        directory=directory,
        topic_partition=topic_partition,
        topic_id=topic_id,
        config=config,
        files=files,
        clock=clock,
        segments=segments,
        log_start_offset=start,
        log_end_offset=end,
        recovery_point=end if was_clean and is_whole else min(recovery_point, end),
        leader_epochs=leader_epochs,
        producer_state=producers,
    )
    log.is_placed = is_placed and not recovery.has_scanned  # a scan may have deleted producer snapshots
    log.has_set_aside = recovery.has_set_aside
    log.has_lost_records = recovery.has_set_aside or end < flushed_to
    log.rebuild_producer_state(end)
    if not was_clean:
        # Skip the segments before the log start offset, because they may be corrupt.
        first = sum(segment.base_offset <= start for segment in segments) - 1
        remember_batches(producers, segments[max(first, 0) :])
    log.update_high_watermark(start)
    if end - log.recovery_point >= config.flush_messages:
        log.flush()  # a killed broker may have left records that consumers must not see before they are flushed
    for segment in segments:
        # Close the files, so that idle partitions use no descriptors. They are reopened on demand.
        segment.release()
    return log


def create_log(
    *,
    directory: str,
    topic_partition: TopicPartition,
    topic_id: Uuid,
    config: LogConfig,
    files: Files,
    clock: Clock,
    producer_id_expiration_ms: int,
) -> UnifiedLog:
    """Creates a log in a new, empty directory. Faster than load_log(), since it reads nothing. Raises OSError."""
    write_partition_metadata(files, directory, topic_id)
    segment = LogSegment(files, directory, 0, config, clock.wall_ms(), 0)
    segment.create(defers_indexes=True)
    log = UnifiedLog(
        directory=directory,
        topic_partition=topic_partition,
        topic_id=topic_id,
        config=config,
        files=files,
        clock=clock,
        segments=[segment],
        log_start_offset=0,
        log_end_offset=0,
        recovery_point=0,
        leader_epochs=LeaderEpochFileCache(files, directory, ()),
        producer_state=ProducerStateManager(files, directory, topic_partition, producer_id_expiration_ms, snapshots=[]),
    )
    log.producer_state.begin_at(0)
    log.leader_epochs.is_new = True
    return log


def _restore_first_epochs(leader_epochs: LeaderEpochFileCache, segments: Sequence[LogSegment], start: int) -> None:
    """Adds the epochs of deleted records that are back, because the crash came before the start offset was stored."""
    if not (entries := leader_epochs.entries) or (first := entries[0][1]) <= start:
        return
    batches = (batch for segment in segments if segment.base_offset < first for batch in segment.valid_batches())
    leader_epochs.prepend(
        (batch.header.partition_leader_epoch, max(batch.base_offset, start))
        for batch in batches
        if batch.header is not None and start <= batch.last_offset and batch.base_offset < first
    )


def _topic_id(files: Files, directory: str, *, was_clean: bool) -> Uuid | None:
    """Returns the topic id or None. Raises OSError, and CorruptPartitionMetadata only after a clean shutdown."""
    try:
        return read_partition_metadata(files, directory)
    except CorruptPartitionMetadata as error:
        if was_clean:
            raise
        # partition.metadata is synced with the log's first flush. If a power failure corrupted the file, the log had no
        # flushed data yet.
        logger.warning("%s; taking the topic id from the metadata log", error)
        unlink_durably(files, f"{directory}/{PARTITION_METADATA}")
        return None


def unlink_durably(files: Files, path: str) -> None:
    """Deletes a corrupt file and syncs the deletion.

    Without the sync, a power failure could restore the file after a clean shutdown, and the log would fail to load.
    """
    files.unlink(path)
    files.fsync_directory(path.rpartition("/")[0])


def segment_offsets(names: Iterable[str]) -> list[int]:
    return sorted(int(name[:DIGITS]) for name in names if is_segment(name))


def is_segment(name: str) -> bool:
    return len(name) == DIGITS + 4 and name.endswith(".log") and name[:DIGITS].isdigit()


def open_segment(files: Files, directory: str, base_offset: int, config: LogConfig, now_ms: int) -> LogSegment:
    size = files.size_of(segment_path(directory, base_offset, ".log"))
    return LogSegment(files, directory, base_offset, config, now_ms, size)


def new_segment(files: Files, directory: str, base_offset: int, config: LogConfig, now_ms: int) -> LogSegment:
    segment = LogSegment(files, directory, base_offset, config, now_ms, 0)
    segment.create()
    return segment


class Recovery:
    """Recovers segments in order, and rebuilds their indexes, the leader epochs and the producer state."""

    def __init__(
        self,
        files: Files,
        leader_epochs: LeaderEpochFileCache,
        producers: ProducerStateManager,
        log_start_offset: int,
        now_ms: int,
    ) -> None:
        self._files = files
        self._leader_epochs = leader_epochs
        self._producers = producers
        self._log_start_offset = log_start_offset
        self._now_ms = now_ms
        self.flushed_to = 0  # the checkpointed recovery point
        self.gaps_below = 0  # a gap that ends at or below this offset is not the result of a power failure
        self.trusts_indexes = True  # whether the indexes of a flushed segment can prove a hole
        self.has_producers = True  # if not, recovery can resume without a producer snapshot
        self.has_scanned = False
        self.has_set_aside = False

    def repair(self, segments: list[LogSegment], was_clean: bool, recovery_point: int) -> list[LogSegment]:
        """Recovers unflushed or invalid segments, and returns those that remain.

        The log ends at the first invalid batch or hole, so that it has no gap.
        """
        for index, segment in enumerate(segments):
            next_base = segments[index + 1].base_offset if index + 1 < len(segments) else None
            unflushed = not was_clean and (next_base is None or next_base > recovery_point)
            if not unflushed and is_sane(segment):
                if next_base is not None:
                    _trim_preallocated(self._files, segment, next_base)
                continue
            self.has_scanned = True
            before, rest = segments[:index], segments[index:]
            if unflushed and (next_base is None or next_base > self.flushed_to):
                is_last = self._recover_unflushed(before, rest, recovery_point)
            else:
                self._producers_up_to(segment, before)
                # The next start scans this segment only if an index is invalid. So cut the log first, and seal the
                # indexes only when the aborted transactions are on disk.
                is_last = self._cut(rest, *valid_part(segment, segment.valid_batches()), is_indexed=True)
                segment.forget_indexes(sync=True)
                self._replay(segment, 0, segment.base_offset)
                segment.transaction_index.flush()
                self._files.fsync_directory(segment.directory)
                segment.seal_indexes(sync=True)
            self._producers.take_snapshot()
            if is_last:
                return segments[: index + 1]
        return segments

    def _recover_unflushed(self, before: list[LogSegment], segments: list[LogSegment], recovery_point: int) -> bool:
        """Recovers the first of `segments`, and returns whether the log ends in it because of a loss."""
        segment = segments[0]
        if (point := self._resume(segment, recovery_point)) is not None:
            position, start = point.position, point.offset
        else:
            position, start = 0, segment.base_offset
            self._producers_up_to(segment, before)
            segment.forget_indexes()
        size, end = self._replay(segment, position, start)
        is_last = self._cut(segments, size, end)
        segment.seal_indexes()
        if end <= self.flushed_to:
            # No later flush may cover this segment, and the snapshot at `end` is a resume point even without one.
            with shared_drive_flush():
                segment.flush_indexes(only_if_needed=True)
                if end > start:
                    segment.transaction_index.flush()
        if point is not None:
            # The killed broker may have sealed the indexes without syncing them. A roll or a shutdown must do that.
            segment.time_index.mark_unsynced()
            segment.offset_index.mark_unsynced()
        return is_last

    def _resume(self, segment: LogSegment, recovery_point: int) -> ResumePoint | None:
        """Restores the indexes and the producer state of the segment's last resume point, if it has one."""
        producers, offset = self._producers, recovery_point
        if self.has_producers:
            offset = max((each for each in producers.snapshots if each <= recovery_point), default=0)
        if offset <= max(segment.base_offset, self._log_start_offset):
            return None
        from pykbroker.broker.log import resume_point

        if (point := resume_point.find(segment, offset, self._leader_epochs)) is None:
            return None
        producers.load(self._log_start_offset, offset, self._now_ms)
        if self.has_producers and producers.map_end_offset != offset:
            producers.clear()  # the snapshot is corrupt
            return None
        resume_point.rewind_indexes(segment, point)
        return point

    def _producers_up_to(self, segment: LogSegment, before: list[LogSegment]) -> None:
        """Rebuilds the producer state up to `segment`, since its transaction index depends on open transactions."""
        if self._producers.map_end_offset == segment.base_offset and self._producers.producers:
            return
        self._producers.load(self._log_start_offset, segment.base_offset, self._now_ms)
        catch_up(self._producers, before if self.has_producers else (), segment.base_offset)

    def _replay(self, segment: LogSegment, position: int, offset: int) -> tuple[int, int]:
        """Replays the valid batches from `position`, where `offset` is. Returns where they end, in the same form."""
        from pykbroker.broker.log.replay import Replay

        replay = Replay(segment, self._leader_epochs, self._producers, position, offset)
        replay.run()
        self._producers.map_end_offset = replay.end
        return replay.position, replay.end

    def _cut(self, segments: Sequence[LogSegment], size: int, end: int, *, is_indexed: bool = False) -> bool:
        """Truncates the first segment to its valid `size` bytes, which end at offset `end`.

        If records are lost there, sets the rest of the log aside and returns True. The copy comes first and the
        truncation last, so that the next start finds the loss again if this recovery is interrupted. `is_indexed`
        means that the segment still has the indexes with which it was flushed.
        """
        segment, *later = segments
        next_base = later[0].base_offset if later else end
        is_damaged = size < segment.size
        if not is_damaged and next_base <= max(end, self._log_start_offset):
            return False
        from pykbroker.broker.log import lost_records

        if not is_damaged:
            is_proven = is_indexed and self.trusts_indexes and lost_records.had_more(segment, end, next_base)
            is_loss = is_proven or (next_base > self.gaps_below and lost_records.is_hole(segments))
        elif later:
            # A segment below the log start offset is never read and may not have been synced.
            is_loss = next_base != end and next_base > self._log_start_offset
        else:
            is_loss = end < self.flushed_to or not lost_records.is_torn_tail(segment, size)
        if is_loss:
            lost_records.set_aside(self._files, segments, size, end)
            self.has_set_aside = True
            drop(self._files, later)
        if is_damaged:
            cut = segment.size - size
            logger.warning("Truncating %d invalid bytes at position %d of %s", cut, size, segment.path(".log"))
            segment.truncate_bytes(size)
        return is_loss


def is_sane(segment: LogSegment) -> bool:
    try:
        segment.sanity_check()
    except CorruptIndex as error:
        logger.warning("Rebuilding the indexes of %s: %s", segment.path(".log"), error)
        return False
    return True


def _trim_preallocated(files: Files, segment: LogSegment, next_base: int) -> None:
    """Removes the zeros after a sealed segment's last batch, unless they may be in the place of records.

    Releases up to 0.9.2 left them if preallocate was turned off before the roll. Readers would take them for damage.
    """
    last = segment.offset_index.last()
    size = indexed = last[1] if last else 0
    with suppress(KafkaError):  # zeros are no valid header
        for batch in segment.batches(indexed, chunk_size=FIND_CHUNK):
            size = batch.position + batch.size
    if size < segment.size:
        from pykbroker.broker.log import lost_records

        size, end = valid_part(segment, segment.valid_batches(indexed))
        if lost_records.is_preallocated(segment, size, end, next_base):
            path = segment.path(".log")
            logger.warning("Removing %d preallocated bytes at the end of %s", segment.size - size, path)
            modified = real_os.stat(native(path)).st_mtime_ns
            segment.truncate_bytes(size)
            files.set_modified(path, modified)  # retention and compaction depend on it
    segment.close_file()


def drop(files: Files, segments: Sequence[LogSegment]) -> None:
    """Deletes segments durably, newest first, so that a crash leaves no gap in the log."""
    for segment in reversed(segments):
        logger.warning("Dropping %s: the log ends in an earlier segment", segment.path(".log"))
        for path in segment.mark_deleted():
            files.unlink(path)
    if segments:
        files.fsync_directory(segments[0].directory)


def valid_part(segment: LogSegment, batches: Iterable[BatchAt]) -> tuple[int, int]:
    """Returns the position and the offset at which `batches`, the segment's valid batches, end."""
    size, end = 0, segment.base_offset
    for batch in batches:
        size, end = batch.position + batch.size, batch.last_offset + 1
    return size, end


def end_of(segment: LogSegment) -> tuple[int, bool]:
    """Returns (offset after the last complete batch, whether the file ends there). Scans from the last index entry."""
    last = segment.offset_index.last()
    end, position = segment.base_offset, last[1] if last else 0
    try:
        for batch in segment.batches(position, chunk_size=FIND_CHUNK):
            end, position = batch.last_offset + 1, batch.position + batch.size
    except KafkaError as error:
        logger.warning("%s does not end with a valid batch: %s", segment.path(".log"), error)
        return end, False
    is_index_wrong = last is not None and end <= segment.base_offset + last[0]
    return end, position >= segment.size and not is_index_wrong
