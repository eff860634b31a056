"""One partition's log: its segments, appends, reads, offsets and truncation. (UnifiedLog, LocalLog, LogSegments)

Offsets: log start ≤ last stable ≤ high watermark ≤ log end. Everything here runs on the event loop, and reads and
writes through the page cache. Slow work (fsync, unlink) is returned as jobs to run in a thread.

Kafka's UnifiedLog wraps a LocalLog. Here they are one class, which saves a function call on every append and read.
"""

import math
import os
from bisect import bisect_right
from collections.abc import Callable, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.log import time_search
from pykbroker.broker.log.append_info import LogAppendInfo
from pykbroker.broker.log.cleaner.state import CleaningState
from pykbroker.broker.log.files import Files, HeldOnOpen, OutOfDescriptors
from pykbroker.broker.log.flushing import FlushJob, RunningFlush, sync_directory
from pykbroker.broker.log.held_files import HeldForNow, waiting_for_held_files
from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.producer.rebuild import catch_up
from pykbroker.broker.log.producer.state import ProducerStateManager, SequenceCheck
from pykbroker.broker.log.records.plain_batch import stamp_own, stamp_plain
from pykbroker.broker.log.retention import Removed, arrived_expired, deletable_segments, removed_range
from pykbroker.broker.log.segment import LogRead, LogSegment, Region
from pykbroker.broker.log.slow_disk import LARGE, SlowDiskDetector, WriteAhead
from pykbroker.broker.log.time_search import TimestampOffset
from pykbroker.broker.log.validator import AT_ONCE_RECORDS, Checked, Decompressed, NeedsThread, check, stamp_checked
from pykbroker.clock import Clock, clients_wall_ms
from pykbroker.errors import KafkaError
from pykbroker.events.journal import note
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.protocol.sentinels import NO_TIMESTAMP
from pykbroker.record.batch import (
    HEADER_SIZE,
    LAST_ATTRIBUTES_BYTE,
    LOG_OVERHEAD,
    PRODUCER_ID_OFFSET,
    BatchHeader,
    Buffer,
    WritableBuffer,
    parse_header,
    stamp,
    unpack_header,
    unpack_producer_fields,
)
from pykbroker.record.control import end_transaction_coordinator_epoch
from pykbroker.record.reader import iterate_records
from pykbroker.system import shared_drive_flush

if TYPE_CHECKING:
    import trio

CLIENT: Final = "client"
COORDINATOR: Final = "coordinator"


