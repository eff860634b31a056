"""Caches the encoded empty results for consumers without a fetch session, by the bytes of their requests.

librdkafka rotates its partitions with each request, so only the entries of topics and partitions repeat.
"""

from collections import defaultdict

from pykbroker.broker.replica.fetch.delayed_fetch import DelayedFetch
from pykbroker.broker.replica.fetch.fetched_partition import FetchEntry, TopicKey
from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.replica.topic_stats import TopicStats

# The limit for all cached partitions and topics, at about 500 bytes each. A consumer that leaves removes nothing.
MAX_CACHED = 50_000
Format = tuple[int, int]  # the request's version and isolation level, on which the encoded results depend


class TopicEntry:
    """One entry in the topic array of a request. `key` has its bytes, and `indexes` has its partitions.

    `encoded` is its entry in the response. It is set only while this object is cached and all `entries` are idle.
    """

    __slots__ = ("encoded", "entries", "indexes", "key", "topic")

    def __init__(self, key: bytes, topic: CachedTopic, entries: list[FetchEntry], indexes: set[int]) -> None:
        self.key = key
        self.topic = topic
        self.entries = entries
        self.indexes = indexes
        self.encoded: bytes | None = None


class CachedTopic:
    """The idle entries of one topic in one format. `waiters` has the partition indexes of each waiting fetch."""

    __slots__ = ("_cache", "_topic_entries", "_whole", "entries", "key", "name", "stats", "waiters")

    def __init__(self, cache: CaughtUpCache, form: Format, key: TopicKey, name: str) -> None:
        self._cache: CaughtUpCache | None = cache  # None after the cache has dropped this topic
        self._topic_entries = cache.topic_entries[form]
        self._whole: list[TopicEntry] = []
        self.key = key
        self.name = name
        self.stats = TopicStats()
        self.entries: dict[bytes, FetchEntry] = {}
        self.waiters: dict[DelayedFetch, set[int]] = {}

    def try_add(self, entry: FetchEntry, partition: Partition, encoded: bytes) -> bool:
        """Makes an entry idle. Returns false if the cache is full or has an equal entry."""
        if entry.key in self.entries or not self._reserve(1):
            return False
        self.entries[entry.key] = entry
        self.stats = partition.stats
        entry.encoded = encoded
        entry.become_idle(partition, self._release)
        return True

    def add_whole(self, topic_entry: TopicEntry, encoded: bytes) -> None:
        """Caches a topic's entry, all of whose partitions are idle."""
        if topic_entry.key not in self._topic_entries and self._reserve(len(topic_entry.entries)):
            topic_entry.encoded = encoded
            self._topic_entries[topic_entry.key] = topic_entry
            self._whole.append(topic_entry)

    def _reserve(self, size: int) -> bool:
        if self._cache is None or self._cache.size >= MAX_CACHED:
            return False
        self._cache.size += size
        return True

    def _release(self, entry: FetchEntry) -> None:
        partition = entry.end_idle()
        del self.entries[entry.key]
        freed = 1
        while self._whole:
            topic_entry = self._topic_entries.pop(self._whole.pop().key)
            topic_entry.encoded = None
            freed += len(topic_entry.entries)
        if self._cache is not None:
            self._cache.size -= freed
        for delayed, indexes in self.waiters.items():
            if entry.partition in indexes:
                delayed.add(partition, entry.fetch_offset)

    def drop(self) -> None:
        for entry in list(self.entries.values()):
            self._release(entry)
        self._cache = None


class CaughtUpCache:
    """The cache of one broker. `size` counts its topics and partitions."""

    def __init__(self) -> None:
        self.topic_entries: defaultdict[Format, dict[bytes, TopicEntry]] = defaultdict(dict)
        self._topics: dict[tuple[Format, TopicKey], CachedTopic] = {}
        self.size = 0

    def topic(self, form: Format, key: TopicKey, name: str) -> CachedTopic:
        topic = self._topics.get((form, key))
        if topic is None:
            topic = self._topics[form, key] = CachedTopic(self, form, key, name)
            self.size += 1
        return topic

    def make_room(self) -> None:
        """Drops the oldest topic if the cache is full. One topic for each request keeps the event loop responsive."""
        if self.size >= MAX_CACHED:
            self._topics.pop(next(iter(self._topics))).drop()
            self.size -= 1
