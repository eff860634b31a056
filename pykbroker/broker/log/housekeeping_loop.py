"""Periodic log tasks: flushes, retention, checkpoints, producer expiry, removal of deleted files.

One task runs them all, a second one flushes rolled segments, and a third one watches the files. The slow parts (fsync,
unlink) run in a thread on immutable lists. (LogManager.startup)
"""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple, Protocol

import trio

from pykbroker import system
from pykbroker.broker.log.directory import checkpoints
from pykbroker.broker.log.directory.offset_checkpoints import CheckpointWrite
from pykbroker.broker.log.file_watch_loop import FileWatch
from pykbroker.broker.log.flush_loop import flush_below
from pykbroker.broker.log.held_files import FileHeld
from pykbroker.broker.log.log_manager import LogDirectory, LogManager
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import clients_wall_ms
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger, is_in_kit

if TYPE_CHECKING:
    from pykbroker.broker.log.directory.space import Growth

logger = get_logger(__name__)
MIN_REMOVAL_INTERVAL_MS = 1000  # The interval needs a lower bound, because log.initial.task.delay.ms may be 0.
HELD_RETRY_MS = 1000
SPACE_CHECK_MS = 30_000
PASSES_PER_WAKE = 16  # of the event loop; a replicated write needs about that many
PAUSE_PER_FLUSH_TIME = 20
MAX_PAUSE_SECONDS = 1.0


class Schedule(Protocol):
    """The broker configs that schedule the periodic tasks, in milliseconds."""

    @property
    def log_initial_task_delay_ms(self) -> int: ...
    @property
    def log_retention_check_interval_ms(self) -> int: ...
    @property
    def log_flush_scheduler_interval_ms(self) -> int: ...
    @property
    def log_flush_offset_checkpoint_interval_ms(self) -> int: ...
    @property
    def log_flush_start_offset_checkpoint_interval_ms(self) -> int: ...
    @property
    def replica_high_watermark_checkpoint_interval_ms(self) -> int: ...
    @property
    def producer_id_expiration_check_interval_ms(self) -> int: ...


class Job(NamedTuple):
    """A periodic task. `first` is the initial delay and `interval` the period, in milliseconds. `do` may be async."""

    first: float
    interval: float
    do: Callable[[], object]


class RolledSegments:
    """Flushes rolled segments, one log at a time. The rolls of a waiting log share a flush (UnifiedLog.roll)."""

    def __init__(self, logs: LogManager) -> None:
        self._logs = logs
        self._waiting: dict[TopicPartition, None] = {}
        self._wake = trio.Event()

    def add(self, tp: TopicPartition) -> None:
        self._waiting[tp] = None
        self._wake.set()

    def add_all(self) -> None:
        for log in self._logs.awake():
            if log.recovery_point < log.active.base_offset:
                self.add(log.topic_partition)

    async def run(self) -> None:
        """Flushes until cancelled, beginning with the segments that a killed broker left unflushed."""
        self._logs.on_roll = self.add
        self.add_all()
        while True:
            await self._wake.wait()
            self._wake, began = trio.Event(), trio.current_time()
            for tp in list(self._waiting):
                del self._waiting[tp]
                if (log := self._logs.get(tp)) is not None:
                    await flush_sealed(log)
                await trio.lowlevel.checkpoint()
            # An fsync also delays the event loop's own file operations, so frequent rolls are flushed together.
            await trio.sleep(min((trio.current_time() - began) * PAUSE_PER_FLUSH_TIME, MAX_PAUSE_SECONDS))


