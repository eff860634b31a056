"""What happens to committed offsets."""

from typing import NamedTuple

from pykbroker.ids import TopicPartition

MOST_PARTITIONS = 32


class OffsetsExpired(NamedTuple):
    """offsets.retention.minutes has removed offsets of a group. `partitions`: the first MOST_PARTITIONS of them."""

    group: str
    partitions: frozenset[TopicPartition]
    retention_ms: int
