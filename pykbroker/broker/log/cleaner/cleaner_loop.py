"""Cleans compacted logs, dirtiest first. (LogCleaner, CleanerThread)

The slow jobs of a cleaning run in a thread. The steps between them run on the event loop.
"""

from collections.abc import Callable
from contextlib import suppress
from threading import Event
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.log.cleaner.manager import LogToClean, dirtiest_log
from pykbroker.broker.log.cleaner.state import CleaningAborted
from pykbroker.broker.log.cleaner.throttler import Throttler
from pykbroker.broker.log.directory import checkpoints
from pykbroker.broker.log.held_files import HeldForNow
from pykbroker.broker.log.housekeeping_loop import flush_sealed, wake_in_turns, write_checkpoint
from pykbroker.broker.log.index.sparse_index import CorruptIndex
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.system.threads import SHORT_TURNS

if TYPE_CHECKING:
    from pykbroker.broker.log.cleaner.cleaning import CleanerConfig, Steps

logger = get_logger(__name__)
_CHECK_BYTES = 64 * 1024
# A throttled thread sleeps in slices of this length, so that it notices a changed rate.
MAX_PAUSE_SECONDS = 0.5


class CleanerLoop:
    """Runs up to log.cleaner.threads cleanings concurrently."""

    def __init__(self, logs: LogManager, config: Callable[[], CleanerConfig]) -> None:
        self.logs = logs
        self._config = config
        self._running = 0
        self._throttler = Throttler(config().log_cleaner_io_max_bytes_per_second, logs.clock)
        self._changed = trio.Event()
        self._written: dict[TopicPartition, int] = {}

    async def run(self) -> None:
        """Cleans logs until cancelled."""
        async with trio.open_nursery() as nursery:
            while True:
                config = self._config()
                self._changed = trio.Event()
                if self._has_news():  # The checkpoint is rarely stale here: only after a log was deleted or truncated.
                    await write_checkpoint(self.logs, checkpoints.CLEANER_OFFSET)
                while self._running < config.log_cleaner_threads and (candidate := self.next_log()) is not None:
                    nursery.start_soon(self.clean, candidate)
                with trio.move_on_after(max(config.log_cleaner_backoff_ms, 1) / 1000):
                    await self._changed.wait()
                await wake_in_turns(self.logs, self.logs.clock.wall_ms())
                self._apply_retention()

    def _apply_retention(self) -> None:
        """Applies retention to compacted logs, so that the `compact,delete` policy takes effect soon after startup."""
        now_ms = self.logs.clock.wall_ms()
        for log in self.logs.awake():
            policy = log.config.cleanup_policy
            may_delete = "delete" in policy or len(log.segments) > 1
            if "compact" in policy and may_delete and not log.cleaning.is_in_progress:
                try:
                    log.delete_old_segments(now_ms)
                except OSError as error:
                    log.on_io_error(error)

    def reconfigure(self) -> None:
        """Applies changed cleaner configs immediately. A new rate also applies to threads that are being throttled."""
        self._throttler.rate = self._config().log_cleaner_io_max_bytes_per_second
        self._changed.set()

    def next_log(self) -> LogToClean | None:
        """Returns the dirtiest log that is due for cleaning, if any, and marks it as in progress."""
        candidate = dirtiest_log(self.logs.awake(), self.logs.clock.wall_ms())
        if candidate is not None:
            candidate.log.cleaning.is_in_progress = True
            self._running += 1
        return candidate

    def keeps_deletes(self, log: UnifiedLog) -> bool:
        """Returns whether tombstones and transaction markers stay although their delete horizon has passed."""
        return False

    async def clean(self, candidate: LogToClean) -> None:
        """Cleans one log. If the cleaning fails, marks the log as uncleanable instead of raising."""
        stop = Event()
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(_set_when_cancelled, stop)
                with SHORT_TURNS:
                    await self._try_to_clean(candidate, stop)
                nursery.cancel_scope.cancel()
        finally:
            candidate.log.cleaning.is_in_progress = False
            self._running -= 1
            self._changed.set()

    async def _try_to_clean(self, candidate: LogToClean, stop: Event) -> None:
        # Imported lazily for faster startup: most brokers have nothing to clean.
        from pykbroker.broker.log.cleaner.cleaning import Cleaning

        log = candidate.log
        generation = log.cleaning.generation
        try:
            cleaning = Cleaning(candidate, self._config(), self._pace(log, stop), keeps_deletes=self.keeps_deletes(log))
            # Recovery would take a gap above the checkpointed recovery point for lost records.
            await flush_sealed(log)
            await write_checkpoint(self.logs, checkpoints.RECOVERY_POINT)
            await _run(cleaning.steps())
            log.delete_old_segments(self.logs.clock.wall_ms())
            if self._has_news():
                await write_checkpoint(self.logs, checkpoints.CLEANER_OFFSET)
        except CleaningAborted:
            logger.info("Cleaning of %s was aborted", log.topic_partition)
        except HeldForNow as error:
            logger.info("Cleaning of %s is postponed: %s", log.topic_partition, error)
            await trio.sleep(self._config().log_cleaner_backoff_ms / 1000)
        except OSError as error:
            if log.cleaning.generation == generation:
                log.on_io_error(error)
        except (KafkaError, CorruptIndex, ValueError) as error:
            log.cleaning.is_uncleanable = True
            logger.warning("Cannot clean %s, marking it as uncleanable: %s", log.topic_partition, error)
            drop_traceback(error)
            await _report_damage(log)
        except Exception:
            log.cleaning.is_uncleanable = True
            logger.exception("Cleaning of %s failed, marking it as uncleanable", log.topic_partition)

    def _has_news(self) -> bool:
        """Returns whether the cleaner's checkpoint is stale, because a first dirty offset changed since the last call.

        Deleting or truncating a log counts as a change, because new data under that log's name must be treated as
        dirty.
        """
        offsets = {log: log.cleaning.first_dirty_offset for log in self.logs.awake()}
        known = {log.topic_partition: offset for log, offset in offsets.items() if offset is not None}
        before, self._written = self._written, known
        return known != before

    def _pace(self, log: UnifiedLog, stop: Event) -> Callable[[int], None]:
        state, generation, throttler = log.cleaning, log.cleaning.generation, self._throttler

        def pace(count: int) -> None:
            rest = throttler.rest_after(count)
            rate = throttler.rate
            while rest > 0 and throttler.rate == rate and not stop.wait(min(rest, MAX_PAUSE_SECONDS)):
                rest -= MAX_PAUSE_SECONDS
            if stop.is_set() or state.generation != generation:
                raise CleaningAborted

        return pace


async def _run(steps: Steps) -> None:
    job = next(steps, None)
    while job is not None:
        result = await trio.to_thread.run_sync(job)
        try:
            job = steps.send(result)
        except StopIteration:
            return


async def _report_damage(log: UnifiedLog) -> None:
    """Informs `why` of the first damaged batch, if there is one."""
    from pykbroker.broker.log.records.stored import offset_after, read_sound

    offset = log.log_start_offset
    with suppress(KafkaError):  # read_sound() has reported the damage, or else the log is gone
        while offset < log.active.base_offset and (data := read_sound(log, offset, _CHECK_BYTES)):
            offset = offset_after(data)
            await trio.lowlevel.checkpoint()


async def _set_when_cancelled(stop: Event) -> None:
    """Sets `stop` when this task is cancelled, because the cleaner's thread cannot be cancelled directly."""
    try:
        await trio.sleep_forever()
    finally:
        stop.set()
