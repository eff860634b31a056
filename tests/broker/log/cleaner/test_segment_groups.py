"""Adjacent segments are cleaned into one segment as long as they fit."""

from pykbroker.broker.log.cleaner.segment_groups import Sizes, group_sizes


def segments(*logs: int, index: int = 8, gap: int = 10) -> list[Sizes]:
    return [Sizes(at * gap, (at + 1) * gap - 1, log, index, index) for at, log in enumerate(logs)]


def bases(groups: list[list[Sizes]]) -> list[list[int]]:
    return [[one.base_offset for one in group] for group in groups]


def test_group_is_limited_by_log_size() -> None:
    assert bases(group_sizes(segments(40, 60, 1, 100, 200, 5), 100, 1000)) == [[0, 10], [20], [30], [40], [50]]
    assert group_sizes([], 100, 1000) == []


def test_group_is_limited_by_the_size_of_each_index() -> None:
    assert bases(group_sizes(segments(1, 1, 1, index=50), 100, 100)) == [[0, 10], [20]]
    uneven = [one._replace(time_index=60) for one in segments(1, 1, 1)]
    assert bases(group_sizes(uneven, 100, 100)) == [[0], [10], [20]]


def test_relative_offsets_of_a_group_fit_in_int32() -> None:
    """KAFKA-4451. Empty segments do not count, or one would remain every 2³¹ offsets (KAFKA-5413)."""
    wide = segments(1, 1, 0, 1, gap=2**30)
    assert bases(group_sizes(wide, 100, 1000)) == [[0, 2**30, 2 * 2**30], [3 * 2**30]]
