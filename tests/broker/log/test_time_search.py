"""Searches offsets by timestamp in segments whose timestamps are not monotonic."""

from pathlib import Path

import pytest

from pykbroker.broker.log.time_search import first_at_or_after, largest
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.record.builder import build_batch
from pykbroker.record.damage import InvalidRecord
from tests.support.topic_logs import append, batch, open_log, topic_config

# One pair of timestamps per batch, and two batches per segment. The second record of a batch is the older one.
TIMES = [(10, 9), (40, 39), (20, 19), (30, 29), (25, 24), (40, 38)]


@pytest.fixture
def log(tmp_path: Path) -> UnifiedLog:
    log = open_log(tmp_path / "t-0", segment_bytes=2 * len(batch(TIMES[0])), retention_ms=-1)
    for epoch, times in enumerate(TIMES):
        append(log, batch(times), leader_epoch=epoch)
    assert [segment.base_offset for segment in log.segments] == [0, 4, 8]
    return log


@pytest.mark.parametrize(
    ("timestamp", "start", "expected"),
    [
        (-1, 0, (10, 0, 0)),
        (10, 0, (10, 0, 0)),
        (11, 0, (40, 2, 1)),
        (40, 0, (40, 2, 1)),
        (41, 0, None),
        (11, 3, (39, 3, 1)),
        (40, 3, (40, 10, 5)),
        (21, 4, (30, 6, 3)),
        (39, 11, None),
        (38, 11, (38, 11, 5)),
        (0, 12, None),
    ],
)
def test_search_finds_the_first_record_at_or_after_timestamp_and_offset(
    timestamp: int, start: int, expected: tuple[int, int, int] | None, log: UnifiedLog
) -> None:
    assert first_at_or_after(log.segments, timestamp, start) == expected


def test_largest_finds_the_first_record_with_the_max_timestamp(log: UnifiedLog) -> None:
    assert largest(log.segments) == (40, 2, 1)
    assert largest(log.segments[1:]) == (40, 10, 5)
    assert largest(log.segments[1:2]) == (30, 6, 3)


def test_search_fails_at_an_oversized_compressed_record(tmp_path: Path) -> None:
    """max.decompressed.message.bytes may have been lowered. A match before the oversized record is still returned."""
    log = open_log(tmp_path / "t-0")
    records = [(b"k", bytes(10), [], 5), (b"k", bytes(2000), [], 7), (b"k", bytes(10), [], 6)]
    append(log, build_batch(records, codec=1))
    log.update_config(topic_config(max_decompressed_message_bytes=1000))
    assert log.offset_for_timestamp(5) == (5, 0, 0)
    for search in (lambda: log.offset_for_timestamp(6), log.offset_of_max_timestamp):
        with pytest.raises(InvalidRecord, match="exceeds the configured maximum record size of 1000"):
            search()
    append(log, build_batch([(b"k", bytes(2000), [], 9)]))
    assert log.offset_of_max_timestamp() == (9, 3, 0)


def test_records_without_timestamps_are_never_found(tmp_path: Path) -> None:
    log = open_log(tmp_path / "t-0")
    assert largest(log.segments) is None
    append(log, batch((-1,)))
    assert largest(log.segments) is None
    assert first_at_or_after(log.segments, 0, 0) is None
    assert largest([]) is None


def test_log_start_offset_limits_the_search_but_not_the_max_timestamp(log: UnifiedLog) -> None:
    log.increment_log_start_offset(5)
    assert log.offset_for_timestamp(0) == (19, 5, 2)
    assert log.offset_of_max_timestamp() == (40, 2, 1)