class Housekeeping:
    """Runs the periodic jobs in one task, which sleeps until the next job is due."""

    def __init__(self, logs: LogManager, schedule: Schedule, *, flushes_rolls: bool = False) -> None:
        """Without `flushes_rolls`, a rolled segment is flushed only before the next recovery point checkpoint."""
        self.logs = logs
        self._rolled = RolledSegments(logs) if flushes_rolls else None
        self.schedule = schedule
        self.watch = None if is_in_kit() else FileWatch(logs)
        self._growth: dict[str, Growth] = {}

    def jobs(self) -> list[Job]:
        """Returns the periodic jobs.

        Most jobs run for the first time soon after startup, so that they also run on a broker that restarts often.
        """
        schedule = self.schedule
        soon = schedule.log_initial_task_delay_ms
        watermarks = schedule.replica_high_watermark_checkpoint_interval_ms
        expiration = schedule.producer_id_expiration_check_interval_ms
        return [
            Job(soon, schedule.log_retention_check_interval_ms, self.apply_retention),
            Job(soon, schedule.log_flush_scheduler_interval_ms, self.flush_dirty_logs),
            Job(soon, schedule.log_flush_offset_checkpoint_interval_ms, self.checkpoint_recovery_points),
            Job(soon, schedule.log_flush_start_offset_checkpoint_interval_ms, self.checkpoint_log_start_offsets),
            Job(watermarks, watermarks, self.checkpoint_high_watermarks),
            Job(expiration, expiration, self.expire_producers),
            Job(soon, max(soon, MIN_REMOVAL_INTERVAL_MS), self.remove_deleted),
            *([] if is_in_kit() else [Job(SPACE_CHECK_MS, SPACE_CHECK_MS, self.check_space)]),
            *([Job(HELD_RETRY_MS, HELD_RETRY_MS, self.logs.retry_held)] if system.FILES_CAN_BE_HELD else []),
        ]

    async def run(self) -> None:
        """Runs the jobs until cancelled."""
        async with trio.open_nursery() as nursery:
            if self.watch is not None:
                nursery.start_soon(self.watch.run, name="file watch")
            if self._rolled is not None:
                nursery.start_soon(self._rolled.run, name="flushes of rolled segments")
            await self._run_jobs()

    async def _run_jobs(self) -> None:
        jobs = self.jobs()
        start = trio.current_time()
        due = [start + job.first / 1000 for job in jobs]
        while True:
            # Sleep at most an hour at a time, because an interval may be as large as int64.
            await trio.sleep_until(min(*due, trio.current_time() + 3600))
            now = trio.current_time()
            for index, job in enumerate(jobs):
                if due[index] <= now:
                    result = job.do()
                    if result is not None:
                        await result  # type: ignore[misc]
                    due[index] = trio.current_time() + job.interval / 1000

    async def apply_retention(self) -> None:
        now_ms = self.logs.clock.wall_ms()
        await wake_in_turns(self.logs, now_ms)
        for log in self.logs.awake():
            if log.cleaning.is_in_progress:
                continue  # The log is being cleaned. The cleaner applies retention when it finishes.
            try:
                log.delete_old_segments(now_ms)
            except OSError as error:
                log.on_io_error(error)
            await trio.lowlevel.checkpoint()

    async def flush_dirty_logs(self) -> None:
        """Flushes the logs that have unflushed data and were not flushed for flush.ms."""
        now = self.logs.clock.monotonic()
        for log in self.logs.awake():
            if log.recovery_point < log.log_end_offset and (now - log.last_flushed) * 1000 >= log.config.flush_ms:
                await flush(log, log.log_end_offset)

    async def checkpoint_recovery_points(self) -> None:
        """Has the sealed segments flushed, so that recovery can skip them, and writes the checkpoint."""
        if self._rolled is not None:
            self._rolled.add_all()  # retries the flushes that failed because a file could not be opened
        else:
            for log in self.logs.awake():
                await flush_sealed(log)
        await add_resume_points(self.logs)
        await write_checkpoint(self.logs, checkpoints.RECOVERY_POINT)

    async def checkpoint_log_start_offsets(self) -> None:
        await write_checkpoint(self.logs, checkpoints.LOG_START_OFFSET)

    async def checkpoint_high_watermarks(self) -> None:
        await write_checkpoint(self.logs, checkpoints.HIGH_WATERMARK)

    def expire_producers(self) -> None:
        now_ms = clients_wall_ms(self.logs.clock)
        for log in self.logs.awake():
            log.producer_state.expire(now_ms)

    async def check_space(self) -> None:
        from pykbroker.broker.log.directory.space import Growth

        for directory in [candidate for candidate in self.logs.directories if candidate.is_online]:
            try:
                total, free = await trio.to_thread.run_sync(system.disk_space, directory.path)
            # The directory stays online, because only a failed read or write takes it offline.
            except OSError as error:
                logger.debug("The free space of %s is unknown: %s", directory.path, error)
                continue
            growth = self._growth.setdefault(directory.path, Growth(directory.path))
            growth.check(self.logs.clock.monotonic(), total, free, self.logs.logs_in(directory))

    async def remove_deleted(self) -> None:
        """Removes the files that were marked as deleted at least file.delete.delay.ms ago."""
        now = self.logs.clock.monotonic()
        if any(when <= now for when, _ in self.logs.directories_to_delete):
            await trio.to_thread.run_sync(self.logs.remove_deleted_directories, now)
        for log in self.logs.awake():
            paths = log.take_due_deletions(now)
            if paths:
                await unlink(log, paths)


