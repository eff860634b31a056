"""Which segments retention deletes, by log start offset, size and time."""

import os
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.retention import deletable_segments
from pykbroker.broker.log.unified_log import UnifiedLog
from tests.support.topic_logs import NOW, append, batch, open_log

BATCH_BYTES = len(batch())
DAY = 86_400_000


def log_of(directory: Path, *timestamps: int, **config: Any) -> UnifiedLog:
    """Returns a log with one batch per segment."""
    config = {"segment_bytes": BATCH_BYTES, "retention_ms": -1, "retention_bytes": -1} | config
    log = open_log(directory / "t-0", **config)
    for timestamp in timestamps:
        append(log, batch((timestamp,)))
    assert len(log.segments) == max(len(timestamps), 1)
    return log


def deletable(log: UnifiedLog, now_ms: int = NOW) -> list[int]:
    found = deletable_segments(log, log.log_start_offset, log.high_watermark, now_ms)
    return [segment.base_offset for segment in found]


class TestByTime:
    def test_segment_expires_by_its_largest_timestamp(self, tmp_path: Path) -> None:
        log = log_of(tmp_path, 100, 200, 300, retention_ms=50)
        by_time = [deletable(log, now) for now in (150, 151, 250, 251, 350, 351)]
        assert by_time == [[], [0], [0], [0, 1], [0, 1], [0, 1, 2]]

    def test_unexpired_segment_protects_the_segments_after_it(self, tmp_path: Path) -> None:
        assert deletable(log_of(tmp_path, 100, NOW, 100, retention_ms=1000)) == [0]

    def test_segment_without_timestamps_expires_by_file_mtime(self, tmp_path: Path) -> None:
        log = log_of(tmp_path, -1, -1, retention_ms=DAY)
        for segment, age in zip(log.segments, (2 * DAY, DAY // 2), strict=True):
            os.utime(segment.path(".log"), ((NOW - age) / 1000, (NOW - age) / 1000))
        assert deletable(log) == [0]

    def test_an_empty_active_segment_stays(self, tmp_path: Path) -> None:
        assert deletable(log_of(tmp_path, retention_ms=0)) == []

    def test_retention_ms_of_minus_one_deletes_nothing(self, tmp_path: Path) -> None:
        assert deletable(log_of(tmp_path, 1, 2), 2**62) == []


class TestBySize:
    @pytest.mark.parametrize(
        ("retention_bytes", "expected"),
        [
            (5 * BATCH_BYTES, []),
            (4 * BATCH_BYTES, []),
            (4 * BATCH_BYTES - 1, []),
            (3 * BATCH_BYTES, [0]),
            (2 * BATCH_BYTES + 1, [0]),
            (BATCH_BYTES, [0, 1, 2]),
            (0, [0, 1, 2, 3]),
        ],
    )
    def test_segments_are_deleted_while_retention_bytes_would_remain(
        self, retention_bytes: int, expected: list[int], tmp_path: Path
    ) -> None:
        assert deletable(log_of(tmp_path, *[NOW] * 4, retention_bytes=retention_bytes)) == expected


class TestByStartOffset:
    @pytest.mark.parametrize(("start", "expected"), [(0, []), (1, [0]), (2, [0, 1]), (3, [0, 1])])
    def test_segments_below_the_start_are_deleted_except_the_active_one(
        self, start: int, expected: list[int], tmp_path: Path
    ) -> None:
        log = log_of(tmp_path, NOW, NOW, NOW)
        log.increment_log_start_offset(start)
        assert deletable(log) == expected

    def test_compacted_topic_deletes_only_segments_below_the_start(self, tmp_path: Path) -> None:
        log = log_of(tmp_path, 1, 1, 1, retention_ms=0, retention_bytes=0, cleanup_policy=["compact"])
        log.increment_log_start_offset(1)
        assert deletable(log) == [0]

    def test_compact_delete_topic_also_applies_retention_ms(self, tmp_path: Path) -> None:
        assert deletable(log_of(tmp_path, 1, 1, retention_ms=0, cleanup_policy=["compact", "delete"])) == [0, 1]


def test_only_segments_below_the_high_watermark_are_deleted(tmp_path: Path) -> None:
    log = log_of(tmp_path, 1, 1, 1, retention_ms=0)
    log.high_watermark = 2
    assert deletable(log) == [0, 1]


def test_deleting_segments_advances_the_log_start_offset(tmp_path: Path) -> None:
    log = log_of(tmp_path, 1, 1, NOW, retention_ms=DAY)
    assert log.delete_old_segments(NOW) == 2
    assert (log.log_start_offset, log.segments[0].base_offset, log.leader_epochs.entries) == (2, 2, [(0, 2)])
    assert sorted(name for name in os.listdir(log.directory) if name.endswith(".snapshot")) == [f"{2:020d}.snapshot"]
