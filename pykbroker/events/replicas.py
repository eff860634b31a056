"""Events for replicas that lose records."""

from typing import NamedTuple


class ReplicaTruncated(NamedTuple):
    """A follower has deleted the offsets from `start` to `end` (exclusive), because an unclean leader lacks them."""

    topic: str
    partition: int
    leader: int
    start: int
    end: int
    committed_end: int  # the follower's high watermark; later offsets may never have been acknowledged
