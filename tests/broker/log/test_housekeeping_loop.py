"""The scheduled log jobs: each job alone, and the whole schedule in virtual time."""

import errno
import os
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import trio
from trio.testing import MockClock

from pykbroker.broker.log.directory.offset_checkpoints import CheckpointWrite, OffsetCheckpoints
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.housekeeping_loop import MAX_PAUSE_SECONDS, Housekeeping, Job, flush
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.ids import TopicPartition
from tests.broker.log.test_log_manager import RECOVERY, START, WATERMARK, LogStore
from tests.support.topic_logs import NOW, append, batch
from tests.support.waiting import run_tasks_until

BATCH_BYTES = len(batch())


class Schedule:
    log_initial_task_delay_ms = 30_000
    log_retention_check_interval_ms = 300_000
    log_flush_scheduler_interval_ms = 2**63 - 1
    log_flush_offset_checkpoint_interval_ms = 60_000
    log_flush_start_offset_checkpoint_interval_ms = 60_000
    replica_high_watermark_checkpoint_interval_ms = 5_000
    producer_id_expiration_check_interval_ms = 600_000


@pytest.fixture
def store(tmp_path: Path) -> Iterator[LogStore]:
    store = LogStore(tmp_path / "data", segment_bytes=2 * BATCH_BYTES, retention_ms=1000, flush_ms=1000)
    store.create(batches=5)
    yield store
    store.manager.release()


@pytest.fixture
def housekeeping(store: LogStore) -> Housekeeping:
    return Housekeeping(store.manager, Schedule())


def log_of(store: LogStore) -> UnifiedLog:
    log = store.manager.get(TopicPartition("t", 0))
    assert log is not None
    return log


async def test_retention_removes_segments_and_deletes_their_files_after_a_delay(
    store: LogStore, housekeeping: Housekeeping
) -> None:
    log = log_of(store)
    store.clock.advance(2)
    await housekeeping.apply_retention()
    assert (log.log_start_offset, log.log_end_offset) == (5, 5)
    deleted = [name for name in os.listdir(log.directory) if name.endswith(".deleted")]
    assert len(deleted) == 9
    store.clock.advance(59)
    await housekeeping.remove_deleted()
    assert len([name for name in os.listdir(log.directory) if name.endswith(".deleted")]) == 9
    store.clock.advance(1)
    await housekeeping.remove_deleted()
    assert not [name for name in os.listdir(log.directory) if name.endswith(".deleted")]


async def test_deleted_log_directory_is_removed_after_a_delay(store: LogStore, housekeeping: Housekeeping) -> None:
    store.manager.delete(TopicPartition("t", 0))
    await housekeeping.remove_deleted()
    assert [name for name in os.listdir(store.paths[0]) if name.endswith("-delete")]
    store.clock.advance(60)
    await housekeeping.remove_deleted()
    assert not [name for name in os.listdir(store.paths[0]) if name.startswith("t-")]


async def test_sealed_segments_are_flushed_before_the_checkpoint(store: LogStore, housekeeping: Housekeeping) -> None:
    """Recovery can then start at the active segment."""
    await housekeeping.checkpoint_recovery_points()
    assert log_of(store).recovery_point == 4
    assert (store.paths[0] / RECOVERY).read_text() == "0\n1\nt 0 4\n"


class SlowDisk(Files):
    """Blocks each fsync until `is_ready` is set."""

    def __init__(self) -> None:
        self.is_asked = trio.Event()
        self.is_ready = threading.Event()

    def fsync(self, fd: int) -> None:
        trio.from_thread.run_sync(self.is_asked.set)  # raises if called on the event loop thread
        assert self.is_ready.wait(60)


