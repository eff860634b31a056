"""One segment: the .log file and its indexes. (LogSegment)"""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from random import Random
from typing import Final, NamedTuple

from pykbroker.broker.log.files import ChangedFile, Files, LogFile, sync_path, write_all
from pykbroker.broker.log.held_files import waiting_for_held_files
from pykbroker.broker.log.index.offset_index import OffsetIndex
from pykbroker.broker.log.index.sparse_index import CorruptIndex
from pykbroker.broker.log.index.time_index import TimeIndex
from pykbroker.broker.log.index.transaction_index import TransactionIndex
from pykbroker.broker.log.log_config import LogConfig, max_segment_ms
from pykbroker.broker.log.page_cache import NeedsDisk
from pykbroker.broker.log.records.batch_headers import BatchAt, read_headers
from pykbroker.broker.log.records.soundness import has_right_checksum, header_at
from pykbroker.broker.log.slow_disk import WriteAhead
from pykbroker.broker.log.tail_positions import TailPositions
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.isolation.unpatched import exists, real_os
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.record.batch import HEADER_SIZE, BatchHeader, Buffer
from pykbroker.record.damage import CorruptBatch
from pykbroker.system.paths import native

logger = get_logger(__name__)
# Segments use their own random generator, because a test that embeds the broker may have seeded the global one.
_RANDOM = Random()
_SUFFIXES: Final = (".log", ".index", ".timeindex", ".txnindex")
DELETED_SUFFIX: Final = ".deleted"
# Bytes read at a time when scanning a segment's batches.
SCAN_CHUNK: Final = 1 << 20
# This many bytes are read at a time when looking up one batch. Few are needed, because the search starts at an index
# entry, and entries are only index.interval.bytes apart.
FIND_CHUNK: Final = 8192
_NO_ROOM: Final = (None, 0, 0, 0)


class Region(NamedTuple):
    """A slice of a segment file. Holding it keeps the file open."""

    file: LogFile
    position: int
    length: int


class LogRead(NamedTuple):
    """The result of a read from `offset`: file regions that start at the batch containing it, and their total size."""

    offset: int
    segments: list[Region]
    size: int


def segment_path(directory: str, base_offset: int, suffix: str) -> str:
    """Returns the path of a segment file. As in Kafka, the name is the base offset in 20 digits."""
    return f"{directory}/{base_offset:020d}{suffix}"


