"""Events for committed offsets."""

from typing import NamedTuple

from pykbroker.ids import TopicPartition

MAX_PARTITIONS = 32


class OffsetsExpired(NamedTuple):
    """Offsets of a group expired (offsets.retention.minutes). `partitions` has at most MAX_PARTITIONS entries."""

    group: str
    partitions: frozenset[TopicPartition]
    retention_ms: int
