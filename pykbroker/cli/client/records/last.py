"""Finds the last records of partitions. Sans-I/O.

Compaction and transactions leave offsets without a record, so the records are counted backwards in growing windows.
"""

from collections import deque
from collections.abc import Callable, Container, Iterable

from pykbroker.ids import TopicPartition
from pykbroker.workbench.client.offsets import Offsets
from pykbroker.workbench.serde.record import Record

_WINDOW_GROWTH = 4


def starts_of_last(
    count: int,
    firsts: Offsets,
    ends: Offsets,
    read: Callable[[Offsets, Offsets], Iterable[Record]],
    failed: Container[TopicPartition] = (),
) -> Offsets:
    """Returns the offsets from which each partition of `ends` has `count` records, or all if it has fewer.

    `read` yields the records between starts and ends, and may add a partition that it cannot read to `failed`.
    """
    starts, missing, window = dict(ends), dict.fromkeys(ends if count else (), count), count
    while missing:
        for key in [key for key in missing if starts[key] - firsts[key] <= missing[key]]:
            starts[key] = min(firsts[key], ends[key])
            del missing[key]
        window_ends = {key: starts[key] for key in missing}
        starts |= {key: max(firsts[key], end - window) for key, end in window_ends.items()}
        last: dict[TopicPartition, deque[int]] = {key: deque(maxlen=number) for key, number in missing.items()}
        for record in read({key: starts[key] for key in missing}, window_ends) if missing else ():
            last[TopicPartition(record.topic, record.partition)].append(record.offset)
        for key, offsets in last.items():
            missing[key] -= len(offsets)
            if key in failed:
                starts[key] = window_ends[key]  # the later windows were readable
                del missing[key]
            elif not missing[key]:
                starts[key] = offsets[0]
                del missing[key]
        window *= _WINDOW_GROWTH
    return starts
