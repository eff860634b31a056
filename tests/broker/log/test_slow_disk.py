"""On a slow disk, a thread writes large batches ahead of the log end. They are either appended or removed again."""

import threading
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.files import Buffer
from pykbroker.broker.log.slow_disk import LARGE, SLOW, SlowDiskDetector
from pykbroker.broker.log.unified_log import CLIENT, UnifiedLog
from pykbroker.broker.log.validator import NeedsThread
from pykbroker.clock import ManualClock
from pykbroker.system import times_waited
from tests.support.topic_logs import NOW, Unsynced, append, batch, open_log, read_all


class SlowFiles(Unsynced):
    """Counts large writes, and advances the clock by `seconds` for each."""

    def __init__(self) -> None:
        self.clock = ManualClock(wall_ms=NOW)
        self.seconds = 2 * SLOW
        self.writes = 0

    def pwrite(self, fd: int, data: Buffer, position: int) -> int:
        if len(data) >= LARGE:
            self.writes += 1
            self.clock.advance(self.seconds)
        return super().pwrite(fd, data, position)


@pytest.fixture
def files() -> SlowFiles:
    return SlowFiles()


@pytest.fixture
def log(tmp_path: Path, files: SlowFiles) -> UnifiedLog:
    """A log whose disk has just been detected as slow."""
    log = slow_log(tmp_path / "t-0", files)
    files.writes = 0
    return log


def slow_log(directory: Path, files: SlowFiles, **config: Any) -> UnifiedLog:
    log = open_log(directory, files=files, clock=files.clock, **config)
    log.disk = SlowDiskDetector(count().__next__)
    produce(log, large())
    assert log.disk.is_slow
    return log


def large(**fields: Any) -> bytearray:
    return batch(value=b"v" * LARGE, **fields)


def produce(log: UnifiedLog, records: bytearray, checked: Any = None, epoch: int = 0) -> int:
    return log.append_as_leader(records, epoch, NOW, CLIENT, checked).first_offset


def needs_thread(log: UnifiedLog, records: bytearray) -> Any:
    with pytest.raises(NeedsThread) as late:
        produce(log, records)
    assert late.value.checked is not None
    return late.value.checked


def offsets(log: UnifiedLog) -> list[int]:
    assert all(header.partition_leader_epoch >= 0 for header, _ in read_all(log))
    return [header.base_offset for header, _ in read_all(log)]


def size_on_disk(log: UnifiedLog, base_offset: int = 0) -> int:
    return (Path(log.directory) / f"{base_offset:020d}.log").stat().st_size


def test_disk_counts_as_slow_for_a_period_after_a_slow_write() -> None:
    disk = SlowDiskDetector(count().__next__)
    disk.begin(1)
    disk.end(1 + SLOW / 2)
    assert not disk.is_slow
    disk.begin(1)
    disk.end(2)
    assert disk.is_slow
    assert disk.is_still_slow(2.5)
    assert not disk.is_still_slow(2.6)
    assert not disk.is_slow


def test_the_period_grows_while_slow_writes_recur_and_is_reset_after_a_quiet_time() -> None:
    disk, now = SlowDiskDetector(count().__next__), 0.0
    for quiet, period in [(0, 0.5), (1, 2), (29, 8), (1, 30), (1, 30), (31, 0.5), (1, 2)]:
        disk.begin(now + quiet)
        disk.end(now + quiet + 1)
        now += quiet + 1 + period
        assert disk.is_still_slow(now)
        assert not disk.is_still_slow(now + 0.1)


def count_direct_writes(log: UnifiedLog, files: SlowFiles, batches: int) -> int:
    """Appends large batches as the broker does, 0.2 s apart. Returns how many the event loop had to write."""
    direct = 0
    for _ in range(batches):
        files.clock.advance(0.2)
        records, before = large(), files.writes
        try:
            produce(log, records)
        except NeedsThread as late:
            log.write_ahead(late.checked, 0, NOW)()
            before = files.writes
            produce(log, records, late.checked)
        direct += files.writes - before
    return direct


def test_one_slow_write_sends_batches_to_threads_for_half_a_second(log: UnifiedLog, files: SlowFiles) -> None:
    files.seconds = 0
    assert count_direct_writes(log, files, 2) == 0
    assert count_direct_writes(log, files, 10) == 10


def test_a_disk_that_stays_slow_blocks_other_clients_only_twice_a_minute(log: UnifiedLog, files: SlowFiles) -> None:
    files.seconds = 0.8  # so each batch takes a second
    assert count_direct_writes(log, files, 15) == 3
    assert count_direct_writes(log, files, 62) == 2


def test_delay_without_blocking_is_not_a_slow_disk() -> None:
    disk = SlowDiskDetector(lambda: 7)
    disk.begin(1)
    disk.end(2)
    assert not disk.is_slow


