"""The cleaner task: scheduling, its checkpoint file, and its handling of failures."""

import errno
import logging
import sys
import threading
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from pykbroker.broker.log.cleaner.cleaner_loop import CleanerLoop
from pykbroker.broker.log.housekeeping_loop import Housekeeping
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.events.damage import BatchDamaged
from pykbroker.events.journal import JOURNAL, Journal
from pykbroker.ids import TopicPartition
from tests.broker.log.cleaner.cleaners import CleanerSettings, put, records
from tests.broker.log.inspection.checking import flip
from tests.broker.log.test_housekeeping_loop import Schedule
from tests.broker.log.test_log_manager import LogStore
from tests.support.topic_logs import NOW
from tests.support.waiting import run_tasks_until

TP = TopicPartition("t", 0)
CHECKPOINT = "cleaner-offset-checkpoint"


def fill(store: LogStore, tp: TopicPartition = TP, records: int = 4) -> UnifiedLog:
    store.create(tp)
    log = store.manager.get(tp)
    assert log is not None
    for number in range(records):
        put(log, (b"k", b"%d" % number), timestamp=NOW)
    log.roll(NOW)
    return log


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[LogStore]:
    store = LogStore(tmp_path / "data", cleanup_policy=["compact"], segment_bytes=200)
    yield store
    store.manager.release()


def offsets(log: UnifiedLog) -> list[int]:
    return [record.offset for record in records(log)]


def cleaned_files(log: UnifiedLog) -> list[Path]:
    return list(Path(log.directory).glob("*.cleaned"))


def damage(log: UnifiedLog, bits: int = 0xFF) -> bytes:
    """Flips bits in the first record and returns the new content of the file."""
    path = Path(log.segments[0].path(".log"))
    data = bytearray(path.read_bytes())
    data[65] ^= bits
    path.write_bytes(data)
    return bytes(data)


async def clean_once(cleaner: CleanerLoop) -> bool:
    found = cleaner.next_log()
    if found is None:
        return False
    await cleaner.clean(found)
    return True


async def test_cleaning_writes_the_cleaner_offset_checkpoint(store: LogStore, caplog: pytest.LogCaptureFixture) -> None:
    log = fill(store)
    cleaner = CleanerLoop(store.manager, CleanerSettings)
    with caplog.at_level(logging.INFO):
        assert await clean_once(cleaner)
    assert offsets(log) == [3]
    assert (store.paths[0] / CHECKPOINT).read_text() == "0\n1\nt 0 4\n"
    assert not log.cleaning.is_in_progress
    assert "Cleaned t-0 (offsets 0 to 4)" in caplog.text
    assert not await clean_once(cleaner), "nothing is dirty any more"
    again = store.restart().get(TP)
    assert again is not None
    assert again.cleaning.first_dirty_offset == 4


async def test_cleaner_cleans_every_dirty_log_and_then_backs_off(store: LogStore, mock_clock: MockClock) -> None:
    logs = [fill(store, TopicPartition("t", number)) for number in range(3)]
    cleaner = CleanerLoop(store.manager, CleanerSettings)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cleaner.run)
        await run_tasks_until(lambda: all(log.cleaning.first_dirty_offset == 4 for log in logs))
        await run_tasks_until(lambda: not any(log.cleaning.is_in_progress for log in logs))
        await wait_all_tasks_blocked()
        assert [offsets(log) for log in logs] == [[3]] * 3
        for number in range(3):
            put(logs[0], (b"k", b"%d" % number))
        logs[0].roll(NOW)
        await wait_all_tasks_blocked()
        mock_clock.jump(14.9)
        await wait_all_tasks_blocked()
        assert not logs[0].cleaning.is_in_progress
        mock_clock.jump(0.2)
        await run_tasks_until(lambda: logs[0].cleaning.first_dirty_offset == 7)
        assert offsets(logs[0]) == [6]
        nursery.cancel_scope.cancel()