class UnifiedLog:
    def __init__(
        self,
        *,
        directory: str,
        topic_partition: TopicPartition,
        topic_id: Uuid | None,
        config: LogConfig,
        files: Files,
        clock: Clock,
        segments: list[LogSegment],
        log_start_offset: int,
        log_end_offset: int,
        recovery_point: int,
        leader_epochs: LeaderEpochFileCache,
        producer_state: ProducerStateManager,
    ) -> None:
        """Called by recovery.py and closed_logs.py. `segments` must be non-empty and in offset order."""
        self.directory = directory
        self.topic_partition = topic_partition
        self.topic_id = topic_id
        self.config = config
        self.files = files
        self.clock = clock
        self.segments = segments
        self.active = segments[-1]
        self.log_end_offset = log_end_offset
        self.log_start_offset = log_start_offset
        # The offsets last deleted by retention, to distinguish them from those deleted by DeleteRecords.
        self.removed_by_retention: Removed | None = None
        self.high_watermark = log_start_offset
        self.last_stable_offset = log_start_offset
        self.leader_epochs = leader_epochs
        self.producer_state = producer_state
        self.cleaning = CleaningState()
        # The records below this offset may have been written under another retention.ms.
        self.same_retention_from = log_end_offset
        # All offsets below the recovery point are synced to disk.
        self.recovery_point = recovery_point
        # The end of the last flush. It is below the recovery point if deleted records were never synced.
        self.flushed_to = recovery_point
        self.last_flushed = clock.monotonic()
        # Whether this start found that records were lost which the log had before.
        self.has_lost_records = False
        self.has_set_aside = False  # whether this start has saved a part of the log in a copy
        # The lowest offset that a read has found in a gap between two segments.
        self._gap_seen_at = 2**63 - 1
        # Whether the log's directory, with its entries and its partition.metadata, is known to be synced.
        self.is_placed = False
        # The active segment at startup, if the log was opened from closed-logs-checkpoint (see closed_logs).
        self.closed_segment: LogSegment | None = None
        # Counts truncations. A flush that started before a truncation must not advance the recovery point.
        self.truncations = 0
        # Counts the times that compaction has replaced segments.
        self.compactions = 0
        # Each offset from here on holds a record and no marker, so those records can be counted without reading them.
        self.gapless_from = log_end_offset
        # The flush that is running in a thread, if any (see flush_loop).
        self.running_flush: RunningFlush | None = None
        # `disk` tracks whether the log directory's disk is slow. `writing` queues the appends that wait for a slow
        # disk.
        self.disk = SlowDiskDetector()
        self.writing: trio.StrictFIFOLock | None = None
        # The .deleted files of removed segments, as (removal time in monotonic seconds, path).
        self.doomed: list[tuple[float, str]] = []
        # Called when a file operation fails. LogManager sets it to take the directory offline.
        self.on_io_error: Callable[[OSError], None] = _ignore
        # Called after a roll, so that the sealed segment is flushed (see flush_loop).
        self.on_roll: Callable[[TopicPartition], None] = _ignore
        # The idle readers that have cached the log's offsets, each with a function that removes it from here.
        self.idle_readers: dict[Any, Callable[[Any], None]] = {}
        self._bases = [segment.base_offset for segment in segments]
        self._sealed_open: LogSegment | None = None

    def storage_error(self, error: OSError) -> KafkaError:
        """Returns a retriable KAFKA_STORAGE_ERROR for `error`, and takes the log directory offline.

        The directory stays online if a file could not be opened only because descriptors ran out or another program
        locks it.
        """
        if not isinstance(error, OutOfDescriptors | HeldOnOpen):
            self.on_io_error(error)
        return KafkaError(
            ErrorCode.KAFKA_STORAGE_ERROR,
            f"Error while accessing {self.topic_partition} in {os.path.dirname(self.directory)}: {error}",
        )

    # Appending

    def append_plain(self, records: WritableBuffer, leader_epoch: int, now_ms: int, commits: bool) -> int:
        """Appends a client's usual batch as append_as_leader() would, in fewer steps. Returns its number of records.

        Returns 0 without any effect unless the batch is small, uncompressed, valid and next in its producer's sequence,
        and is far from a flush. With `commits`, the high watermark follows. Raises KafkaError, as write() does.
        """
        segment, first, state = self.active, self.log_end_offset, self.producer_state
        if (
            not HEADER_SIZE <= len(records) < LARGE
            or records[LAST_ATTRIBUTES_BYTE]
            or segment.ahead is not None
            or first - self.recovery_point + AT_ONCE_RECORDS >= self.config.flush_messages
        ):
            return 0
        entry = None
        if records[PRODUCER_ID_OFFSET] < 128:  # the id is not negative
            delta, producer_id, epoch, sequence = unpack_producer_fields(records)
            entry = state.producers.get(producer_id)
            if entry is None or not entry.expects(epoch, sequence, delta):
                return 0
        plain = stamp_plain(records, self.config, first, leader_epoch, now_ms)
        if type(plain) is not tuple:
            return 0
        last_offset, max_timestamp, _ = plain
        try:
            if self.leader_epochs.written_epoch != leader_epoch or not segment.try_append(
                records, last_offset, max_timestamp
            ):
                self.write(records, last_offset, max_timestamp, leader_epoch, now_ms)
        except OSError as error:
            raise self.storage_error(error) from error
        if entry is not None:
            entry.retain(((sequence + delta) & INT32_MAX, last_offset, delta, max_timestamp))
        if self.idle_readers:
            self.release_idle_readers()
        self.log_end_offset = state.map_end_offset = end = last_offset + 1
        if commits:
            if state.has_transactions():
                self.update_high_watermark(end)
            else:
                self.high_watermark = self.last_stable_offset = end
        return end - first

    def append_as_leader(
        self,
        records: WritableBuffer,
        leader_epoch: int,
        now_ms: int,
        origin: str = CLIENT,
        checked: Checked | None = None,
        check_sequence: SequenceCheck | None = None,
    ) -> LogAppendInfo:
        """Validates a produced batch, assigns its offsets in place in `records`, and appends it.

        For a duplicate from an idempotent producer, returns the original offsets. A coordinator's batches are not
        validated. Raises RecordValidationError or KafkaError (KAFKA_STORAGE_ERROR if the disk fails). Raises
        NeedsThread if a client's batch has very many records, or is large while the disk is slow. The caller must then
        run the exception's steps, or check() in a thread, and retry with the result as `checked`.
        """
        next_offset = self.log_end_offset
        if origin != CLIENT:
            return self._append_trusted(records, leader_epoch, now_ms)
        plain = None if checked else stamp_plain(records, self.config, next_offset, leader_epoch, now_ms)
        if plain is not None and not isinstance(plain, Decompressed):
            last_offset, max_timestamp, producer_id = plain
            log_append_time = NO_TIMESTAMP
            header = unpack_header(records) if producer_id >= 0 else None
        else:
            validated = checked or self.check(records, now_ms, must_not_block=True, content=plain)
            result = stamp_checked(validated, next_offset, leader_epoch)
            records, last_offset, max_timestamp = result.records, result.last_offset, result.max_timestamp
            log_append_time = result.log_append_time
            header = result.header if result.header.producer_id >= 0 else None
        if header is not None:
            state = self.producer_state
            try:
                duplicate = state.check(header, next_offset, is_client=True, check_sequence=check_sequence)
            except KafkaError:
                self._make_room(len(records), last_offset, max_timestamp, now_ms)
                raise
            if duplicate is not None:
                self._make_room(len(records), last_offset, max_timestamp, now_ms)
                first, last, timestamp = duplicate.first_offset, duplicate.last_offset, duplicate.timestamp
                # The response to a duplicate may have to wait for a flush too, because the original batch may not be
                # flushed yet.
                flush_due = next_offset - self.recovery_point >= self.config.flush_messages
                return LogAppendInfo(first, last, timestamp, self.log_start_offset, timestamp, 0, True, flush_due)
        if (self.disk.is_slow or self.active.ahead) and checked is None and self._has_to_wait(len(records)):
            raise NeedsThread(Checked(records, header or unpack_header(records), max_timestamp, log_append_time))
        self.write(records, last_offset, max_timestamp, leader_epoch, now_ms)
        if header is not None:
            self.producer_state.append_data(header, next_offset)
        flush_due = self._appended(last_offset)
        return LogAppendInfo(
            next_offset,
            last_offset,
            log_append_time,
            self.log_start_offset,
            max_timestamp,
            len(records),
            False,
            flush_due,
        )

    def check(
        self, records: WritableBuffer, now_ms: int, *, must_not_block: bool = False, content: Decompressed | None = None
    ) -> Checked:
        """Validates a client's batch for append_as_leader. Thread-safe. Raises as validator.check() does."""
        return check(
            records,
            topic_partition=self.topic_partition,
            config=self.config,
            now_ms=now_ms,
            must_not_block=must_not_block,
            content=content,
        )

    def _make_room(self, size: int, last_offset: int, max_timestamp: int, now_ms: int) -> None:
        """Checks the size and rolls for a batch that is not written, because Kafka does so before the producer checks.

        Raises KafkaError RECORD_LIST_TOO_LARGE or KAFKA_STORAGE_ERROR.
        """
        if size > self.config.segment_bytes:
            raise self._too_large(size)
        try:
            if self.active.ahead is None and self.active.should_roll(size, max_timestamp, last_offset, now_ms):
                self.roll(now_ms)
        except OSError as error:
            raise self.storage_error(error) from error

    def _has_to_wait(self, size: int) -> bool:
        """Returns whether a client's append must wait, for a slow disk or for an earlier write in a thread."""
        return self.active.ahead is not None or (size >= LARGE and self.disk.is_still_slow(self.clock.monotonic()))

    def write_ahead(self, checked: Checked, leader_epoch: int, now_ms: int) -> WriteAhead | None:
        """Returns a job, to run in a thread, that writes a large batch to the file before `append_as_leader` adds it.

        Returns None if the batch is too small to benefit, or larger than a segment. Raises OSError.
        """
        records = checked.records
        if not LARGE <= len(records) <= self.config.segment_bytes:
            return None
        stamped = stamp_checked(checked, self.log_end_offset, leader_epoch)
        if self.active.should_roll(len(records), stamped.max_timestamp, stamped.last_offset, now_ms):
            self.roll(now_ms)
        return self.active.write_ahead(records)

    def append_own(self, records: WritableBuffer, leader_epoch: int, now_ms: int) -> int:
        """Appends a coordinator's or the raft leader's records unvalidated. Returns the new log end offset.

        Raises KafkaError.
        """
        own = stamp_own(records, self.log_end_offset, leader_epoch)
        if own is None:
            return self._append_trusted(records, leader_epoch, now_ms).last_offset + 1
        last_offset, max_timestamp = own
        self.write(records, last_offset, max_timestamp, leader_epoch, now_ms)
        if self._appended(last_offset):
            self._flush_trusted()
        return last_offset + 1

    def _append_trusted(self, records: WritableBuffer, leader_epoch: int, now_ms: int) -> LogAppendInfo:
        first_offset = next_offset = self.log_end_offset
        max_timestamp = NO_TIMESTAMP
        headers = []
        position, end = 0, len(records)
        while position < end:
            stamp(records, position, next_offset, leader_epoch)
            header = parse_header(records, position)
            if header.producer_id >= 0:
                self._check_trusted(header, records, position, next_offset)
            headers.append(header)
            next_offset += header.last_offset_delta + 1
            max_timestamp = max(max_timestamp, header.max_timestamp)
            position += header.batch_length + LOG_OVERHEAD
        self.write(records, next_offset - 1, max_timestamp, leader_epoch, now_ms, headers)
        self.written(records, headers)
        return LogAppendInfo(
            first_offset, next_offset - 1, NO_TIMESTAMP, self.log_start_offset, max_timestamp, len(records)
        )

    def _check_trusted(self, header: BatchHeader, records: WritableBuffer, position: int, offset: int) -> None:
        if not header.is_control:
            self.producer_state.check(header, offset, is_client=False)
            return
        record = next(iterate_records(records, position))
        self.producer_state.check_marker(header, end_transaction_coordinator_epoch(record.value), offset)

    def write(
        self,
        records: Buffer,
        last_offset: int,
        max_timestamp: int,
        leader_epoch: int,
        now_ms: int,
        headers: Sequence[BatchHeader] = (),
    ) -> None:
        """Writes batches to the active segment, rolling it first if needed.

        For several batches, pass their `headers` with final offsets. Raises KafkaError RECORD_LIST_TOO_LARGE or
        KAFKA_STORAGE_ERROR.
        """
        size = len(records)
        if size > self.config.segment_bytes:
            raise self._too_large(size)
        try:
            if leader_epoch >= 0 and self.leader_epochs.written_epoch != leader_epoch:
                self.leader_epochs.assign(leader_epoch, self.log_end_offset)
            if self.active.should_roll(size, max_timestamp, last_offset, now_ms):
                # A follower's batches may skip offsets. Leave that gap inside the new segment, because recovery takes a
                # gap between segments for a loss. But a segment can span at most 2³¹ offsets.
                is_far = headers and last_offset - self.active.base_offset > INT32_MAX
                self.roll(now_ms, headers[0].base_offset if is_far else 0)
            if size >= LARGE:
                self.disk.begin(self.clock.monotonic())
            if len(headers) > 1:
                self.active.append_batches(records, headers)
            else:
                self.active.append(records, last_offset, max_timestamp)
            if size >= LARGE:
                self.disk.end(self.clock.monotonic())
        except OSError as error:
            raise self.storage_error(error) from error

    def _too_large(self, size: int) -> KafkaError:
        return KafkaError(
            ErrorCode.RECORD_LIST_TOO_LARGE,
            f"Message batch size is {size} bytes in append to partition {self.topic_partition}, which exceeds the "
            f"maximum configured segment size of {self.config.segment_bytes}.",
        )

    def written(self, records: Buffer, headers: Sequence[BatchHeader]) -> None:
        """Updates producer state and log end offset after write(). Raises KafkaError KAFKA_STORAGE_ERROR."""
        position = 0
        for header in headers:
            end = position + header.size_in_bytes
            if header.has_producer_id:
                aborted = self.producer_state.replay(header, memoryview(records)[position:end])
                if aborted is not None:
                    self._add_aborted(aborted)
            position = end
        self._note_batches(headers)
        if self._appended(headers[-1].last_offset):
            self._flush_trusted()

    def _note_batches(self, headers: Sequence[BatchHeader]) -> None:
        """Updates `gapless_from` for batches that are not a client's. Call it before the log end offset advances."""
        end = headers[-1].next_offset
        if sum(header.record_count for header in headers if not header.is_control) != end - self.log_end_offset:
            self.gapless_from = end

    def _flush_trusted(self) -> None:
        """Flushes the log on the event loop, because an append by a coordinator or a follower reached flush.messages.

        Those callers append synchronously, so they cannot wait for a thread as client appends do (`flush_due`).
        Internal topics do not set flush.messages by default.
        """
        try:
            self.flush()
        except OSError as error:
            raise self.storage_error(error) from error

    def _add_aborted(self, aborted: AbortedTransaction) -> None:
        try:
            self.active.transaction_index.append(aborted)
        except OSError as error:
            raise self.storage_error(error) from error

    def _appended(self, last_offset: int) -> bool:
        """Advances the log end offset, and returns whether flush.messages requires a flush now."""
        if self.idle_readers:
            self.release_idle_readers()
        self.log_end_offset = last_offset + 1
        self.producer_state.map_end_offset = last_offset + 1
        return last_offset + 1 - self.recovery_point >= self.config.flush_messages

    # Segments

    @property
    def size(self) -> int:
        """Returns the total size of the segments in bytes."""
        return sum(segment.size for segment in self.segments)

    def segment_for(self, offset: int) -> int:
        """Returns the index of the segment that contains `offset`, or 0 if `offset` is before the first."""
        return max(bisect_right(self._bases, offset) - 1, 0)

    def update_config(self, config: LogConfig) -> None:
        if (config.retention_ms, config.cleanup_policy) != (self.config.retention_ms, self.config.cleanup_policy):
            self.same_retention_from = self.log_end_offset
        self.config = config
        for segment in self.segments:
            segment.config = config

    def dated(self, offset: int, timestamp: int) -> int:
        """Returns the time from which a record's age is measured.

        That is its timestamp, adjusted if a test has advanced the broker's clock.
        """
        advancement = self.clock.advancement
        if advancement is None or self.topic_id is None or timestamp < 0:
            return timestamp
        return advancement.dated(self.topic_id, self.topic_partition.partition, offset, timestamp)

    def last_offset_of(self, segment: LogSegment) -> int:
        if segment is self.active:
            return self.log_end_offset - 1
        return self.segments[self.segment_for(segment.base_offset) + 1].base_offset - 1

    def roll(self, now_ms: int, first_offset: int = 0) -> LogSegment:
        """Snapshots the producer state and starts a new segment. Raises OSError.

        The segment begins at the log end offset, or at `first_offset` if that is higher.
        """
        base_offset = max(self.log_end_offset, first_offset)
        if self.active.base_offset == base_offset:
            # The active segment is empty but has a full index, so empty its indexes instead of rolling.
            self.active.offset_index.truncate_entries(0)
            self.active.time_index.truncate_entries(0)
            return self.active
        self.producer_state.map_end_offset = base_offset
        self.producer_state.take_snapshot()
        return self._begin_segment(base_offset, now_ms)

    def _begin_segment(self, base_offset: int, now_ms: int) -> LogSegment:
        """Seals the active segment and starts a new one. Raises OSError."""
        self.active.become_inactive()
        if self.recovery_point >= self.log_end_offset or self.running_flush is not None:
            # No later flush may cover this segment, and recovery skips it as soon as the next segment exists.
            with shared_drive_flush():
                self.active.flush_indexes(only_if_needed=True)
        segment = LogSegment(self.files, self.directory, base_offset, self.config, now_ms, 0)
        segment.create()
        self._set_segments([*self.segments, segment])
        self.on_roll(self.topic_partition)
        return segment

    def replace_segments(self, new: Sequence[LogSegment], old: Sequence[LogSegment]) -> None:
        """Replaces the sealed segments `old` with `new` in memory, after swap.swap_in has renamed the files."""
        kept = [segment for segment in self.segments if segment not in old]
        self._set_segments(sorted([*kept, *new], key=lambda segment: segment.base_offset))
        self.compactions += 1
        self.gapless_from = max(self.gapless_from, self.active.base_offset)
        self.producer_state.delete_snapshots_at({segment.base_offset for segment in old}.difference(self._bases))

    def _set_segments(self, segments: list[LogSegment]) -> None:
        self.segments = segments
        self._bases = [segment.base_offset for segment in segments]
        self.active = segments[-1]

    # Removing

    def delete_old_segments(self, now_ms: int) -> int:
        """Applies retention and returns the number of segments deleted. Raises OSError."""
        try:
            to_delete = deletable_segments(self, self.log_start_offset, self.high_watermark, now_ms)
        except HeldForNow:
            return 0  # Another program locks a file that is needed to find a segment's age. Retry at the next check.
        start = self.log_start_offset
        events = arrived_expired(self, to_delete, max(start, self.same_retention_from))
        count = self.remove_segments(to_delete, now_ms)
        for event in events:
            if event.end <= self.log_start_offset:
                note(event)
        if self.log_start_offset > start:
            self.removed_by_retention = removed_range(self, self.removed_by_retention, start, self.log_start_offset)
        return count

    def remove_segments(self, segments: Sequence[LogSegment], now_ms: int) -> int:
        """Deletes `segments`, which must be the oldest, and returns how many were deleted. Raises OSError.

        If the active segment is included, the log rolls first. Stops at the first segment that another program locks.
        """
        segments = list(takewhile(LogSegment.can_be_deleted, segments))
        if not segments:
            return 0
        if self.active in segments:
            self.roll(now_ms)
        self._drop_segments(segments)
        first = self.segments[0].base_offset
        if first > self.log_start_offset:
            self._set_log_start_offset(first)
        self.producer_state.delete_snapshots_before(first)
        return len(segments)

    def _drop_segments(self, segments: Sequence[LogSegment]) -> None:
        """Removes sealed segments from the log and schedules their files for deletion. Raises OSError."""
        self._set_segments([segment for segment in self.segments if segment not in segments])
        for segment in segments:
            self.doom(segment.mark_deleted())

    def doom(self, paths: Sequence[str]) -> None:
        """Schedules files for deletion after file.delete.delay.ms."""
        due = self.clock.monotonic() + self.config.file_delete_delay_ms / 1000
        self.doomed += [(due, path) for path in paths]

    def take_due_deletions(self, now: float) -> list[str]:
        """Dequeues and returns the files due for deletion at `now` (monotonic seconds). The caller unlinks them."""
        due = [path for when, path in self.doomed if when <= now]
        self.doomed = [(when, path) for when, path in self.doomed if when > now]
        return due

    def unlink_deleted(self) -> None:
        """Removes the files of all deleted segments now. Raises OSError."""
        self._discard(self.take_due_deletions(math.inf))

    # Reading

    def read(
        self,
        offset: int,
        max_bytes: int,
        *,
        upper_bound: int,
        min_one_batch: bool = False,
        must_not_block: bool = False,
    ) -> LogRead:
        """Returns file regions from the batch that contains `offset` up to `upper_bound` (exclusive).

        Returns at most `max_bytes`, except that `min_one_batch` always includes the first batch. Raises KafkaError
        OFFSET_OUT_OF_RANGE outside [log start, log end], and NeedsDisk if `must_not_block` and the read would block.
        """
        if not self.log_start_offset <= offset <= self.log_end_offset:
            raise KafkaError(
                ErrorCode.OFFSET_OUT_OF_RANGE,
                f"Received request for offset {offset} for partition {self.topic_partition}, but we only have log "
                f"segments in the range {self.log_start_offset} to {self.log_end_offset}.",
            )
        if offset >= upper_bound:
            return LogRead(offset, [], 0)
        try:
            return self.read_region(offset, max_bytes, upper_bound, min_one_batch, must_not_block)
        except HeldForNow as error:
            raise KafkaError(
                ErrorCode.KAFKA_STORAGE_ERROR, f"Cannot read {self.topic_partition} now: {error}"
            ) from error
        except OSError as error:
            raise self.storage_error(error) from error

    def read_region(
        self, offset: int, max_bytes: int, upper_bound: int, min_one_batch: bool, must_not_block: bool = False
    ) -> LogRead:
        """Reads file regions as described in read(). Raises OSError, NeedsDisk."""
        for index in range(self.segment_for(offset), len(self.segments)):
            segment = self.segments[index]
            location = segment.locate(offset, must_not_block)
            if location is None:
                if offset < self._gap_seen_at and segment is not self.active:
                    self._note_gap(offset, index)
                continue
            position, size = location
            wanted = max(max_bytes, size) if min_one_batch else max_bytes
            length = min(wanted, self._end_position(segment, upper_bound, index) - position)
            if length < size:
                break  # the first batch does not fit, so return nothing rather than a partial batch
            region = Region(segment.file, position, length)
            self._keep_open(segment)
            return LogRead(offset, [region], length)
        return LogRead(offset, [], 0)

    def _note_gap(self, offset: int, index: int) -> None:
        """Records that no batch holds the offsets from `offset` to the end of the sealed segment at `index`."""
        end = self._bases[index + 1]
        # A follower must leave a gap if it skips more offsets than a segment can span.
        if "compact" not in self.config.cleanup_policy and end - self._bases[index] <= INT32_MAX:
            from pykbroker.events.replicas import GapSkipped

            self._gap_seen_at = offset
            note(GapSkipped(self.topic_partition, self.topic_id, offset, end))

    def prefetch_job(self, offset: int) -> Callable[[], object]:
        """Returns a job, to run in a thread, that reads the data needed to locate `offset` into the page cache.

        Locating `offset` then does not block the event loop. Raises OSError.
        """
        return self.segments[self.segment_for(offset)].prefetch_job(offset)

    def _keep_open(self, segment: LogSegment) -> None:
        """Keeps `segment` open, and closes the previously read sealed segment, so that only one stays open.

        A `Region` that is still in use keeps its own file open.
        """
        before = self._sealed_open
        if segment is self.active or segment is before:
            return
        if before is not None and before is not self.active:
            before.release()
        self._sealed_open = segment

    def close_files(self) -> None:
        """Closes the segment files. They are reopened on demand."""
        self.active.close_file()
        if self._sealed_open is not None:
            self._sealed_open.close_file()

    def _end_position(self, segment: LogSegment, upper_bound: int, index: int) -> int:
        """Returns the position in `segment` where the batches below `upper_bound` end."""
        is_older = index + 1 < len(self.segments) and self._bases[index + 1] <= upper_bound
        if is_older or upper_bound >= self.log_end_offset:
            return segment.size
        location = segment.locate(upper_bound)
        return segment.size if location is None else location[0]

    def aborted_transactions(self, start_offset: int, end_offset: int) -> list[AbortedTransaction]:
        """Returns the aborted transactions that a read_committed fetch of [start_offset, end_offset) must skip."""
        aborted: list[AbortedTransaction] = []
        for segment in self.segments[self.segment_for(start_offset) :]:
            collected, is_complete = segment.transaction_index.collect(start_offset, end_offset)
            aborted += collected
            if is_complete:
                break
        return aborted

    def offset_for_timestamp(self, timestamp: int) -> TimestampOffset | None:
        """Returns the first record whose timestamp is at least `timestamp` (milliseconds).

        Records before the log start offset are ignored.
        """
        segments = self.segments[self.segment_for(self.log_start_offset) :]
        max_record_bytes = self.config.max_decompressed_message_bytes
        return time_search.first_at_or_after(segments, timestamp, self.log_start_offset, max_record_bytes)

    def offset_of_max_timestamp(self) -> TimestampOffset | None:
        """Returns the first record with the largest timestamp. As in Kafka, it may be before the log start offset."""
        return time_search.largest(self.segments, self.config.max_decompressed_message_bytes)

    # Offsets

    def release_idle_readers(self) -> None:
        """Ends all caching of this log's offsets. Call it before any change that a fetch could notice."""
        for reader, release in list(self.idle_readers.items()):
            release(reader)

    def update_high_watermark(self, offset: int) -> None:
        """Sets the high watermark, clamped to [log start, log end], and updates the last stable offset."""
        if self.idle_readers:  # Every other change of the offsets ends here, except an append.
            self.release_idle_readers()
        if offset > self.log_end_offset:
            offset = self.log_end_offset
        if offset < self.log_start_offset:
            offset = self.log_start_offset
        self.high_watermark = offset
        if not self.producer_state.has_transactions():
            self.last_stable_offset = offset
            return
        self.producer_state.on_high_watermark(self.high_watermark)
        unstable = self.producer_state.first_unstable_offset()
        self.last_stable_offset = (
            self.high_watermark if unstable is None else max(self.log_start_offset, min(unstable, self.high_watermark))
        )

    def increment_log_start_offset(self, offset: int) -> bool:
        """Advances the log start offset and returns whether it moved.

        Raises KafkaError: OFFSET_OUT_OF_RANGE above the high watermark, or KAFKA_STORAGE_ERROR.
        """
        if offset > self.high_watermark:
            raise KafkaError(
                ErrorCode.OFFSET_OUT_OF_RANGE,
                f"Cannot increment the log start offset to {offset} of partition {self.topic_partition} since it is "
                f"larger than the high watermark {self.high_watermark}",
            )
        if offset <= self.log_start_offset:
            return False
        try:
            self._set_log_start_offset(offset)
        except OSError as error:
            raise self.storage_error(error) from error
        return True

    def _set_log_start_offset(self, offset: int) -> None:
        self.log_start_offset = offset
        self.log_end_offset = max(self.log_end_offset, offset)
        self.recovery_point = max(self.recovery_point, offset)
        self.leader_epochs.truncate_from_start(offset)
        self.producer_state.on_log_start_offset(offset)
        self.update_high_watermark(max(self.high_watermark, offset))

    def end_offset_for_epoch(self, epoch: int) -> tuple[int, int]:
        """Returns (largest known epoch ≤ `epoch`, its end offset), or (-1, -1) if undefined."""
        return self.leader_epochs.end_offset_for(epoch, self.log_end_offset)

    # Truncating

    @waiting_for_held_files()
    def truncate_to(self, offset: int) -> bool:
        """Truncates at the batch that contains `offset`. Returns whether anything was removed. Raises OSError."""
        if offset >= self.log_end_offset:
            # Drop any epoch that this broker began as leader without appending to it.
            self.leader_epochs.truncate_from_end(self.log_end_offset)
            return False
        if self.segments[0].base_offset > offset:
            self.truncate_fully_and_start_at(offset)
            return True
        self._cut_at(offset)
        self.leader_epochs.truncate_from_end(self.log_end_offset)
        self._was_cut()
        return True

    @waiting_for_held_files()
    def truncate_fully_and_start_at(self, offset: int) -> None:
        """Deletes all records and restarts the log at `offset`. Raises OSError."""
        self._start_over_at(offset)
        self.leader_epochs.clear()
        self.log_start_offset = offset
        self._was_cut()

    def _cut_at(self, offset: int) -> None:
        """Truncates the log at the start of the batch that contains `offset`. Raises OSError."""
        to_delete = [segment for segment in self.segments if segment.base_offset > offset]
        for segment in reversed(to_delete):  # newest first, so that a crash leaves no gap
            self._unlink(segment)
        if to_delete:
            sync_directory(self.files, self.directory)
        self._set_segments([segment for segment in self.segments if segment.base_offset <= offset])
        cut = self.active.find(offset)
        if cut is not None and cut.base_offset < offset:
            # End the log where the removed batch began. Kafka ends it at the requested offset, which leaves a gap.
            offset = cut.base_offset
        self.active.truncate_to(offset)
        self._end_at(offset)

    def _start_over_at(self, offset: int) -> None:
        """Deletes all segments and starts an empty one at `offset`. Raises OSError."""
        for segment in reversed(self.segments):
            self._unlink(segment)
        segment = LogSegment(self.files, self.directory, offset, self.config, self.clock.wall_ms(), 0)
        segment.create()
        self._set_segments([segment])
        self._end_at(offset)

    def _unlink(self, segment: LogSegment) -> None:
        self._discard(segment.mark_deleted())

    def _discard(self, paths: Sequence[str]) -> None:
        self.doom([path for path in paths if not self.files.discard(path)])

    def _end_at(self, offset: int) -> None:
        self.truncations += 1
        self.is_placed = False  # the next flush must make the deletion of producer snapshots durable
        self.gapless_from = min(self.gapless_from, offset)
        self.log_end_offset = offset
        self.recovery_point = min(self.recovery_point, offset)
        self.flushed_to = min(self.flushed_to, offset)

    def _was_cut(self) -> None:
        end = self.log_end_offset
        self.cleaning.truncated(self.active.base_offset)
        self.log_start_offset = min(self.log_start_offset, end)
        self.producer_state.delete_snapshots_from(end + 1)
        self.rebuild_producer_state(end)
        self.update_high_watermark(min(self.high_watermark, end))

    def rebuild_producer_state(self, end_offset: int) -> None:
        """Rebuilds the producer state from the latest snapshot and the batches after it."""
        self.producer_state.load(self.log_start_offset, end_offset, clients_wall_ms(self.clock))
        first = self.segment_for(max(self.producer_state.map_end_offset, self.log_start_offset))
        catch_up(self.producer_state, self.segments[first:], end_offset)

    # Flushing and closing

    @property
    def is_untouched(self) -> bool:
        """Returns whether the log is unchanged since the last clean shutdown, and so needs no flush or close."""
        is_as_closed = self.closed_segment is self.active and not self.active.bytes_since_last_index_entry
        return is_as_closed and not self.truncations and self.leader_epochs.is_synced

    def segments_to_flush(self, offset: int) -> list[LogSegment]:
        """Returns the segments with unsynced batches below `offset`.

        Deleted records count too. Their deletion may not be checkpointed, and then recovery would find a hole.
        """
        if offset <= self.recovery_point:
            return []
        first = self.segment_for(min(self.flushed_to, self.recovery_point))
        return [segment for segment in self.segments[first:] if segment.base_offset < offset]

    def flush_job(self, offset: int, *, is_last: bool = False) -> FlushJob:
        """Returns a thread job that syncs all offsets below `offset`. Call flushed() once it has succeeded.

        The job `is_last` before a clean shutdown. It then also syncs the files that only recovery can rebuild.
        """
        return FlushJob(self, offset, is_last=is_last)

    def flushed(self, offset: int) -> None:
        """Advances the recovery point after a flush of all offsets below `offset`."""
        if offset > self.recovery_point:
            self.recovery_point = self.flushed_to = offset
        self.last_flushed = self.clock.monotonic()

    def flush(self) -> None:
        """Syncs the whole log in the calling thread. Raises OSError."""
        offset = self.log_end_offset
        self.flush_job(offset)()
        self.flushed(offset)

    def close(self) -> None:
        """Completes the indexes and snapshots the producer state, for a clean shutdown. Raises OSError."""
        for segment in self.segments[:-1]:
            segment.release()
        self.active.close()
        self.producer_state.take_snapshot()


def _ignore(_: object) -> None:
    return