def test_times_waited_increases_when_the_thread_blocks() -> None:
    before = times_waited()
    threading.Event().wait(0.001)  # blocks the thread once
    assert times_waited() > before


def test_batch_written_ahead_is_not_written_again(log: UnifiedLog, files: SlowFiles) -> None:
    records = large()
    checked = needs_thread(log, records)
    ahead = log.write_ahead(checked, 0, NOW)
    assert ahead is not None
    ahead()
    assert (files.writes, log.log_end_offset) == (1, 1)
    assert produce(log, records, checked) == 1
    assert files.writes == 1
    assert offsets(log) == offsets(open_log(Path(log.directory), clean=False)) == [0, 1]


def test_small_batch_is_written_inline_unless_a_write_ahead_is_pending(log: UnifiedLog) -> None:
    assert produce(log, batch()) == 1
    log.write_ahead(needs_thread(log, large()), 0, NOW)
    needs_thread(log, batch())


@pytest.mark.parametrize("has_written", [False, True])
def test_intervening_append_discards_the_write_ahead(log: UnifiedLog, has_written: bool) -> None:
    records = large()
    checked = needs_thread(log, records)
    ahead = log.write_ahead(checked, 0, NOW)
    assert ahead is not None
    if has_written:
        ahead()
    append(log, batch())
    ahead()
    assert size_on_disk(log) == log.active.size
    assert produce(log, records, checked) == 2
    assert offsets(log) == offsets(open_log(Path(log.directory), clean=False)) == [0, 1, 2]


def test_new_leader_epoch_rewrites_the_batch(log: UnifiedLog, files: SlowFiles) -> None:
    records = large()
    checked = needs_thread(log, records)
    ahead = log.write_ahead(checked, 0, NOW)
    assert ahead is not None
    ahead()
    produce(log, records, checked, epoch=3)
    assert files.writes == 2
    assert [header.partition_leader_epoch for header, _ in read_all(log)] == [0, 3]


@pytest.mark.parametrize(
    "end",
    [
        lambda log: log.active.drop_ahead(),
        lambda log: log.roll(NOW),
        lambda log: log.close(),
        lambda log: log.truncate_to(1),
    ],
    ids=["dropped", "rolled", "closed", "truncated"],
)
def test_write_ahead_that_is_not_appended_is_removed(log: UnifiedLog, end: Callable[[UnifiedLog], object]) -> None:
    append(log, batch())
    ahead = log.write_ahead(needs_thread(log, large()), 0, NOW)
    assert ahead is not None
    ahead()
    size, count = log.active.size, log.log_end_offset
    assert size_on_disk(log) > size
    end(log)
    assert size_on_disk(log) == log.segments[0].size <= size
    assert len(offsets(open_log(Path(log.directory)))) in (count, count - 1)


def test_dropping_a_write_ahead_keeps_the_preallocated_size(tmp_path: Path, files: SlowFiles) -> None:
    log = slow_log(tmp_path / "t-0", files, preallocate=True, segment_bytes=4 * LARGE)
    ahead = log.write_ahead(needs_thread(log, large()), 0, NOW)
    assert ahead is not None
    ahead()
    log.active.drop_ahead()
    assert size_on_disk(log) == 4 * LARGE
    assert offsets(open_log(Path(log.directory), clean=False)) == [0]


def test_full_segment_is_rolled_before_the_write_ahead(tmp_path: Path, files: SlowFiles) -> None:
    log = slow_log(tmp_path / "t-0", files, segment_bytes=LARGE + 500)
    records = large()
    checked = needs_thread(log, records)
    ahead = log.write_ahead(checked, 0, NOW)
    assert ahead is not None
    ahead()
    assert produce(log, records, checked) == 1
    assert [segment.base_offset for segment in log.segments] == [0, 1]
    assert files.writes == 2


def test_ending_a_write_ahead_waits_for_its_write(
    log: UnifiedLog, files: SlowFiles, monkeypatch: pytest.MonkeyPatch
) -> None:
    has_begun, gate = threading.Event(), threading.Event()
    ended: list[str] = []

    def pwrite(fd: int, data: Buffer, position: int) -> int:
        has_begun.set()
        assert gate.wait(60)
        ended.append("write")
        return len(data)

    def drop() -> None:
        ahead.end()
        ended.append("drop")

    ahead = log.write_ahead(needs_thread(log, large()), 0, NOW)
    assert ahead is not None
    monkeypatch.setattr(files, "pwrite", pwrite)
    threads = [threading.Thread(target=ahead), threading.Thread(target=drop)]
    threads[0].start()
    assert has_begun.wait(60)
    threads[1].start()
    gate.set()
    for thread in threads:
        thread.join()
    assert ended == ["write", "drop"]