async def test_log_cleaner_threads_sets_the_number_of_concurrent_cleanings(store: LogStore) -> None:
    """Each cleaning gets its share of the buffers."""
    for number in range(3):
        fill(store, TopicPartition("t", number))
    cleaner = CleanerLoop(store.manager, lambda: CleanerSettings(log_cleaner_threads=2))
    barrier = threading.Barrier(2, timeout=60)
    waiting = [barrier.wait, barrier.wait]

    def meeting(log: UnifiedLog, stop: threading.Event) -> Callable[[int], None]:
        """Makes the first two cleanings wait for each other in their first step."""
        once = [waiting.pop()] if waiting else []

        def step(_: int) -> None:
            if once:
                once.pop()()

        return step

    cleaner._pace = meeting
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cleaner.run)
        await run_tasks_until(lambda: all(log.cleaning.first_dirty_offset == 4 for log in store.manager.all()))
        nursery.cancel_scope.cancel()
    assert not barrier.broken


class Paused:
    """A cleaning whose thread blocks until `go_on` is set."""

    def __init__(self, store: LogStore) -> None:
        self.cleaner = CleanerLoop(store.manager, CleanerSettings)
        self.reached = trio.Event()
        self.go_on = threading.Event()
        make_pace = self.cleaner._pace

        def waiting(log: UnifiedLog, stop: threading.Event) -> Any:
            pace = make_pace(log, stop)

            def wait_then_look(count: int) -> None:
                trio.from_thread.run_sync(self.reached.set)
                self.go_on.wait(60)
                pace(count)

            return wait_then_look

        self.cleaner._pace = waiting

    async def begin(self, nursery: trio.Nursery) -> None:
        nursery.start_soon(clean_once, self.cleaner)
        await self.reached.wait()


async def test_truncation_discards_a_running_cleaning(store: LogStore) -> None:
    log = fill(store)
    log.cleaning.first_dirty_offset = 1
    paused = Paused(store)
    async with trio.open_nursery() as nursery:
        await paused.begin(nursery)
        log.truncate_to(1)
        paused.go_on.set()
    assert (offsets(log), log.cleaning.first_dirty_offset, log.cleaning.is_uncleanable) == ([0], 0, False)
    assert not cleaned_files(log)


@pytest.mark.parametrize("how", ["delete", "stray", "offline"])
async def test_log_removed_during_a_cleaning_is_not_marked_uncleanable(
    store: LogStore, how: str, caplog: pytest.LogCaptureFixture
) -> None:
    log = fill(store)
    paused = Paused(store)
    async with trio.open_nursery() as nursery:
        await paused.begin(nursery)
        if how == "delete":
            store.manager.delete(TP)
        elif how == "stray":
            store.manager.mark_stray(TP)
        else:
            store.manager.fail(store.manager.directories[0], OSError(errno.EIO, "broken"))
        paused.go_on.set()
    assert not log.cleaning.is_uncleanable
    assert store.failed == ([str(store.paths[0])] if how == "offline" else [])
    assert "uncleanable" not in caplog.text


async def test_recreated_topic_starts_dirty(store: LogStore) -> None:
    """The new log inherits no cleaning state from the deleted log."""
    fill(store)
    cleaner = CleanerLoop(store.manager, CleanerSettings)
    await clean_once(cleaner)
    store.manager.delete(TP)
    log = fill(store)
    assert log.cleaning.first_dirty_offset is None
    await clean_once(cleaner)
    assert offsets(log) == [3]


async def test_checkpoint_follows_deletions_and_truncations(store: LogStore, mock_clock: MockClock) -> None:
    fill(store)
    other = fill(store, TopicPartition("t", 1))
    checkpoint = store.paths[0] / CHECKPOINT
    async with trio.open_nursery() as nursery:
        nursery.start_soon(CleanerLoop(store.manager, CleanerSettings).run)
        await run_tasks_until(lambda: checkpoint.exists() and checkpoint.read_text() == "0\n2\nt 0 4\nt 1 4\n")
        store.manager.delete(TP)
        other.truncate_to(2)
        await wait_all_tasks_blocked()
        mock_clock.jump(15.1)
        await run_tasks_until(lambda: checkpoint.read_text() == f"0\n1\nt 1 {other.active.base_offset}\n")
        nursery.cancel_scope.cancel()


