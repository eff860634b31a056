"""Interrupts the segment swap after each file operation. Either all old or all new records must survive."""

import os
import shutil
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.files import Files, sync_path
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import ManualClock
from tests.broker.log.cleaner.cleaners import clean, committed, end_transaction, latest, put, put_transactional, records
from tests.crash.power import PowerCut
from tests.support.topic_logs import NOW, Unsynced, open_log

CONFIG: dict[str, Any] = {"segment_bytes": 400, "index_interval_bytes": 100, "cleanup_policy": ["compact"]}
END = 19
CHANGES = ("open", "pwrite", "truncate", "rename", "unlink", "overwrite", "set_modified")


class Crash(BaseException):
    """Simulates the death of the process."""


class Stopping(Unsynced):
    """Raises Crash at the first file change after `operations` changes."""

    def __init__(self, operations: int) -> None:
        self.left = operations
        self.done: list[str] = []

    def __getattribute__(self, name: str) -> Any:
        if name in CHANGES:
            if not self.left:
                raise Crash
            self.left -= 1
            self.done.append(name)
        return object.__getattribute__(self, name)


def fill(directory: Path, files: Files | None = None, max_segment_bytes: int = 400) -> UnifiedLog:
    """Returns a log whose segments the cleaner will merge. One segment holds an aborted transaction."""
    log = reopen(directory, files, clean=True)
    for number in range(8):
        put(log, (b"k%d" % (number % 5), b"%d" % number), (b"only%d" % number, b"v" * 20))
        if number == 5:
            put_transactional(log, 1, (b"k1", b"aborted"))
            end_transaction(log, 1, commit=False)
    log.roll(NOW)
    put(log, (b"end", b"1"))
    return log


def reopen(directory: Path, files: Files | None = None, *, clean: bool = False) -> UnifiedLog:
    log = open_log(directory, clean=clean, files=files or Unsynced(), clock=ManualClock(wall_ms=NOW), **CONFIG)
    log.update_high_watermark(log.log_end_offset)
    return log


def contents(log: UnifiedLog) -> list[tuple[int, bytes | None]]:
    return [(record.offset, record.value) for record in committed(log)]


@pytest.mark.slow
@pytest.mark.parametrize("max_segment_bytes", [2**31 - 1, 300])
def test_swap_survives_a_crash_after_any_operation(tmp_path: Path, max_segment_bytes: int) -> None:
    source = tmp_path / "source" / "t-0"
    log = fill(source)
    log.flush()
    log.close()
    before = contents(log)
    whole = tmp_path / "whole" / "t-0"
    shutil.copytree(source, whole)
    counting = Stopping(10**6)
    log = reopen(whole, counting)
    counting.done.clear()
    clean(log, max_segment_bytes=max_segment_bytes)
    count = len(counting.done)
    after = contents(log)
    assert (len(after) < len(before), counting.done.count("rename") > 15) == (True, True)
    seen = set()
    for operations in range(0, count, 1 if max_segment_bytes > 300 else 3):
        crashed = tmp_path / f"{operations}" / "t-0"
        shutil.copytree(source, crashed)
        files = Stopping(10**6)
        log = reopen(crashed, files)
        files.left = operations
        with pytest.raises(Crash):
            clean(log, max_segment_bytes=max_segment_bytes)
        log = reopen(crashed)
        found = contents(log)
        assert set(after) <= set(found) <= set(before)
        assert latest(committed(log)) == latest(committed(reopen(whole)))
        assert log.log_end_offset == END
        assert not [name for name in os.listdir(crashed) if name.endswith((".cleaned", ".swap", ".deleted"))]
        for segment in log.segments[:-1]:
            segment.sanity_check()
        seen.add(len(found))
        log.cleaning.first_dirty_offset = None
        clean(log)
        assert latest(records(log)) == latest(records(reopen(whole)))
        shutil.rmtree(crashed.parent)
    assert {len(before), len(after)} <= seen


@pytest.mark.slow
def test_swap_survives_a_power_cut_after_any_operation(tmp_path: Path) -> None:
    """Unsynced file names and contents are lost. Either the old or the new segments must still be complete."""
    whole = reopen(fill_flushed(tmp_path / "whole" / "t-0"))
    table = latest(committed(whole))
    for operations in range(200):
        directory = fill_flushed(tmp_path / f"{operations}" / "t-0")
        files = CuttingPower(10**6)
        log = reopen(directory, files)
        for path in directory.iterdir():
            sync_path(files, str(path))
        files.fsync_directory(str(directory))
        files.left = operations
        try:
            clean(log)
            finished = True
        except Crash:
            finished = False
        files.left = 10**6
        log.unlink_deleted()
        del log
        files.cut(directory)
        log = reopen(directory)
        assert (log.log_end_offset, latest(committed(log))) == (END, table)
        if finished:
            assert operations > 30
            return
        shutil.rmtree(directory.parent)
    pytest.fail("it never ended")


class CuttingPower(PowerCut):
    """Crashes like Stopping, and also loses everything that was not synced."""

    def __init__(self, operations: int) -> None:
        super().__init__()
        self.left = operations

    def __getattribute__(self, name: str) -> Any:
        if name in CHANGES:
            if not self.left:
                raise Crash
            self.left -= 1
        return object.__getattribute__(self, name)


def fill_flushed(directory: Path) -> Path:
    log = fill(directory)
    log.flush()
    log.close()
    return directory


def test_replaced_segments_are_deleted_after_the_file_delete_delay(tmp_path: Path) -> None:
    log = fill(tmp_path / "t-0")
    old = [segment.path(".log") for segment in log.segments[:-1]]
    clean(log)
    assert all(os.path.exists(f"{path}.deleted") for path in old)
    now = log.clock.monotonic()
    assert log.take_due_deletions(now + 59.9) == []
    assert set(log.take_due_deletions(now + 60)) >= {f"{path}.deleted" for path in old}


def test_producer_snapshots_of_removed_segments_are_deleted(tmp_path: Path) -> None:
    log = fill(tmp_path / "t-0")
    clean(log)
    bases = {f"{segment.base_offset:020d}.snapshot" for segment in log.segments}
    found = {path.name for path in (tmp_path / "t-0").glob("*.snapshot")}
    assert found <= bases


def test_read_in_progress_keeps_its_file_open(tmp_path: Path) -> None:
    log = fill(tmp_path / "t-0")
    region = log.read(0, 200, upper_bound=100, min_one_batch=True).segments[0]
    before = os.pread(region.file.fileno(), region.length, region.position)
    clean(log)
    log.unlink_deleted()
    assert os.pread(region.file.fileno(), region.length, region.position) == before
    assert log.read(0, 200, upper_bound=100, min_one_batch=True).segments[0].file is not region.file
