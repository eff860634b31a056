"""Runs one cleaning of one log, from building the offset map to swapping in the last cleaned segment.

The cleaning is a generator that yields its slow jobs. Each job runs in a thread on immutable inputs. The steps between
jobs run without interruption, and abort the cleaning if the log was truncated or deleted meanwhile.
"""

from collections.abc import Callable, Generator, Sequence
from functools import partial
from itertools import pairwise
from typing import Any, Protocol

from pykbroker.broker.log.cleaner.cleaned_segment import CleanedSegment
from pykbroker.broker.log.cleaner.cleaned_transactions import CleanedTransactions
from pykbroker.broker.log.cleaner.cleaner import Cleaner, LastRecord, Round, SourceSegment
from pykbroker.broker.log.cleaner.manager import LogToClean, segments_between
from pykbroker.broker.log.cleaner.offset_map import map_for
from pykbroker.broker.log.cleaner.segment_groups import Sizes, group_sizes
from pykbroker.broker.log.cleaner.state import CleaningAborted
from pykbroker.broker.log.cleaner.swap import swap_in
from pykbroker.broker.log.held_files import HeldForNow
from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.broker.log.segment import LogSegment
from pykbroker.isolation.kit import get_logger
from pykbroker.isolation.unpatched import exists
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.system.paths import native

logger = get_logger(__name__)
MEGABYTE = 1024 * 1024
# Kafka's limit on the offset map of one cleaner thread.
MAX_OFFSET_MAP_BYTES = 2**31 - 1

# A generator that yields jobs and is sent their results.
Steps = Generator[Callable[[], Any], Any]


class CleanerConfig(Protocol):
    """The cleaner's broker configs, which can change at runtime."""

    @property
    def log_cleaner_threads(self) -> int: ...
    @property
    def log_cleaner_dedupe_buffer_size(self) -> int: ...
    @property
    def log_cleaner_io_buffer_load_factor(self) -> float: ...
    @property
    def log_cleaner_io_buffer_size(self) -> int: ...
    @property
    def log_cleaner_io_max_bytes_per_second(self) -> float: ...
    @property
    def log_cleaner_backoff_ms(self) -> int: ...


