"""Checks offset and time indexes against the batches of their segment."""

from pathlib import Path

import pytest

from pykbroker.broker.log.inspection.batches import ByteFile, FoundBatch, scan
from pykbroker.broker.log.inspection.index_check import OffsetIndexCheck, TimeIndexCheck
from pykbroker.broker.log.inspection.index_files import IndexContent, OffsetEntry, TimeEntry
from tests.support.topic_logs import NOW, batch

SIZE = len(batch([NOW, NOW]))


@pytest.fixture
def segment(tmp_path: Path) -> list[FoundBatch]:
    """Four batches of two records, offsets 0 to 7; the largest timestamp is in the third."""
    path = tmp_path / "0.log"
    stamps = [(NOW, NOW + 1), (NOW - 5, NOW - 4), (NOW + 9, NOW + 7), (NOW, NOW)]
    path.write_bytes(b"".join(batch(pair, base_offset=2 * index) for index, pair in enumerate(stamps)))
    with ByteFile(str(path)) as file:
        found = [each for each in scan(file, 0) if isinstance(each, FoundBatch)]
        for each in found:
            each.data()  # load it now: the cached chunk outlives the open file
    assert len(found) == 4
    return found


def check_offsets(segment: list[FoundBatch], *entries: tuple[int, int]) -> list[int]:
    """Checks an offset index with these entries and returns the positions of its flaws."""
    check = OffsetIndexCheck(IndexContent([OffsetEntry(8 * at, *entry) for at, entry in enumerate(entries)], 0, []))
    for each in segment:
        check.take(each)
    return [flaw.position for flaw in check.finish(4 * segment[0].size)]


def test_entry_with_the_position_and_last_offset_of_a_batch_is_valid(segment: list[FoundBatch]) -> None:
    at = [each.position for each in segment]
    assert check_offsets(segment) == []
    assert check_offsets(segment, (3, at[1]), (7, at[3])) == []


def test_position_inside_a_batch_or_past_the_end_is_a_flaw(segment: list[FoundBatch]) -> None:
    at = [each.position for each in segment]
    assert check_offsets(segment, (3, at[1] + 1), (7, at[3])) == [0]
    assert check_offsets(segment, (3, at[1]), (7, at[3] + 1)) == [8]
    assert check_offsets(segment, (3, at[1]), (7, 100_000)) == [8]


def test_offset_that_is_not_the_last_of_its_batch_is_a_flaw(segment: list[FoundBatch]) -> None:
    at = [each.position for each in segment]
    assert check_offsets(segment, (2, at[1])) == [0]
    assert check_offsets(segment, (9, at[3])) == [0]
    assert check_offsets(segment, (1, at[1])) == [0]
    assert check_offsets(segment, (5, at[1])) == [0]  # the last offset of the next batch
    assert check_offsets(segment, (5, at[1]), (7, at[3])) == [0]
    assert check_offsets(segment, (7, at[1]), (5, at[2])) == [0]


def test_entry_that_covers_several_batches_as_in_older_kafka_is_valid(segment: list[FoundBatch]) -> None:
    at = [each.position for each in segment]
    assert check_offsets(segment, (3, at[0]), (7, at[2])) == []


def check_times(segment: list[FoundBatch], *entries: tuple[int, int], is_sealed: bool = False) -> list[int]:
    check = TimeIndexCheck(IndexContent([TimeEntry(12 * at, *entry) for at, entry in enumerate(entries)], 0, []))
    for each in segment:
        check.take(each)
    return [flaw.position for flaw in check.finish(is_sealed=is_sealed)]


def test_time_entry_must_hold_the_largest_timestamp_so_far(segment: list[FoundBatch]) -> None:
    assert check_times(segment, (NOW + 1, 1), (NOW + 9, 5), is_sealed=True) == []
    assert check_times(segment, (NOW + 9, 4)) == []  # older Kafka versions stored the offset of the record itself
    assert check_times(segment, (NOW + 1, 0)) == [0]
    assert check_times(segment, (NOW, 1)) == [0]
    assert check_times(segment, (NOW - 4, 3)) == [0]
    assert check_times(segment, (NOW + 10, 8)) == [0]


def test_sealed_time_index_must_end_with_the_largest_timestamp(segment: list[FoundBatch]) -> None:
    assert check_times(segment, (NOW + 1, 1), is_sealed=True) == [0]
    assert check_times(segment, is_sealed=True) == [0]
    assert check_times(segment, (NOW + 1, 1), is_sealed=False) == []
