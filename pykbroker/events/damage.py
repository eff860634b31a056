"""Events for stored batches that are damaged."""

from typing import NamedTuple

from pykbroker.ids import TopicPartition


class BatchDamaged(NamedTuple):
    """This broker has found that the batch at byte `position` of its segment `path` is damaged."""

    partition: TopicPartition
    path: str
    position: int
    offset: int


class DamageFetched(NamedTuple):
    """A follower cannot copy the records from `offset` on, because its leader's are damaged."""

    partition: TopicPartition
    leader: int
    offset: int
