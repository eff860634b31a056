"""The partitions of a consumer's fetch without a session. Idle ones are neither decoded, read nor encoded again."""

from collections.abc import Collection, Iterable, Sequence
from operator import attrgetter

from pykbroker.broker.replica.fetch.delayed_fetch import DelayedFetch
from pykbroker.broker.replica.fetch.fetched_partition import FetchedPartition, FetchEntry, TopicKey
from pykbroker.broker.replica.fetch.idle.cache import CachedTopic, CaughtUpCache, Format, TopicEntry
from pykbroker.broker.replica.fetch.idle.requested import IdleCount, RequestedPartitions
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.protocol.fast_fetch import TopicResponse, encode_topic, encode_without_records
from pykbroker.protocol.fast_fetch_request import decode_partition_entry, split_topic_entry

MAX_PARTITIONS = 5000  # decoding this many uncached partitions blocks the event loop for about 10 ms
_MAX_WHOLE = 32  # A topic entry with more partitions is not cached as a whole, because each rotation would be.
_INDEX_OF, _ENCODED, _IDLE_AT = attrgetter("partition"), attrgetter("encoded"), attrgetter("idle_at")


class FullFetch(RequestedPartitions):
    """Shares its entries with other fetches, so nothing may change what they request."""

    __slots__ = ("_count", "_indexes", "_topic_entries", "_topics", "_version")

    def __init__(self, version: int, topic_entries: list[TopicEntry], indexes: dict[CachedTopic, set[int]]) -> None:
        self._version = version
        self._topic_entries = topic_entries
        self._indexes = indexes
        self._count = sum(map(len, indexes.values()))
        self._topics: dict[TopicKey, CachedTopic] = {}  # has at least the topics of the latest to_read()

    def __len__(self) -> int:
        return self._count

    def topics(self) -> Iterable[TopicKey]:
        return [topic.key for topic in self._indexes]

    def _entries(self) -> Iterable[FetchEntry]:
        return (entry for topic_entry in self._topic_entries for entry in topic_entry.entries)

    def without_skipping(self) -> RequestedPartitions:
        return RequestedPartitions({(entry.topic, entry.partition): entry for entry in self._entries()})

    def to_read(self) -> Collection[FetchEntry]:
        entries = []
        for topic_entry in self._topic_entries:
            if topic_entry.encoded is None:
                self._topics[topic_entry.topic.key] = topic_entry.topic
                entries += [entry for entry in topic_entry.entries if entry.idle_at is None]
        return entries

    def idle_entries(self) -> Iterable[FetchEntry]:
        return filter(_IDLE_AT, self._entries())

    def try_skip(self, caught_up: FetchedPartition) -> bool:
        entry, partition = caught_up.row, caught_up.partition
        assert partition is not None
        return self._topics[entry.topic].try_add(entry, partition, encode_without_records(caught_up, self._version))

    def idle_counts(self, fetched: Sequence[FetchedPartition]) -> Iterable[IdleCount]:
        counts = dict(zip(self._indexes, map(len, self._indexes.values()), strict=True))
        for item in fetched:
            counts[self._topics[item.row.topic]] -= 1
        return [(topic.name, topic.stats, count) for topic, count in counts.items() if count]

    def watch(self, delayed: DelayedFetch) -> None:
        for topic, indexes in self._indexes.items():
            topic.waiters[delayed] = indexes

    def unwatch(self, delayed: DelayedFetch) -> None:
        for topic in self._indexes:
            del topic.waiters[delayed]

    def by_topic(self, fetched: Sequence[FetchedPartition]) -> list[TopicResponse]:
        results = {item.row: item for item in fetched}
        return [topic_entry.encoded or self._response(topic_entry, results) for topic_entry in self._topic_entries]

    def _response(self, topic_entry: TopicEntry, results: dict[FetchEntry, FetchedPartition]) -> TopicResponse:
        topic, entries = topic_entry.topic, topic_entry.entries
        if len(entries) > _MAX_WHOLE or not all(map(_IDLE_AT, entries)):
            return topic.key, list(map(results.get, entries, map(_ENCODED, entries)))
        encoded = encode_topic(topic.key, list(map(_ENCODED, entries)), self._version)
        topic.add_whole(topic_entry, encoded)
        return encoded


def full_fetch(replicas: ReplicaManager, form: Format, raw_topics: list[bytes]) -> FullFetch | None:
    """Looks up the topic entries from split_fetch_request().

    Returns None for an unusual request: it has very many partitions, one that is repeated or not on this broker, or
    entries that the response would merge.
    """
    cache = replicas.caught_up = replicas.caught_up or CaughtUpCache()
    cache.make_room()
    find = cache.topic_entries[form].get
    topic_entries = []
    indexes: dict[CachedTopic, set[int]] = {}
    copied: set[CachedTopic] = set()
    room, previous = MAX_PARTITIONS, None
    for raw in raw_topics:
        topic_entry = find(raw)
        if topic_entry is None:
            topic_entry = _decode(replicas, cache, form, raw, room)
            if topic_entry is None:
                return None
            room -= len(topic_entry.entries)
        topic = topic_entry.topic
        if topic not in indexes:
            indexes[topic] = topic_entry.indexes
        elif topic is previous or not indexes[topic].isdisjoint(topic_entry.indexes):
            return None
        elif topic in copied:
            indexes[topic] |= topic_entry.indexes
        else:
            indexes[topic] = indexes[topic] | topic_entry.indexes
            copied.add(topic)
        topic_entries.append(topic_entry)
        previous = topic
    return FullFetch(form[0], topic_entries, indexes)


def _decode(replicas: ReplicaManager, cache: CaughtUpCache, form: Format, raw: bytes, room: int) -> TopicEntry | None:
    version = form[0]
    split = split_topic_entry(raw, version)
    if split is None or len(split[1]) > room:
        return None
    key, raw_partitions = split
    name = key if isinstance(key, str) else replicas.name_of(key)
    if name is None or not replicas.knows(name, 0):
        return None
    topic = cache.topic(form, key, name)
    find = topic.entries.get
    entries = [find(piece) or _new_entry(replicas, topic, piece, version) for piece in raw_partitions]
    if not all(entries):
        return None
    indexes = set(map(_INDEX_OF, entries))
    if len(indexes) != len(entries):
        return None
    return TopicEntry(raw, topic, entries, indexes)  # type: ignore[arg-type]  # all() has ruled out None


def _new_entry(replicas: ReplicaManager, topic: CachedTopic, raw: bytes, version: int) -> FetchEntry | None:
    index, epoch, offset, last_epoch, log_start, max_bytes = decode_partition_entry(raw, version)
    if replicas.find(topic.name, index) is None:
        return None
    entry = FetchEntry(topic.key, index, epoch, offset, last_epoch, max_bytes, log_start)
    entry.name, entry.key = topic.name, raw
    return entry
