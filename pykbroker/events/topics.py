"""Events for topics that are deleted, get more partitions, or are auto-created."""

from typing import NamedTuple

MAX_TOPICS = 500  # topic names per event


class TopicsDeleted(NamedTuple):
    names: tuple[str, ...]


class PartitionsAdded(NamedTuple):
    """`names`: the topics that have more partitions than before."""

    names: tuple[str, ...]


class TopicsAutoCreated(NamedTuple):
    """A Metadata request created topics. `connection` is the client's host and port, and the broker's port."""

    names: tuple[str, ...]
    client: str
    connection: tuple[str, int, int]

    @property
    def host(self) -> str:
        return self.connection[0]
