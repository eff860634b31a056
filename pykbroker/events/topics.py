"""Events for topics that are deleted, get more partitions or other leaders, are auto-created, or lose records."""

from typing import NamedTuple

from pykbroker.ids import TopicPartition

MAX_TOPICS = 500  # topic names per event


class TopicsDeleted(NamedTuple):
    names: tuple[str, ...]


class PartitionsAdded(NamedTuple):
    """`names` has the topics that have more partitions than before, each with its earlier count."""

    names: dict[str, int]


class LeadersChanged(NamedTuple):
    """In each of these topics, a partition has a new leader or none."""

    names: frozenset[str]


class ArrivedExpired(NamedTuple):
    """Retention deleted records before the offset `end`. They were at least `age_ms` old when they were written."""

    partition: TopicPartition
    records: int
    end: int
    age_ms: int
    retention_ms: int


class TopicsAutoCreated(NamedTuple):
    """A Metadata request created topics. `connection` is the client's host and port, and the broker's port."""

    names: tuple[str, ...]
    client: str
    connection: tuple[str, int, int]

    @property
    def host(self) -> str:
        return self.connection[0]
