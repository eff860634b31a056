"""LatestRecords, the inverse of the offset map, reports for each offset whether it is the latest of its key."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.log.cleaner.latest_records import LatestRecords
from pykbroker.broker.log.cleaner.offset_map import OffsetMap


@pytest.mark.slow
@settings(max_examples=100)
@given(
    st.lists(st.integers(0, 60).map(lambda number: b"%d" % number), max_size=12),
    st.integers(0, 5),
    st.lists(st.tuples(st.integers(0, 12), st.integers(1, 4)), max_size=8),
)
def test_latest_records_agree_with_the_offset_map(keys: list[bytes], first: int, asked: list[tuple[int, int]]) -> None:
    found = OffsetMap(slots=100, capacity=61, dict_bytes=1 << 20)
    assert found.put_all(keys, range(first, first + len(keys)))
    found.latest_offset = first + len(keys) - 1
    latest = LatestRecords(found, first, window=4)
    wanted = set({key: first + index for index, key in enumerate(keys)}.values())
    for start, count in asked:
        is_covered = start >= first and start + count <= first + len(keys)
        expected = bytes(offset in wanted for offset in range(start, start + count)) if is_covered else None
        assert latest.among(start, start + count - 1) == expected
    assert latest.among(first, first + 4) is None
