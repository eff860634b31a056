"""The segments of a log: which bytes a read returns, and how removed segments are deleted."""

import os
from pathlib import Path

import pytest

from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import ManualClock
from pykbroker.record.batch import parse_header
from tests.support.descriptors import open_descriptors
from tests.support.topic_logs import NOW, append, batch, open_log

BATCH_BYTES = len(batch())


@pytest.fixture
def log(tmp_path: Path) -> UnifiedLog:
    return open_log(tmp_path / "t-0")


class TestRead:
    @pytest.fixture
    def rolled(self, tmp_path: Path) -> UnifiedLog:
        log = open_log(tmp_path / "t-0", segment_bytes=2 * BATCH_BYTES)
        for _ in range(5):
            append(log, batch())
        return log

    def test_read_is_limited_by_max_bytes_and_the_segment_end(self, rolled: UnifiedLog) -> None:
        assert [segment.base_offset for segment in rolled.segments] == [0, 2, 4]
        for offset, max_bytes, length in [
            (0, 10 * BATCH_BYTES, 2 * BATCH_BYTES),
            (1, 10 * BATCH_BYTES, BATCH_BYTES),
            (0, BATCH_BYTES, BATCH_BYTES),
            (0, BATCH_BYTES + 7, BATCH_BYTES + 7),
        ]:
            found = rolled.read(offset, max_bytes, upper_bound=5)
            assert [(region.position, region.length) for region in found.segments] == [(offset * BATCH_BYTES, length)]
            assert found.size == length

    def test_first_batch_is_returned_whole_or_not_at_all(self, rolled: UnifiedLog) -> None:
        assert rolled.read(0, BATCH_BYTES - 1, upper_bound=5).segments == []
        assert rolled.read(0, 1, upper_bound=5, min_one_batch=True).size == BATCH_BYTES

    def test_read_stops_at_the_upper_bound(self, rolled: UnifiedLog) -> None:
        for upper_bound, sizes in [(0, []), (1, [BATCH_BYTES]), (2, [2 * BATCH_BYTES]), (3, [2 * BATCH_BYTES])]:
            assert [region.length for region in rolled.read(0, 10**6, upper_bound=upper_bound).segments] == sizes
        assert rolled.read(2, 10**6, upper_bound=3).size == BATCH_BYTES
        assert rolled.read(5, 10**6, upper_bound=5).segments == []

    def test_read_of_a_compacted_offset_returns_the_next_batch(self, log: UnifiedLog) -> None:
        append_as_follower(log, batch(base_offset=0), NOW)
        log.roll(NOW, 10)
        append_as_follower(log, batch(base_offset=15), NOW)
        for offset in (1, 5, 10, 15):
            (region,) = log.read(offset, 1000, upper_bound=16).segments
            data = os.pread(region.file.fileno(), region.length, region.position)
            assert parse_header(data).base_offset == 15

    def test_at_most_one_sealed_segment_stays_open(self, rolled: UnifiedLog) -> None:
        before = len(open_descriptors())
        for offset in (0, 2, 0, 2, 4):
            rolled.read(offset, 100, upper_bound=5, min_one_batch=True)
            assert len(open_descriptors()) <= before + 1


class TestSegments:
    def test_files_are_deleted_after_file_delete_delay_ms(self, tmp_path: Path) -> None:
        clock = ManualClock(wall_ms=NOW)
        log = open_log(
            tmp_path / "t-0", clock=clock, segment_bytes=BATCH_BYTES, retention_ms=-1, file_delete_delay_ms=5000
        )
        for _ in range(3):
            append(log, batch())
        log.increment_log_start_offset(2)
        assert log.delete_old_segments(NOW) == 2
        names = [name for name in os.listdir(log.directory) if name.endswith(".deleted")]
        assert len(names) == 6
        assert log.take_due_deletions(clock.monotonic() + 4.9) == []
        assert sorted(map(os.path.basename, log.take_due_deletions(clock.monotonic() + 5))) == sorted(names)
        assert log.take_due_deletions(clock.monotonic() + 99) == []

    def test_unlink_doomed_deletes_files_immediately(self, tmp_path: Path) -> None:
        log = open_log(tmp_path / "t-0", segment_bytes=BATCH_BYTES)
        for _ in range(3):
            append(log, batch())
        log.remove_segments(log.segments[:2], NOW)
        log.unlink_deleted()
        assert not [name for name in os.listdir(log.directory) if name.endswith(".deleted")]
        assert log.log_start_offset == 2

    def test_config_change_applies_to_the_next_append(self, log: UnifiedLog, tmp_path: Path) -> None:
        append(log, batch())
        log.update_config(open_log(tmp_path / "other-0", segment_bytes=BATCH_BYTES).config)
        append(log, batch())
        assert len(log.segments) == 2
