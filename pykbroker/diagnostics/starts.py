"""The offset at which a consumer started to fetch, and its group."""

from typing import NamedTuple

from pykbroker.diagnostics.requests import Peer
from pykbroker.ids import TopicPartition, Uuid


class Start(NamedTuple):
    """A consumer's first Fetch of a partition. `group` is empty if it is unknown.

    `reset` is LATEST or EARLIEST, or None if the consumer started at a committed offset.
    """

    group: str
    peer: Peer
    partition: TopicPartition
    topic_id: Uuid
    offset: int
    reset: int | None


class Identified(NamedTuple):
    """A consumer's group, as found on its coordinator. `committed` has the group's offsets in the topic."""

    start: Start
    group: str
    committed: dict[int, int]