@pytest.mark.parametrize("name", ["recovery_points", "high_watermarks", "log_start_offsets"])
async def test_checkpoint_fsync_does_not_block_the_event_loop(
    name: str, store: LogStore, housekeeping: Housekeeping
) -> None:
    log = log_of(store)
    log.increment_log_start_offset(2)
    disk = SlowDisk()
    store.manager.directories[0].checkpoints = OffsetCheckpoints(disk, str(store.paths[0]))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(getattr(housekeeping, f"checkpoint_{name}"))
        await disk.is_asked.wait()
        append(log, batch())
        disk.is_ready.set()
    expected = {"recovery_points": 4, "high_watermarks": 5, "log_start_offsets": 2}[name]
    file = {"recovery_points": RECOVERY, "high_watermarks": WATERMARK, "log_start_offsets": START}[name]
    assert (store.paths[0] / file).read_text() == f"0\n1\nt 0 {expected}\n"


async def test_rolls_share_a_prompt_flush_that_does_not_stall_retention(
    store: LogStore, monkeypatch: pytest.MonkeyPatch, mock_clock: MockClock
) -> None:
    log = log_of(store)
    disk = SlowDisk()
    flushes: list[int] = []
    async with trio.open_nursery() as nursery:
        nursery.start_soon(Housekeeping(store.manager, Schedule(), flushes_rolls=True).run)
        await run_tasks_until(lambda: log.recovery_point == 4)

        def flush_job(offset: int) -> Callable[[], None]:
            flushes.append(offset)
            return lambda: disk.fsync(0)

        monkeypatch.setattr(log, "flush_job", flush_job)
        log.config.flush_ms = 2**63 - 1
        for _ in range(2):
            append(log, batch())
        await disk.is_asked.wait()
        for _ in range(6):
            append(log, batch())
        for seconds in (30, 300):
            mock_clock.jump(seconds)
            store.clock.advance(2 if seconds == 300 else 0)
            await run_tasks_until(lambda: (store.paths[0] / WATERMARK).exists())
        await run_tasks_until(lambda: log.log_start_offset == 13)
        assert flushes == [6]
        for _ in range(5):
            append(log, batch())
        disk.is_ready.set()
        await run_tasks_until(lambda: log.running_flush is None)
        await trio.testing.wait_all_tasks_blocked()
        assert flushes == [6], "a slow flush is followed by a pause"
        mock_clock.jump(MAX_PAUSE_SECONDS)
        await run_tasks_until(lambda: log.recovery_point == 17)
        nursery.cancel_scope.cancel()
    assert flushes == [6, 17]


async def test_delayed_checkpoint_write_does_not_overwrite_a_newer_one(store: LogStore) -> None:
    """The log is truncated while a thread is about to write its old recovery point."""
    log = log_of(store)
    log.flush()
    (directory,) = store.manager.directories
    late = CheckpointWrite(directory.checkpoints, RECOVERY, store.manager.logs_in(directory))
    store.manager.truncate_to(log, 3)
    late()
    late.written()
    assert (store.paths[0] / RECOVERY).read_text() == "0\n1\nt 0 3\n"


async def test_delayed_checkpoint_write_does_not_apply_to_a_recreated_log(store: LogStore) -> None:
    """The new log must not inherit the recovery point of the deleted log."""
    log = log_of(store)
    log.flush()
    (directory,) = store.manager.directories
    late = CheckpointWrite(directory.checkpoints, RECOVERY, store.manager.logs_in(directory))
    store.manager.delete(log.topic_partition)
    late()
    store.create()
    late.written()
    assert (store.paths[0] / RECOVERY).read_text() == "0\n0\n"


async def test_log_is_flushed_after_flush_ms(store: LogStore, housekeeping: Housekeeping) -> None:
    log = log_of(store)
    await housekeeping.flush_dirty_logs()
    assert log.recovery_point == 0
    store.clock.advance(1)
    await housekeeping.flush_dirty_logs()
    assert (log.recovery_point, log.last_flushed) == (5, store.clock.monotonic())
    append(log, batch())
    await housekeeping.flush_dirty_logs()
    assert log.recovery_point == 5


