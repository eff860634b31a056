"""Events for committed offsets."""

from typing import NamedTuple

from pykbroker.ids import TopicPartition

MAX_PARTITIONS = 32


class OffsetsExpired(NamedTuple):
    """Offsets of a group expired (offsets.retention.minutes). `partitions` has at most MAX_PARTITIONS entries."""

    group: str
    partitions: frozenset[TopicPartition]
    retention_ms: int


class OffsetBeyondEnd(NamedTuple):
    """A group had committed `offset`, but the partition's log ended at `end` when the broker started."""

    group: str
    partition: TopicPartition
    offset: int
    end: int
