"""Recovery skips the flushed part of a segment, with the same result as a scan of the whole segment."""

import os
import shutil
import tempfile
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.log import resume_point
from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.housekeeping_loop import Housekeeping
from pykbroker.broker.log.unified_log import UnifiedLog
from tests.broker.log.test_housekeeping_loop import Schedule, log_of
from tests.broker.log.test_log_manager import LogStore
from tests.broker.log.test_replay import STEPS, Step, batches_of
from tests.crash.faulty_files import FaultyFiles
from tests.support.topic_logs import NOW, Unsynced, append, batch, open_log

pytestmark = pytest.mark.slow
CONFIG: dict[str, Any] = {"index_interval_bytes": 200}
LARGE = b"v" * 10_000


class CountedReads(Unsynced):
    read = 0

    def pread(self, fd: int, length: int, position: int) -> bytes:
        data = super().pread(fd, length, position)
        self.read += len(data)
        return data


def behavior(log: UnifiedLog) -> tuple[object, ...]:
    end = log.log_end_offset
    producers = {
        key: (entry.epoch, entry.first_offset, entry.last_timestamp, entry.batches[-1:])
        for key, entry in log.producer_state.producers.items()
    }
    return (
        end,
        producers,
        log.leader_epochs.entries,
        log.aborted_transactions(0, end),
        [segment.largest_timestamp() for segment in log.segments],
        [log.offset_for_timestamp(NOW - age) for age in range(0, 51, 3)],
        [log.segments[log.segment_for(offset)].locate(offset) for offset in range(end)],
    )


@settings(max_examples=100)
@given(st.lists(STEPS, min_size=20, max_size=40), st.integers(0, 2**32))
def test_resuming_equals_a_whole_scan(steps: list[Step], seed: int) -> None:
    random, batches = Random(seed), batches_of(steps)
    with tempfile.TemporaryDirectory() as root:
        folder, copy = Path(root, "t-0"), Path(root, "t-1")
        folder.mkdir()
        files = FaultyFiles(folder, random)
        log = open_log(folder, files=files, **CONFIG)
        log.is_placed = True  # the model of the disk does not include the parent directory
        with patch.object(files, "fsync_directory", lambda _: FaultyFiles.fsync_directory(files, str(folder))):
            for data in batches:
                append_as_follower(log, data, NOW, 100)
                action = random.choice(["mark", "flush", "flush", "kill", "roll", *[""] * 6])
                if action == "mark":
                    resume_point.mark(log)
                elif action == "flush":
                    log.flush()
                elif action == "roll" and random.random() < 0.3:
                    log.roll(NOW)
                elif action == "kill":
                    log = open_log(folder, files=files, clean=False, recovery_point=log.recovery_point, **CONFIG)
        if random.random() < 0.7:
            files.cut()
        shutil.copytree(folder, copy)
        resumed = open_log(folder, clean=False, recovery_point=log.recovery_point, **CONFIG)
        assert resumed.log_end_offset >= log.recovery_point
        assert behavior(resumed) == behavior(open_log(copy, clean=False, recovery_point=0, **CONFIG))


def closed_log(folder: Path) -> int:
    """Writes a megabyte, and closes the log. Returns its end offset."""
    log = open_log(folder)
    for number in range(100):
        append(log, batch([NOW + number], LARGE))
    log.flush()
    log.close()
    return log.log_end_offset


def test_flushed_batches_are_not_read_after_any_number_of_kills(tmp_path: Path) -> None:
    flushed = closed_log(tmp_path / "t-0")
    for kills in range(3):
        files = CountedReads()
        log = open_log(tmp_path / "t-0", files=files, clean=False, recovery_point=flushed)
        assert log.log_end_offset == flushed + kills
        assert files.read < log.size / 5
        append(log, batch())


@pytest.mark.parametrize("suffix", [".index", ".timeindex", ".snapshot", "checkpoint"])
@pytest.mark.parametrize("damage", ["missing", "empty", "zeroed", "preallocated"])
def test_whole_segment_is_scanned_if_another_file_is_damaged(suffix: str, damage: str, tmp_path: Path) -> None:
    flushed = closed_log(tmp_path / "t-0")
    expected = behavior(open_log(tmp_path / "t-0"))
    [path] = (tmp_path / "t-0").glob(f"*{suffix}")
    size = path.stat().st_size
    if damage == "missing":
        path.unlink()
    elif damage == "preallocated":
        os.truncate(path, 10 * 2**20)
    else:
        path.write_bytes(bytes(size if damage == "zeroed" else 0))
    assert behavior(open_log(tmp_path / "t-0", clean=False, recovery_point=flushed)) == expected
    assert path.stat().st_size == size


def test_snapshot_of_truncated_batches_does_not_return_after_a_power_failure(tmp_path: Path) -> None:
    files = FaultyFiles(tmp_path, Random(1))
    files.make_directory(str(tmp_path / "t-0"))
    log = open_log(tmp_path / "t-0", files=files, **CONFIG)
    for producer_id in (1, 2):
        log.truncate_to(5)
        while (offset := log.log_end_offset) < 10:
            append(log, batch(producer_id=producer_id if offset >= 5 else -1, producer_epoch=0, base_sequence=offset))
        if producer_id == 1:
            resume_point.mark(log)
        log.flush()
    with patch.object(files._random, "choice", lambda _: 0.0):  # nothing unsynced survives
        files.cut()
    assert list(open_log(tmp_path / "t-0", clean=False, recovery_point=10, **CONFIG).producer_state.producers) == [2]


async def test_checkpoint_adds_resume_points_only_to_logs_that_are_flushed_anyway(tmp_path: Path) -> None:
    store = LogStore(tmp_path)
    store.create()
    log, housekeeping = log_of(store), Housekeeping(store.manager, Schedule())
    for is_flushed, snapshots in [(False, []), (True, [220]), (True, [220, 330]), (True, [330, 440])]:
        for _ in range(110):
            append(log, batch(value=LARGE))
        if is_flushed:
            log.flush()
        await housekeeping.checkpoint_recovery_points()
        assert log.producer_state.snapshots == snapshots
    store.files = files = CountedReads()
    store.restart(clean=False)
    assert log_of(store).log_end_offset == 440
    assert files.read < log.size / 20
    store.manager.release()
