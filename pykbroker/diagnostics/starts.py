"""Where a consumer began to fetch, and for which group."""

from typing import NamedTuple

from pykbroker.diagnostics.requests import Peer
from pykbroker.ids import TopicPartition, Uuid


class Start(NamedTuple):
    """A consumer's first Fetch of a partition. `reset`: LATEST or EARLIEST, or None at a committed offset.

    `group` is empty for a stranger."""

    group: str
    peer: Peer
    partition: TopicPartition
    topic_id: Uuid
    offset: int
    reset: int | None


class Identified(NamedTuple):
    """The coordinators' answer about a stranger. `committed`: the group's offsets in the topic, by partition."""

    start: Start
    group: str
    committed: dict[int, int]