class LogSegment:
    """One segment of a log. Only one task appends to it. Reads return file regions instead of bytes."""

    __slots__ = (
        "_file",
        "_files",
        "_has_new_entry",
        "_has_older_time_entry",
        "_is_preallocated",
        "_room",
        "_tail",
        "ahead",
        "base_offset",
        "bytes_since_last_index_entry",
        "config",
        "created_ms",
        "directory",
        "first_timestamp",
        "jitter_ms",
        "max_timestamp",
        "offset_index",
        "offset_of_max_timestamp",
        "size",
        "time_index",
        "transaction_index",
    )

    def __init__(
        self, files: Files, directory: str, base_offset: int, config: LogConfig, now_ms: int, size: int
    ) -> None:
        """`size` is the .log file's size in bytes. `now_ms` is used as the creation time for time-based rolling."""
        self._files = files
        self._file: LogFile | None = None
        self.directory = directory
        self.base_offset = base_offset
        self.config = config
        self.created_ms = now_ms
        max_jitter_ms = config.segment_jitter_ms and min(config.segment_jitter_ms, config.segment_ms)
        self.jitter_ms = _RANDOM.randrange(max_jitter_ms) if max_jitter_ms else 0
        self.size = size
        stem = segment_path(directory, base_offset, "")
        self.offset_index = OffsetIndex(files, f"{stem}.index", base_offset, config.segment_index_bytes)
        self.time_index = TimeIndex(files, f"{stem}.timeindex", base_offset, config.segment_index_bytes)
        self.transaction_index = TransactionIndex(files, f"{stem}.txnindex", base_offset)
        self.bytes_since_last_index_entry = 0
        # Whether should_roll() must check for full indexes, because entries were added since its last check.
        self._has_new_entry = True
        # Whether the last seal left more than one entry in the time index.
        self._has_older_time_entry = False
        # For a segment that was loaded from disk, this is None until largest_timestamp() reads the time index.
        self.max_timestamp: int | None = None if size else -1
        self.offset_of_max_timestamp = base_offset
        self.first_timestamp: int | None = None
        # A config, and the size, offset and timestamp up to which should_roll() is false under it.
        self._room: tuple[LogConfig | None, int, int, int] = _NO_ROOM
        self._tail = TailPositions()
        # The batch that a thread is writing past the end of the segment, to be appended next (see slow_disk).
        self.ahead: WriteAhead | None = None
        self._is_preallocated = False  # the config can change before the segment is sealed

    def path(self, suffix: str) -> str:
        return segment_path(self.directory, self.base_offset, suffix)

    @property
    def file(self) -> LogFile:
        """Returns the .log file, opening it if needed. Keep the reference while using its descriptor."""
        file = self._file
        if file is None:
            file = self._file = LogFile(self._files, self.path(".log"))
        return file

    @property
    def open_file(self) -> LogFile | None:
        """The .log file, or None while it is closed."""
        return self._file

    def close_file(self) -> None:
        """Drops the reference to the .log file. Current readers keep it open, and it is reopened on demand."""
        self._file = None

    def use_file(self, file: LogFile) -> None:
        """Makes the segment read from the already open `file`. The file may have a temporary name, as during a swap."""
        self._file = file

    def forget_indexes(self, *, sync: bool = False) -> None:
        """Deletes all indexes before they are rebuilt from the batches. Raises OSError.

        sanity_check() fails until they are sealed. With `sync`, it does so even after a power failure.
        """
        self.offset_index.begin_rebuild()
        if sync:
            self._files.fsync_directory(self.directory)
        self.time_index.begin_rebuild()
        self.transaction_index.reset()
        self.max_timestamp = -1
        self.offset_of_max_timestamp = self.base_offset
        self.bytes_since_last_index_entry = 0

    def index_batch(self, batch: BatchAt) -> None:
        """Indexes a batch that is in the file already, as append() would have (LogSegment.recover)."""
        if self.max_timestamp is None or batch.max_timestamp > self.max_timestamp:
            self.max_timestamp = batch.max_timestamp
            self.offset_of_max_timestamp = batch.last_offset
        if self.bytes_since_last_index_entry > self.config.index_interval_bytes:
            self.add_index_entry(batch.last_offset, batch.position)
        self.bytes_since_last_index_entry += batch.size

    def seal_indexes(self, *, sync: bool = False) -> None:
        """Adds the final time index entry and writes both index files. Raises OSError."""
        self.time_index.maybe_append(self.largest_timestamp(), self.offset_of_max_timestamp, even_if_full=True)
        self._has_older_time_entry = len(self.time_index) > 1
        self.write_indexes(sync=sync)
        self.bytes_since_last_index_entry = 0

    def write_indexes(self, *, sync: bool = False) -> None:
        """Writes the buffered index entries. Raises OSError."""
        # The offset index is last, because only the batches after its last entry are compared with the time index.
        for index in (self.time_index, self.offset_index):
            index.trim()
            if sync:
                index.flush()

    def create(self, *, defers_indexes: bool = False) -> None:
        """Creates the files of a new segment. Raises OSError.

        With `defers_indexes`, the index files are created with their first entries, or when the segment is sealed.
        """
        fd = self._files.open(self.path(".log"))
        try:
            if self.config.preallocate:
                self._is_preallocated = True
                self._files.make_sparse(fd)
                self._files.truncate(fd, self.config.segment_bytes)
        finally:
            self._files.close(fd)
        self.offset_index.begin_empty()
        self.time_index.begin_empty()
        if not defers_indexes:
            self.write_indexes()

    def append(self, data: Buffer, last_offset: int, max_timestamp: int) -> None:
        """Appends one batch and indexes it. Raises OSError."""
        position = self._write(data)
        self._index_batch(position, len(data), last_offset, max_timestamp)

    def try_append(self, data: Buffer, last_offset: int, max_timestamp: int) -> bool:
        """Does append() in one step, if the batch is within the room that should_roll() has last found.

        Otherwise, returns false without any effect. No thread may be writing ahead. Raises OSError.
        """
        config, max_size, max_offset, latest_timestamp = self._room
        file, position, size = self._file, self.size, len(data)
        if (
            config is not self.config
            or file is None
            or position + size > max_size
            or last_offset > max_offset
            or max_timestamp > latest_timestamp
            or (self._has_new_entry and self._has_full_index())
        ):
            return False
        try:
            if (written := self._files.pwrite(file.fileno(), data, position)) != size:
                write_all(self._files, file.fileno(), memoryview(data)[written:], position + written)
        except OSError:
            self._drop_partial_write(file)
            raise
        self.size = position + size
        if max_timestamp > self.max_timestamp:  # type: ignore[operator]  # it is known if there is room
            self.max_timestamp, self.offset_of_max_timestamp = max_timestamp, last_offset
        if self.bytes_since_last_index_entry > config.index_interval_bytes:
            self.add_index_entry(last_offset, position)
        self.bytes_since_last_index_entry += size
        self._tail.add(last_offset, position)
        return True

    def append_batches(self, data: Buffer, headers: Iterable[BatchHeader]) -> None:
        """Writes several batches with one pwrite and indexes each. Raises OSError."""
        position = self._write(data)
        for header in headers:
            self._index_batch(position, header.size_in_bytes, header.last_offset, header.max_timestamp)
            position += header.size_in_bytes

    def _write(self, data: Buffer) -> int:
        if self.max_timestamp is None:
            self.largest_timestamp()  # Load the largest timestamp now, while the time index still covers all batches.
        position = self.size
        file = self._file or self._reopen_to_append()
        length = len(data)
        if self.ahead is None or not self._is_ahead(data):
            try:
                written = self._files.pwrite(file.fileno(), data, position)
                if written != length:
                    write_all(self._files, file.fileno(), memoryview(data)[written:], position + written)
            except OSError:
                self._drop_partial_write(file)
                raise
        self.size = position + length
        return position

    def _drop_partial_write(self, file: LogFile) -> None:
        """Cuts off what a failed write has left. After a later, shorter write, recovery would take it for damage."""
        try:
            if self._files.size(file.fileno()) > self.size:
                self._files.truncate(file.fileno(), self.size)
        except OSError as error:
            logger.warning("Cannot remove a partly written batch from %s: %s", file.path, error)

    def _reopen_to_append(self) -> LogFile:
        """Raises OSError if the file was cut while it was closed, because an append would hide that."""
        file = self.file
        if self._files.size(file.fileno()) < self.size:
            raise ChangedFile(file.path, "truncated")
        return file

    def write_ahead(self, data: Buffer) -> WriteAhead:
        """Returns a job, to run in a thread, that writes `data` past the segment's end, ready for the next append."""
        self.drop_ahead()
        self.ahead = WriteAhead(self._files, self.file, data, self.size)
        return self.ahead

    def _is_ahead(self, data: Buffer) -> bool:
        """Returns whether a thread has already written `data` past the segment's end. Raises OSError.

        If the thread wrote other data, that data is discarded.
        """
        ahead = self.ahead
        assert ahead is not None
        ahead.end()
        if ahead.holds(data):
            self.ahead = None
            return True
        self.drop_ahead()
        return False

    def drop_ahead(self) -> None:
        """Cancels the thread's pending write, and truncates what it wrote past the end. Raises OSError."""
        ahead, self.ahead = self.ahead, None
        if ahead is None:
            return
        ahead.end()
        if ahead.has_begun:
            self._files.truncate(ahead.file.fileno(), self.size)
            if self._is_preallocated:
                self._files.truncate(ahead.file.fileno(), self.config.segment_bytes)

    def _index_batch(self, position: int, size: int, last_offset: int, max_timestamp: int) -> None:
        """Updates the timestamps, indexes and tail cache for a batch that was just written."""
        if position == 0:
            self.first_timestamp = max_timestamp
        largest = self.max_timestamp
        if max_timestamp > (self.largest_timestamp() if largest is None else largest):
            self.max_timestamp = max_timestamp
            self.offset_of_max_timestamp = last_offset
        if self.bytes_since_last_index_entry > self.config.index_interval_bytes:
            self.add_index_entry(last_offset, position)
        self.bytes_since_last_index_entry += size
        self._tail.add(last_offset, position)

    def add_index_entry(self, last_offset: int, position: int) -> None:
        self.offset_index.append(last_offset, position)
        self.time_index.maybe_append(self.largest_timestamp(), self.offset_of_max_timestamp)
        self._has_new_entry = True
        self.bytes_since_last_index_entry = 0

    def largest_timestamp(self) -> int:
        """Returns the largest timestamp in milliseconds, or -1 if there is none."""
        if self.max_timestamp is None:
            self.max_timestamp, self.offset_of_max_timestamp = self._largest_of_time_index()
        return self.max_timestamp

    def _largest_of_time_index(self) -> tuple[int, int]:
        """Returns (largest timestamp, offset) from the time index, or from a full scan if the index is wrong.

        The last index entry is checked against its batch and the segment's last batches, because retention and searches
        by timestamp depend on the result.
        """
        timestamp, offset = self.time_index.last_entry()
        try:
            indexed_batch = self.find(offset) if timestamp >= 0 else None
            is_confirmed = timestamp < 0 or (indexed_batch is not None and indexed_batch.is_at(timestamp, offset))
            last = self.offset_index.last()
            tail = self.batches_from(self.base_offset + last[0] if last else 0, chunk_size=FIND_CHUNK)
            if is_confirmed and all(batch.max_timestamp <= timestamp for batch in tail):
                return timestamp, offset
            logger.warning(
                "Time index %s does not match its segment: scanning all batches instead", self.time_index.path
            )
            return self._largest_of_batches()
        except KafkaError as error:  # the segment is corrupt, so the index entry is the best value available
            logger.warning("%s cannot be checked against its segment: %s", self.time_index.path, error)
            return timestamp, offset

    def _largest_of_batches(self) -> tuple[int, int]:
        timestamp, offset = -1, self.base_offset
        for batch in self.batches(0):
            if batch.max_timestamp > timestamp:
                timestamp, offset = batch.max_timestamp, batch.last_offset
        return timestamp, offset

    def last_modified_ms(self) -> int:
        return real_os.stat(native(self.path(".log"))).st_mtime_ns // 1_000_000

    def should_roll(self, size: int, max_timestamp: int, max_offset: int, now_ms: int) -> bool:
        """Returns whether appending `size` bytes up to `max_offset` needs a new segment (LogSegment.shouldRoll)."""
        config = self.config
        if self.size > config.segment_bytes - size:
            return self.size > 0
        if max_offset - self.base_offset > INT32_MAX:
            return True
        if self.size == 0:
            return False
        first = self.first_timestamp if self.first_timestamp is not None else self.first_batch_timestamp()
        max_age = max_segment_ms(config) - self.jitter_ms
        if (max_timestamp - first if first >= 0 else now_ms - self.created_ms) > max_age:
            return True
        if first >= 0 and self.max_timestamp is not None:
            self._room = config, config.segment_bytes, self.base_offset + INT32_MAX, first + max_age
        return self._has_new_entry and self._has_full_index()

    def _has_full_index(self) -> bool:
        self._has_new_entry = self.offset_index.is_full or self.time_index.is_full
        return self._has_new_entry

    def first_batch_timestamp(self) -> int:
        """Returns the first batch's largest timestamp, or -1 if there is none."""
        if self.first_timestamp is None:
            batch = next(self.batches(0, chunk_size=HEADER_SIZE), None)
            self.first_timestamp = batch.max_timestamp if batch is not None else -1
        return self.first_timestamp

    def batches(
        self, position: int, *, chunk_size: int = SCAN_CHUNK, must_not_block: bool = False
    ) -> Iterator[BatchAt]:
        """Yields each complete batch from `position`, which must be a batch boundary.

        Raises CorruptBatch for invalid data, and NeedsDisk if `must_not_block` and the read would block.
        """
        yield from read_headers(self._files, self.file, position, self.size, chunk_size, must_not_block)

    def valid_batches(self, position: int = 0, next_offset: int = 0) -> Iterator[BatchAt]:
        """Yields the batches up to the first one that is torn, out of order or has a wrong checksum.

        The first batch is at `position`, and must not end before `next_offset`.
        """
        last_offset = max(self.base_offset, next_offset) - 1
        try:
            for batch in self.batches(position, chunk_size=FIND_CHUNK):
                if not last_offset < batch.last_offset <= self.base_offset + INT32_MAX:
                    return
                data = self.read(batch.position, batch.size)
                if not has_right_checksum(data, 0, batch.header or header_at(data, 0, batch.size)):
                    return
                last_offset = batch.last_offset
                yield batch
        except KafkaError as error:
            logger.warning("Found invalid messages in %s: %s", self.path(".log"), error)

    def read(self, position: int, length: int) -> bytes:
        """Reads `length` bytes at `position`. Raises CorruptBatch if the file is too short."""
        file = self.file
        data = self._files.pread(file.fileno(), length, position)
        while len(data) < length:
            more = self._files.pread(file.fileno(), length - len(data), position + len(data))
            if not more:
                raise CorruptBatch(f"{self.path('.log')} ends at {position + len(data)}, before {position + length}")
            data += more
        return data

    def locate(self, offset: int, must_not_block: bool = False) -> tuple[int, int] | None:
        """Returns (position, size) of the first batch that ends at or after `offset`, or None.

        Raises NeedsDisk if `must_not_block` and the lookup would block. Recent batches need no read.
        """
        cached = self._tail.find(offset, self.size)
        if cached is not None:
            return cached
        if must_not_block and not self.offset_index.is_at_hand():
            raise NeedsDisk
        batch = self.find(offset, must_not_block=must_not_block)
        return None if batch is None else (batch.position, batch.size)

    def prefetch_job(self, offset: int) -> Callable[[], object]:
        """Returns a job, to run in a thread, that reads the data for `find(offset)` into the page cache.

        `find` then does not block the event loop. Raises OSError.
        """
        duplicate = LogSegment(self._files, self.directory, self.base_offset, self.config, self.created_ms, self.size)
        duplicate.use_file(self.file)
        if not self.offset_index.is_loaded:
            return lambda: duplicate.find(offset)
        batches = duplicate.batches(self.offset_index.lookup(offset), chunk_size=FIND_CHUNK)
        return lambda: next((batch for batch in batches if batch.last_offset >= offset), None)

    def find(self, offset: int, *, must_not_block: bool = False) -> BatchAt | None:
        """Returns the first batch that ends at or after `offset`, or None. May raise NeedsDisk if `must_not_block`."""
        for batch in self.batches_from(offset, chunk_size=FIND_CHUNK, must_not_block=must_not_block):
            if batch.last_offset >= offset:
                return batch
        return None

    def batches_from(
        self, offset: int, *, chunk_size: int = SCAN_CHUNK, must_not_block: bool = False
    ) -> Iterator[BatchAt]:
        """Iterates over the batches from the last index entry at or before `offset`.

        If an entry does not match its batch, uses the previous entry, so that no records are skipped.
        """
        for last_offset, position in self.offset_index.entries_down_from(offset):
            batches = self.batches(position, chunk_size=chunk_size, must_not_block=must_not_block)
            try:
                first = next(batches, None) if position >= 0 else None
            except KafkaError:
                continue
            if first is not None and first.base_offset <= last_offset:
                return chain((first,), batches)
            logger.warning(
                "Offset index %s has a wrong entry for offset %d: scanning the segment instead",
                self.offset_index.path,
                last_offset,
            )
        return self.batches(0, chunk_size=chunk_size, must_not_block=must_not_block)

    def truncate_to(self, offset: int) -> int:
        """Truncates at the batch that contains `offset`, and returns the bytes removed. Raises OSError."""
        batch = self.find(offset)
        self.offset_index.truncate_to(offset)
        self.time_index.truncate_to(offset)
        self.write_indexes(sync=True)  # a power failure must not restore entries for the offsets that are written again
        if batch is None:
            return 0
        dropped = self.size - batch.position
        self.truncate_bytes(batch.position)
        self.transaction_index.truncate_to(offset)  # last, because recovery notices a surplus entry but no missing one
        self.bytes_since_last_index_entry = 0
        if self.size == 0:
            self.first_timestamp = None
        self._find_largest_timestamp()
        return dropped

    def _find_largest_timestamp(self) -> None:
        """Recomputes the largest timestamp from the time index and later batches (LogSegment.readLargestTimestamp)."""
        self.max_timestamp, self.offset_of_max_timestamp = self.time_index.last_entry()
        for batch in self.batches_from(self.offset_of_max_timestamp, chunk_size=FIND_CHUNK):
            if batch.max_timestamp > self.max_timestamp:
                self.max_timestamp = batch.max_timestamp
                self.offset_of_max_timestamp = batch.last_offset

    def truncate_bytes(self, size: int) -> None:
        """Truncates the file to `size` bytes. Syncs it now, because it may never be flushed again. Raises OSError."""
        self.drop_ahead()
        file = self.file
        self._files.truncate(file.fileno(), size)
        self._files.fsync(file.fileno())
        self.size = size
        self._room = _NO_ROOM
        self._tail.clear()

    def seal(self) -> None:
        """Completes the files before a roll or a shutdown. Raises OSError."""
        self.drop_ahead()
        self._end_file()
        self.seal_indexes()

    def become_inactive(self) -> None:
        """Seals the segment after a roll, and closes its files."""
        self.close()
        self._tail.clear()

    def _end_file(self) -> None:
        """Truncates the preallocated space after the last batch."""
        if self._is_preallocated:
            file = self.file
            self._files.truncate(file.fileno(), self.size)

    def flush(self, *, is_active: bool = False) -> None:
        """Syncs the segment and its indexes. Thread-safe. Raises OSError."""
        file = self._file
        if file is not None:
            self._files.fsync(file.fileno())
        else:
            sync_path(self._files, self.path(".log"))
        self.flush_indexes(only_if_needed=is_active)
        self.transaction_index.flush()

    def flush_indexes(self, *, only_if_needed: bool = False) -> None:
        """Syncs the offset index and the time index. Thread-safe. Raises OSError.

        The sync is not needed if the two have only one time entry, because sanity_check() notices its loss. It would
        accept an older entry, which a segment has if it was sealed before, as at a shutdown.
        """
        if not only_if_needed or not self.offset_index.is_known_empty or self._has_older_time_entry:
            self.time_index.flush()  # in the order of write_indexes()
            self.offset_index.flush()

    def close(self) -> None:
        """Seals the segment and closes all files (LogSegment.close)."""
        self.seal()
        self.release()

    def release(self) -> None:
        """Closes the files and unloads the indexes. They are reopened on demand."""
        self._file = None
        self.offset_index.release()
        self.time_index.release()
        self.transaction_index.release()

    def can_be_deleted(self) -> bool:
        """Returns False while another program locks a file that mark_deleted() would rename or replace."""
        return self._files.is_free(*(self.path(suffix + end) for suffix in _SUFFIXES for end in ("", DELETED_SUFFIX)))

    @waiting_for_held_files()
    def mark_deleted(self) -> list[str]:
        """Renames all files to .deleted and returns the new paths, to be unlinked after file.delete.delay.ms."""
        self.release()
        renamed = []
        for suffix in _SUFFIXES:
            path = self.path(suffix)
            if exists(native(path)):
                self._files.rename(path, path + DELETED_SUFFIX)
                renamed.append(path + DELETED_SUFFIX)
        return renamed

    def sanity_check(self) -> None:
        """Raises CorruptIndex if an index is missing or does not fit this segment (LogSegment.sanityCheck)."""
        self.offset_index.sanity_check(self.size)
        last = self.time_index.sanity_check(is_segment_empty=self.size == 0)
        # A small segment's index is not synced. One entry of zeros can also be right, for the timestamp 0.
        if self.size and last in (None, (0, 0)) and self._begins_after(last[0] if last else -1):
            raise CorruptIndex(f"{self.time_index.path} is empty")
        _ = self.transaction_index.entries

    def _begins_after(self, timestamp: int) -> bool:
        first = next(self.valid_batches(), None)
        return first is not None and first.max_timestamp > timestamp