class Cleaning:
    """One cleaning of a log, from building the offset map to the last segment swap."""

    def __init__(
        self,
        candidate: LogToClean,
        config: CleanerConfig,
        pace: Callable[[int], None],
        *,
        max_segment_bytes: int = INT32_MAX,
        keeps_deletes: bool = False,
    ) -> None:
        """Raises ValueError when the map is too small for even one key."""
        self._log = candidate.log
        self._candidate = candidate
        self._keeps_deletes = keeps_deletes
        self._generation = candidate.log.cleaning.generation
        memory = min(config.log_cleaner_dedupe_buffer_size // config.log_cleaner_threads, MAX_OFFSET_MAP_BYTES)
        max_keys = candidate.first_uncleanable - candidate.first_dirty
        self._cleaner = Cleaner(
            candidate.log.files,
            map_for(memory, config.log_cleaner_io_buffer_load_factor, max_keys),
            candidate.first_dirty,
            io_buffer_size=max(config.log_cleaner_io_buffer_size // config.log_cleaner_threads // 2, 1),
            pace=pace,
            max_segment_bytes=max_segment_bytes,
            max_record_bytes=candidate.log.config.max_decompressed_message_bytes,
        )

    def steps(self) -> Steps:
        """Yields the jobs of the cleaning.

        This generator and its jobs may raise CleaningAborted, OSError, KafkaError or CorruptIndex.
        """
        log, candidate = self._log, self._candidate
        began = log.clock.monotonic()
        round_ = self._round()
        aborted = log.aborted_transactions(log.segments[0].base_offset, candidate.first_uncleanable)
        # Flush first: a batch may only be removed once the newer batch that supersedes it is durable.
        end, truncations = log.log_end_offset, log.truncations
        yield log.flush_job(end)
        self._check()
        if log.truncations == truncations:
            log.flushed(end)
        end_offset = yield self._map_job(round_, aborted)
        transactions = CleanedTransactions(aborted)
        for group in self._groups(end_offset):
            self._check()
            cleaned = yield partial(self._cleaner.clean_group, round_, self._sources(group), transactions)
            deleted = self._swap(cleaned, group)
            yield partial(log.files.fsync_directory, log.directory)
            log.doom(deleted)
        self._check()
        log.cleaning.first_dirty_offset = end_offset
        self._log_summary(end_offset, log.clock.monotonic() - began)

    def _map_job(self, round_: Round, aborted: Sequence[AbortedTransaction]) -> Callable[[], int]:
        """Returns a job that builds the offset map. The job returns the first offset that the map does not cover."""
        start = round_.first_dirty
        # Skip transactions that ended before `start`. The job does not read their markers, so it would treat them as
        # still open.
        relevant = [transaction for transaction in aborted if transaction.last_offset >= start]
        dirty = segments_between(self._log, start, round_.first_uncleanable)
        sources = self._sources(dirty)
        if sources:
            sources[0] = sources[0]._replace(position=dirty[0].offset_index.lookup(start))
            dirty[0].release()
        return partial(self._cleaner.build_offset_map, round_, sources, CleanedTransactions(relevant))

    def _round(self) -> Round:
        log, candidate = self._log, self._candidate
        clean = segments_between(log, 0, candidate.first_dirty)
        retention = log.config.delete_retention_ms
        return Round(
            directory=log.directory,
            config=log.config,
            first_dirty=candidate.first_dirty,
            first_uncleanable=candidate.first_uncleanable,
            high_watermark=log.high_watermark,
            now_ms=self._log.clock.wall_ms(),
            legacy_horizon_ms=clean[-1].last_modified_ms() - retention if clean else 0,
            producers={
                producer_id: LastRecord(entry.batches[-1].last_offset if entry.batches else -1, entry.epoch)
                for producer_id, entry in log.producer_state.producers.items()
            },
            keeps_deletes=self._keeps_deletes,
        )

    def _groups(self, end_offset: int) -> list[list[LogSegment]]:
        segments = {segment.base_offset: segment for segment in segments_between(self._log, 0, end_offset)}
        following = [*list(segments)[1:], self._candidate.first_uncleanable]
        sizes = [
            Sizes(base, next_base - 1, segment.size, *self._index_sizes(segment))
            for (base, segment), next_base in zip(segments.items(), following, strict=True)
        ]
        config = self._log.config
        groups = group_sizes(sizes, config.segment_bytes, config.segment_index_bytes)
        return [[segments[source.base_offset] for source in group] for group in groups]

    def _index_sizes(self, segment: LogSegment) -> tuple[int, int]:
        return self._size_of(segment.offset_index.path), self._size_of(segment.time_index.path)

    def _size_of(self, path: str) -> int:
        return self._log.files.size_of(path) if exists(native(path)) else 0

    def _sources(self, segments: Sequence[LogSegment]) -> list[SourceSegment]:
        log = self._log
        next_base = {segment: following.base_offset for segment, following in pairwise(log.segments)}
        return [
            SourceSegment(log.directory, segment.base_offset, segment.size, next_base[segment]) for segment in segments
        ]

    def _swap(self, cleaned: list[CleanedSegment], group: list[LogSegment]) -> list[str]:
        if not self._is_current(group):
            for segment in cleaned:
                segment.discard()
            raise CleaningAborted
        if not all(segment.can_be_deleted() for segment in group):
            for segment in cleaned:
                segment.discard()
            raise HeldForNow("another program has a segment open")
        return swap_in(self._log, cleaned, group)

    def _check(self) -> None:
        if not self._is_current(()):
            raise CleaningAborted

    def _is_current(self, group: Sequence[LogSegment]) -> bool:
        log = self._log
        return log.cleaning.generation == self._generation and set(group).issubset(log.segments)

    def _log_summary(self, end_offset: int, seconds: float) -> None:
        stats = self._cleaner.stats
        logger.info(
            "Cleaned %s (offsets %d to %d) in %.1f s: from %.1f MB (%d records) to %.1f MB (%d records)",
            self._log.topic_partition,
            self._candidate.first_dirty,
            end_offset,
            seconds,
            stats.bytes_read / MEGABYTE,
            stats.records_read,
            stats.bytes_written / MEGABYTE,
            stats.records_kept,
        )
        if stats.invalid:
            logger.warning("Found %d records without a key in %s", stats.invalid, self._log.topic_partition)