async def test_retention_waits_for_the_cleaning(store: LogStore) -> None:
    log = fill(store)
    keeper = Housekeeping(store.manager, Schedule())
    paused = Paused(store)
    async with trio.open_nursery() as nursery:
        await paused.begin(nursery)
        log.increment_log_start_offset(3)
        assert sys.getswitchinterval() == pytest.approx(0.0005), "the loop must not wait for the thread"
        before = list(log.segments)
        await keeper.apply_retention()
        assert log.segments == before
        paused.go_on.set()
    assert sys.getswitchinterval() == pytest.approx(0.005)
    assert offsets(log) == [3]
    log.increment_log_start_offset(4)
    await keeper.apply_retention()
    assert offsets(log) == []


async def test_corrupt_log_is_marked_uncleanable_and_other_logs_are_cleaned(
    store: LogStore, caplog: pytest.LogCaptureFixture
) -> None:
    log, other = fill(store), fill(store, TopicPartition("t", 1), records=3)
    data = damage(log)
    cleaner = CleanerLoop(store.manager, CleanerSettings)
    while await clean_once(cleaner):
        pass
    assert offsets(other) == [2]
    assert log.cleaning.is_uncleanable
    lines = [record.message for record in caplog.records if "uncleanable" in record.message]
    assert lines == [
        "Cannot clean t-0, marking it as uncleanable: CORRUPT_MESSAGE: The batch at offset 0 has a wrong checksum"
    ]
    assert damage(log, 0) == data
    assert store.failed == []


async def test_a_damaged_offset_stops_the_cleaning_and_is_reported(store: LogStore) -> None:
    log = fill(store)
    path = Path(log.segments[0].path(".log"))
    flip(path, 6)
    journal = Journal(store.manager.clock)
    JOURNAL.set(journal)
    await clean_once(CleanerLoop(store.manager, CleanerSettings))
    assert log.cleaning.is_uncleanable
    assert [event for _, event in journal.entries] == [BatchDamaged(log.topic_partition, str(path), 0, 0)]


async def test_unexpected_exception_marks_the_log_uncleanable(
    store: LogStore, caplog: pytest.LogCaptureFixture
) -> None:
    log = fill(store)
    cleaner = CleanerLoop(store.manager, CleanerSettings)

    def broken(log: UnifiedLog, stop: threading.Event) -> Callable[[int], None]:
        raise RuntimeError("a defect")

    cleaner._pace = broken
    await clean_once(cleaner)
    assert log.cleaning.is_uncleanable
    assert "a defect" in caplog.text


async def test_map_too_small_for_one_key_marks_the_log_uncleanable(
    store: LogStore, caplog: pytest.LogCaptureFixture
) -> None:
    log = fill(store)
    await clean_once(CleanerLoop(store.manager, lambda: CleanerSettings(log_cleaner_dedupe_buffer_size=20)))
    assert log.cleaning.is_uncleanable
    assert "You can increase log.cleaner.dedupe.buffer.size" in caplog.text


@pytest.mark.parametrize(
    ("operation", "number"), [("open", errno.EIO), ("pwrite", errno.ENOSPC), ("rename", errno.EIO)]
)
async def test_a_broken_or_full_disk_takes_the_directory_offline(store: LogStore, operation: str, number: int) -> None:
    log = fill(store)
    before = offsets(log)
    cleaner = CleanerLoop(store.manager, CleanerSettings)
    found = cleaner.next_log()
    assert found is not None
    for segment in log.segments:
        segment.release()
    store.files.failing[operation] = number
    await cleaner.clean(found)
    store.files.failing.clear()
    assert store.failed == [str(store.paths[0])]
    again = store.restart(clean=False).get(TP)
    assert again is not None
    assert offsets(again) == before


