"""The partitions of one fetch, as the Fetch handler uses them."""

from collections.abc import Collection, Iterable, Sequence
from itertools import groupby
from operator import attrgetter

from pykbroker.broker.replica.fetch.delayed_fetch import DelayedFetch
from pykbroker.broker.replica.fetch.fetched_partition import FetchedPartition, FetchEntry, PartitionKey, TopicKey
from pykbroker.broker.replica.topic_stats import TopicStats
from pykbroker.protocol.fast_fetch import TopicResponse

TOPIC_OF = attrgetter("topic")
_TOPIC_OF_RESULT = attrgetter("row.topic")
IdleCount = tuple[str, TopicStats, int]  # a topic's name, its counters, and the number of its idle partitions


class RequestedPartitions:
    """Reads all of `rows` each time. The subclasses skip idle partitions."""

    __slots__ = ("rows",)

    def __init__(self, rows: dict[PartitionKey, FetchEntry]) -> None:
        self.rows = rows

    def __len__(self) -> int:
        return len(self.rows)

    def topics(self) -> Iterable[TopicKey]:
        """Returns each topic once."""
        return dict.fromkeys(map(TOPIC_OF, self.rows.values()))

    def without_skipping(self) -> RequestedPartitions:
        return self

    def to_read(self) -> Collection[FetchEntry]:
        """Returns the entries that are not idle, in fetch order."""
        return self.rows.values()

    def idle_entries(self) -> Iterable[FetchEntry]:
        return ()

    def try_skip(self, caught_up: FetchedPartition) -> bool:
        """Makes the entry of an empty result idle if possible. If it returns true, the caller drops the result."""
        return False

    def idle_counts(self, fetched: Sequence[FetchedPartition]) -> Iterable[IdleCount]:
        """Counts the partitions that are missing from `fetched` because they are idle."""
        return ()

    def watch(self, delayed: DelayedFetch) -> None:
        """Adds each idle partition to `delayed` just before it changes, until unwatch()."""

    def unwatch(self, delayed: DelayedFetch) -> None:
        pass

    def by_topic(self, fetched: Sequence[FetchedPartition]) -> list[TopicResponse]:
        """Returns the topics of the response."""
        return [(topic, list(entries)) for topic, entries in groupby(fetched, _TOPIC_OF_RESULT)]
