"""Topics that are deleted, get more partitions, or are created by a client's Metadata request."""

from typing import NamedTuple

MAX_TOPICS = 500  # names in one happening


class TopicsDeleted(NamedTuple):
    names: tuple[str, ...]


class PartitionsAdded(NamedTuple):
    """`names`: the topics that have more partitions than before."""

    names: tuple[str, ...]


class TopicsAutoCreated(NamedTuple):
    """`connection`: the client's host and port, and the broker's port."""

    names: tuple[str, ...]
    client: str
    connection: tuple[str, int, int]

    @property
    def host(self) -> str:
        return self.connection[0]
