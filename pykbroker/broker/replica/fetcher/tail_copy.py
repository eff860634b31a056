"""Sets aside the records that a follower must truncate although they may be acknowledged. Kafka deletes them."""

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from pykbroker.broker.log.directory.saved_copies import CopyKind, save_copy
from pykbroker.broker.log.segment import Region
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.log.unified_log import UnifiedLog

logger = get_logger(__name__)
CHUNK_BYTES = 2**20
RETRY_PAUSE = 30.0  # seconds. A large copy that fails again and again would keep the disk full.


class TailCopy:
    """The copy of a log from one offset to its end. Only run() may be called in a thread."""

    def __init__(self, log: UnifiedLog, offset: int, leader: int) -> None:
        """Opens the segments, so that retention and compaction cannot change what is copied. Raises OSError."""
        self._log = log
        self._state = log.truncations, log.log_end_offset
        self._start = start = max(offset, log.log_start_offset)
        is_committed = start < log.high_watermark
        self._kind = CopyKind.LOSS if is_committed else CopyKind.UNCONFIRMED
        status = "were committed." if is_committed else "may have been acknowledged."
        self._reason = (
            f"The leader of {log.topic_partition}, broker {leader}, lacked offsets {start} to "
            f"{log.log_end_offset - 1}, which {status}"
        )
        self._regions: dict[str, Region] = {}
        for segment in log.segments[log.segment_for(start) :]:
            if (location := segment.locate(start)) is not None:
                region = Region(segment.file, location[0], segment.size - location[0])
                self._regions[f"{segment.base_offset:020}.log"] = region
            if segment is not log.active:
                segment.close_file()
        self.path: str | None = None  # set when the copy is durable
        self.busy_until = float("inf")  # no other copy of the partition begins before this monotonic time

    def covers(self, log: UnifiedLog, offset: int) -> bool:
        """Returns whether the copy has all records that a truncation to `offset` would remove now."""
        is_unchanged = log is self._log and (log.truncations, log.log_end_offset) == self._state
        return self.path is not None and is_unchanged and max(offset, log.log_start_offset) >= self._start

    def run(self, check_cancelled: Callable[[], None] = lambda: None) -> str:
        """Writes the copy and returns its path. Raises OSError."""
        members = ((name, self._chunks(region, check_cancelled)) for name, region in self._regions.items())
        return save_copy(self._log.files, self._log.directory, self._start, members, self._reason, self._kind)

    def _chunks(self, region: Region, check_cancelled: Callable[[], None]) -> Iterator[bytes]:
        end = region.position + region.length
        for position in range(region.position, end, CHUNK_BYTES):
            check_cancelled()
            length = min(CHUNK_BYTES, end - position)
            if len(chunk := self._log.files.pread(region.file.fileno(), length, position)) < length:
                raise OSError(f"{region.file.path} has become shorter")
            yield chunk

    def finish(self, result: str | OSError) -> None:
        """Stores and logs the result of run()."""
        self._regions = {}
        self.busy_until = self._log.clock.monotonic()
        if isinstance(result, str):
            self.path = result
            logger.warning("%s This broker has saved the records in %s", self._reason, result)
            return
        self.busy_until += RETRY_PAUSE
        logger.error(
            "%s This broker cannot save the records in %s, so it keeps them and does not follow the leader: %s. "
            "Free disk space or fix the error. It tries again in %g s",
            self._reason,
            self._log.directory,
            result,
            RETRY_PAUSE,
        )
