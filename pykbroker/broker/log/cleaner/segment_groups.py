"""Groups adjacent segments to be cleaned into one, so that segments do not keep shrinking. (groupSegmentsBySize)"""

from collections.abc import Sequence
from typing import NamedTuple

from pykbroker.protocol.primitives import INT32_MAX


class Sizes(NamedTuple):
    """The offset range and the file sizes in bytes of one segment. `last_offset` may be an overestimate."""

    base_offset: int
    last_offset: int
    log: int
    offset_index: int
    time_index: int


def group_sizes(segments: Sequence[Sizes], segment_bytes: int, index_bytes: int) -> list[list[Sizes]]:
    """Groups consecutive segments so that each group stays within the size limits and spans at most 2³¹ offsets."""
    groups: list[list[Sizes]] = []
    log = offset_index = time_index = 0
    for segment in segments:
        log += segment.log
        offset_index += segment.offset_index
        time_index += segment.time_index
        fits = groups and (
            log <= segment_bytes
            and offset_index <= index_bytes
            and time_index <= index_bytes
            # An empty segment always fits into the group. Otherwise an empty segment would remain for every 2³¹
            # offsets.
            and (not segment.log or segment.last_offset - groups[-1][0].base_offset <= INT32_MAX)
        )
        if fits:
            groups[-1].append(segment)
            continue
        groups.append([segment])
        log, offset_index, time_index = segment.log, segment.offset_index, segment.time_index
    return groups
