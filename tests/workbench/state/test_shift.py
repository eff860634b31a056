"""Shifting an offset by a number of records."""

from itertools import combinations, product

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.workbench.state.shift import MAX_COUNTED, Shift, Shifted, shift_warnings


def shift(records, committed, count, start, stable, end, reads=None):
    search = Shift(committed, count, start, stable, end)
    while window := search.window:
        assert start <= window.start < window.stop <= stable
        if reads is not None:
            reads.append(window)
        search.take([offset for offset in records if offset in window])
    return search.finish()


def test_without_gaps_the_result_is_kafkas():
    for committed, count, stable in product(range(12), (*range(-12, 0), *range(1, 13)), (3, 6, 9)):
        wanted = committed + count
        offset = max(3, min(wanted, 9))
        limit = "start" if wanted < 3 else "end" if wanted > 9 else ""
        expected = offset, offset - max(3, min(committed, 9)), limit
        assert shift(range(3, 9), committed, count, 3, stable, 9) == expected, (committed, count, stable)


def test_exactly_that_many_records_are_passed():
    for records, committed, count in product(combinations(range(7), 3), range(8), (1, 2, 3)):
        later, earlier = [at for at in records if at >= committed], [at for at in records if at < committed]
        forward = (later[count - 1] + 1, count, "") if len(later) >= count else (7, len(later), "end")
        back = (earlier[-count], -count, "") if len(earlier) >= count else (0, -len(earlier), "start")
        assert shift(records, committed, count, 0, 7, 7) == forward
        assert shift(records, committed, -count, 0, 7, 7) == back


def test_a_long_gap_takes_few_reads_and_a_large_shift_none():
    reads = []
    assert shift([10**9], 0, 1, 0, 10**10, 10**10, reads) == (10**9 + 1, 1, "")
    assert len(reads) < 20
    for count in (MAX_COUNTED + 1, -MAX_COUNTED - 1):
        assert shift([], 10**6, count, 0, 10**7, 10**7, reads := []) == (10**6 + count, count, "")
        assert not reads


def test_warnings_name_the_partitions_that_move_less_or_not_at_all():
    a, b, c = (TopicPartition("t", number) for number in range(3))
    assert shift_warnings(2, {a: Shifted(5, 2, "")}, []) == []
    clamped, left = shift_warnings(2, {a: Shifted(5, 2, ""), b: Shifted(5, 1, "end")}, [c])
    assert "of t-1, so it stops at the end" in clamped
    assert "no committed offset in t-2" in left
    assert "counts offsets" in shift_warnings(-MAX_COUNTED - 1, {a: Shifted(5, 2, "")}, [])[0]
    with pytest.raises(LookupError, match="no committed offset to shift in t-2"):
        shift_warnings(1, {}, [c])