async def test_flush_does_not_cover_records_appended_during_it(store: LogStore) -> None:
    log = log_of(store)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(flush, log, log.log_end_offset)
        await trio.testing.wait_all_tasks_blocked()
        append(log, batch())
    assert (log.recovery_point, log.log_end_offset) == (5, 6)


@pytest.mark.parametrize("operation", ["fsync", "unlink", "rename"])
async def test_disk_error_takes_the_directory_offline_without_raising(
    operation: str, store: LogStore, housekeeping: Housekeeping
) -> None:
    log = log_of(store)
    if operation == "unlink":
        log.remove_segments(log.segments[:1], NOW)
    store.clock.advance(100)
    store.files.failing[operation] = errno.EIO
    jobs: dict[str, Callable[[], object]] = {
        "fsync": housekeeping.flush_dirty_logs,
        "unlink": housekeeping.remove_deleted,
        "rename": housekeeping.apply_retention,
    }
    await jobs[operation]()
    assert store.failed == [str(store.paths[0])]


async def test_idle_producers_expire(store: LogStore, housekeeping: Housekeeping) -> None:
    log = log_of(store)
    append(log, batch(producer_id=7, producer_epoch=0, base_sequence=0), origin="client")
    housekeeping.expire_producers()
    assert set(log.producer_state.producers) == {7}
    store.clock.advance(86_400)
    housekeeping.expire_producers()
    assert log.producer_state.producers == {}


class RecordingHousekeeping(Housekeeping):
    """Records when each job would run, instead of running it."""

    def jobs(self) -> list[Job]:
        self.ran: dict[str, list[float]] = {}
        return [job._replace(do=self.note(getattr(job.do, "__name__", ""))) for job in super().jobs()]

    def note(self, name: str) -> Callable[[], object]:
        return lambda: self.ran.setdefault(name, []).append(trio.current_time() - self.began)

    began = 0.0


async def test_retention_runs_on_a_broker_that_restarts_often(store: LogStore, autojump_clock: MockClock) -> None:
    """The broker runs for only one minute, and the retention check interval is five minutes."""
    housekeeping = RecordingHousekeeping(store.manager, Schedule())
    housekeeping.began = trio.current_time()
    with trio.move_on_after(60):
        await housekeeping.run()
    assert housekeeping.ran["apply_retention"] == [30]


async def test_jobs_run_at_their_configured_intervals(store: LogStore, autojump_clock: MockClock) -> None:
    housekeeping = RecordingHousekeeping(store.manager, Schedule())
    housekeeping.began = trio.current_time()
    with trio.move_on_after(631):
        await housekeeping.run()
    assert housekeeping.ran["apply_retention"] == [30, 330, 630]
    assert housekeeping.ran["checkpoint_recovery_points"] == [30 + 60 * number for number in range(11)]
    assert housekeeping.ran["checkpoint_log_start_offsets"] == housekeeping.ran["checkpoint_recovery_points"]
    assert housekeeping.ran["checkpoint_high_watermarks"] == [5 + 5 * number for number in range(126)]
    assert housekeeping.ran["expire_producers"] == [600]
    assert housekeeping.ran["remove_deleted"] == [30 + 30 * number for number in range(21)]
    assert housekeeping.ran["flush_dirty_logs"] == [30]


async def test_zero_initial_delay_does_not_cause_a_busy_loop(store: LogStore, autojump_clock: MockClock) -> None:
    schedule = Schedule()
    schedule.log_initial_task_delay_ms = 0
    housekeeping = RecordingHousekeeping(store.manager, schedule)
    housekeeping.began = trio.current_time()
    with trio.move_on_after(2.5):
        await housekeeping.run()
    assert housekeeping.ran["remove_deleted"] == [0, 1, 2]


async def test_a_moved_log_start_is_stored_with_the_watermarks(store: LogStore, housekeeping: Housekeeping) -> None:
    log_of(store).increment_log_start_offset(1)
    await housekeeping.checkpoint_high_watermarks()
    assert (store.paths[0] / START).read_text() == "0\n1\nt 0 1\n"
