"""Reading an index file without its segment: entries, preallocated zeros, and inconsistencies."""

import struct

import pytest

from pykbroker.broker.log.inspection.index_files import (
    OFFSET_LAYOUT,
    TIME_LAYOUT,
    TRANSACTION_LAYOUT,
    OffsetEntry,
    TimeEntry,
    read_offset_index,
    read_time_index,
    read_transaction_index,
)


def offsets(*entries: tuple[int, int]) -> bytes:
    return b"".join(OFFSET_LAYOUT.pack(*entry) for entry in entries)


def times(*entries: tuple[int, int]) -> bytes:
    return b"".join(TIME_LAYOUT.pack(*entry) for entry in entries)


def aborted(*entries: tuple[int, ...]) -> bytes:
    return b"".join(TRANSACTION_LAYOUT.pack(*entry) for entry in entries)


def test_entries_have_absolute_offsets_and_positions() -> None:
    offset_index = read_offset_index(offsets((3, 100), (9, 200)), 50)
    assert offset_index.entries == [OffsetEntry(0, 53, 100), OffsetEntry(8, 59, 200)]
    time_index = read_time_index(times((1000, 3), (2000, 3)), 50)
    assert time_index.entries == [TimeEntry(0, 1000, 53), TimeEntry(12, 2000, 53)]


def test_zeros_of_an_active_segment_are_no_entries() -> None:
    content = read_offset_index(offsets((3, 100)) + bytes(800), 0)
    assert (len(content.entries), content.preallocated, content.flaws) == (1, 800, [])
    assert read_time_index(times((256, 0)) + bytes(1200), 0).preallocated == 1200  # the entry itself ends with zeros
    assert read_offset_index(bytes(800), 0).preallocated == 800


def test_single_all_zero_entry_means_timestamp_0_at_the_base_offset() -> None:
    assert read_time_index(bytes(12), 7).entries == [TimeEntry(0, 0, 7)]


@pytest.mark.parametrize(
    ("data", "position"),
    [
        (offsets((3, 100), (3, 200)), 8),
        (offsets((3, 100), (4, 100)), 8),
        (offsets((3, 100), (-1, 200)), 8),
        (offsets((3, 100), (4, 200)) + b"\1\1\1", 16),
    ],
)
def test_flaws_of_an_offset_index(data: bytes, position: int) -> None:
    assert [flaw.position for flaw in read_offset_index(data, 0).flaws] == [position]


@pytest.mark.parametrize(
    ("data", "position"),
    [
        (times((5, 1), (5, 2)), 12),
        (times((5, 2), (6, 1)), 12),
        (times((5, 1), (6, -1)), 12),
        (times((5, 1)) + b"\1", 12),
    ],
)
def test_flaws_of_a_time_index(data: bytes, position: int) -> None:
    assert [flaw.position for flaw in read_time_index(data, 0).flaws] == [position]


def test_transaction_index_entries_are_read_with_their_positions() -> None:
    entries, flaws = read_transaction_index(aborted((0, 7, 1, 5, 6), (0, 8, 2, 9, 10)), 0)
    assert [(position, tuple(entry)) for position, entry in entries] == [(0, (7, 1, 5, 6)), (34, (8, 2, 9, 10))]
    assert flaws == []


@pytest.mark.parametrize(
    "entry",
    [(1, 8, 2, 9, 10), (0, 8, 2, 5, 6), (0, 8, 10, 9, 10), (0, -1, 2, 9, 10), (0, 8, -1, 9, 10), (0, 8, 2, 9, 11)],
)
def test_flaws_of_a_transaction_index(entry: tuple[int, ...]) -> None:
    _, flaws = read_transaction_index(aborted((0, 7, 1, 5, 6), entry), 0)
    assert [flaw.position for flaw in flaws] == [34]


def test_partial_transaction_index_entry_is_a_flaw() -> None:
    entries, flaws = read_transaction_index(aborted((0, 7, 1, 5, 6)) + struct.pack(">h", 0), 0)
    assert len(entries) == 1
    assert [flaw.position for flaw in flaws] == [34]