async def test_shutdown_aborts_the_cleaning_within_one_chunk(store: LogStore) -> None:
    log = fill(store)
    paused = Paused(store)
    async with trio.open_nursery() as nursery:
        await paused.begin(nursery)
        nursery.cancel_scope.cancel()
        paused.go_on.set()
    assert offsets(log) == [0, 1, 2, 3]
    assert not log.cleaning.is_in_progress
    assert not cleaned_files(log)


async def test_throttle_pauses_the_cleaning(store: LogStore) -> None:
    fill(store)
    rests: list[float] = []

    class Stop(threading.Event):
        def wait(self, timeout: float | None = None) -> bool:
            rests.append(timeout or 0)
            return False

    cleaner = CleanerLoop(store.manager, lambda: CleanerSettings(log_cleaner_io_max_bytes_per_second=100.0))
    log = store.manager.get(TP)
    assert log is not None
    pace = cleaner._pace(log, Stop())
    store.clock.advance(1)
    pace(300)
    assert rests == [0.5] * 4


async def test_changing_the_rate_ends_a_throttle_pause(store: LogStore) -> None:
    """log.cleaner.io.max.bytes.per.second is dynamic, and a pause at the old rate can last hours."""
    log = fill(store)
    settings = CleanerSettings(log_cleaner_io_max_bytes_per_second=1.0)
    cleaner = CleanerLoop(store.manager, lambda: settings)
    rests: list[float] = []

    class Stop(threading.Event):
        def wait(self, timeout: float | None = None) -> bool:
            rests.append(timeout or 0)
            if len(rests) == 3:
                settings.log_cleaner_io_max_bytes_per_second = 1e9
                cleaner.reconfigure()
            return False

    pace = cleaner._pace(log, Stop())
    store.clock.advance(1)
    pace(10_000)
    assert rests == [0.5] * 3


async def test_compact_delete_policy_applies_retention_soon_after_startup(
    tmp_path: Path, mock_clock: MockClock
) -> None:
    store = LogStore(tmp_path / "data", cleanup_policy=["compact", "delete"], segment_bytes=200, retention_ms=1000)
    log = fill(store)
    log.cleaning.first_dirty_offset = log.log_end_offset  # nothing to compact
    cleaner = CleanerLoop(store.manager, CleanerSettings)
    store.clock.advance(100)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cleaner.run)
        # The cleaner writes its checkpoint in a thread before it backs off.
        await run_tasks_until(lambda: trio.lowlevel.current_statistics().seconds_to_next_deadline == 15)
        assert log.log_start_offset == 0
        mock_clock.jump(15)
        await wait_all_tasks_blocked()
        assert log.log_start_offset == log.log_end_offset
        nursery.cancel_scope.cancel()
    store.manager.release()


async def test_config_change_takes_effect_immediately(store: LogStore, mock_clock: MockClock) -> None:
    """The cleaner does not wait for the old log.cleaner.backoff.ms to expire."""
    fill(store, TopicPartition("t", 0))
    settings = CleanerSettings(log_cleaner_backoff_ms=86_400_000)
    cleaner = CleanerLoop(store.manager, lambda: settings)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cleaner.run)
        await run_tasks_until(lambda: all(log.cleaning.first_dirty_offset == 4 for log in store.manager.all()))
        await run_tasks_until(lambda: not cleaner._running)
        await wait_all_tasks_blocked()
        log = fill(store, TopicPartition("t", 1))
        await wait_all_tasks_blocked()
        assert not log.cleaning.is_in_progress
        settings.log_cleaner_backoff_ms = 10
        cleaner.reconfigure()
        await run_tasks_until(lambda: log.cleaning.first_dirty_offset == 4)
        nursery.cancel_scope.cancel()