async def wake_in_turns(logs: LogManager, due_at_ms: int | None = None) -> None:
    """Wakes the dormant topics while clients are served. all() would block the event loop until all are awake."""
    for _ in logs.dormancy.waking(due_at_ms) if logs.dormancy is not None else ():
        for _ in range(PASSES_PER_WAKE):
            await trio.lowlevel.checkpoint()


async def save_start_offsets(logs: LogManager, partitions: Iterable[TopicPartition]) -> None:
    """Checkpoints the log start offsets that have moved. A directory in which that fails goes offline."""
    stale = set()
    for tp in partitions:
        log, directory = logs.get(tp), logs.directory_of(tp)
        if log is not None and directory is not None and directory.checkpoints.lacks_start_of(log):
            stale.add(directory)
    await write_checkpoint(logs, checkpoints.LOG_START_OFFSET, [each for each in logs.directories if each in stale])


async def save_recovery_point(logs: LogManager, tp: TopicPartition) -> None:
    """Checkpoints how far a log is flushed, so that recovery cannot take damage before that point for a torn write."""
    if (directory := logs.directory_of(tp)) is not None:
        await write_checkpoint(logs, checkpoints.RECOVERY_POINT, [directory])


async def write_checkpoint(logs: LogManager, name: str, directories: Sequence[LogDirectory] | None = None) -> None:
    """Writes the checkpoint `name` in each online directory, or only in `directories`, using a thread."""
    for directory in list(logs.directories) if directories is None else directories:
        if not directory.is_online:
            continue
        write = CheckpointWrite(directory.checkpoints, name, logs.logs_in(directory))
        try:
            await trio.to_thread.run_sync(write)
        except FileHeld:
            continue  # The error was already logged, and the checkpoint is written again after the next interval.
        except OSError as error:
            logs.fail(directory, error)
        else:
            write.written()


async def unlink(log: UnifiedLog, paths: Sequence[str]) -> None:
    def still_held() -> list[str]:
        return [path for path in paths if not log.files.discard(path)]

    try:
        log.doom(await trio.to_thread.run_sync(still_held))
    except OSError as error:
        log.on_io_error(error)


async def flush_sealed(log: UnifiedLog) -> None:
    if log.recovery_point < log.active.base_offset:
        await flush(log, log.active.base_offset)


async def add_resume_points(logs: LogManager) -> None:
    from pykbroker.broker.log import resume_point

    for log in logs.awake():
        if not resume_point.is_due(log) or logs.get(log.topic_partition) is not log:
            continue
        try:
            resume_point.mark(log)
        except FileHeld:
            continue  # The error was already logged, and the point is still due at the next checkpoint.
        except OSError as error:
            log.on_io_error(error)
        else:
            await flush(log, log.log_end_offset)


async def flush(log: UnifiedLog, offset: int) -> None:
    """Syncs all offsets below `offset` in a thread, then advances the recovery point."""
    with suppress(KafkaError):  # the log has already reported the error through on_io_error()
        await flush_below(log, offset)
