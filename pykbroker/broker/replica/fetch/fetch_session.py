"""Incremental fetch sessions, in which requests and responses list only the partitions that changed.

(FetchSession.scala, KIP-227)
"""

from bisect import bisect_left, insort
from collections.abc import Collection, Iterable, Mapping, Sequence
from operator import attrgetter
from random import Random
from typing import NamedTuple

from pykbroker.broker.replica.fetch.delayed_fetch import DelayedFetch
from pykbroker.broker.replica.fetch.fetched_partition import FetchedPartition, FetchEntry, PartitionKey, TopicKey
from pykbroker.broker.replica.fetch.idle.requested import TOPIC_OF, IdleCount, RequestedPartitions
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.protocol.sentinels import NO_SESSION

# A session must be this old before a larger session may evict it. A session that was unused for this long is evicted
# before any other.
MIN_EVICTION_SECONDS = 120.0
# Limit across all sessions, at about 250 bytes each, so that a client cannot exhaust memory. Kafka has no such limit.
# Clients that do not fit use full fetches.
MAX_PARTITIONS = 200_000
_RANK = attrgetter("rank")


class Reader(NamedTuple):
    """The values of a request on which all its results depend. `registered_epoch` is a follower's in the metadata."""

    replica_id: int
    replica_epoch: int
    registered_epoch: int | None
    isolation_level: int


class FetchSession(RequestedPartitions):
    """One fetch session. `epoch` is the epoch that the next request must carry. `rows` is in fetch order.

    A partition is idle once the client is caught up and knows its offsets, because the responses then omit it.
    """

    __slots__ = (
        "_active",
        "_fetched_at",
        "_idle_topics",
        "_is_closed",
        "_next_rank",
        "_reader",
        "_waiters",
        "created",
        "epoch",
        "eviction_key",
        "id",
        "is_privileged",
        "last_used",
        "uses_topic_ids",
    )

    def __init__(
        self,
        session_id: int,
        entries: dict[PartitionKey, FetchEntry],
        uses_topic_ids: bool,
        is_privileged: bool,
        now: float,
    ) -> None:
        self.id = session_id
        self.epoch = 1
        self.rows = entries
        self.uses_topic_ids = uses_topic_ids
        self.is_privileged = is_privileged
        self.created = now
        self.last_used = now
        # Eviction order: (is a follower, partition count at last use, session id).
        self.eviction_key = (is_privileged, 0, session_id)
        self._active = set(entries.values())
        for rank, entry in enumerate(entries.values()):
            entry.rank = rank
        self._next_rank = len(entries)
        self._idle_topics: dict[TopicKey, IdleCount] = {}
        self._waiters: set[DelayedFetch] = set()
        self._reader: Reader | None = None
        self._fetched_at = now
        self._is_closed = False

    def update(self, requested: Mapping[PartitionKey, FetchEntry], forgotten: Iterable[PartitionKey]) -> None:
        for key, entry in requested.items():
            known = self.rows.get(key)
            if known is None:
                self._append(key, entry)
                self._active.add(entry)
                continue
            if known.idle_at is not None:
                self._release(known)
            known.update_request(entry)
        for key in forgotten:
            if (dropped := self.rows.pop(key, None)) is not None:
                if dropped.idle_at is not None:
                    self._release(dropped)
                self._active.remove(dropped)

    def _append(self, key: PartitionKey, entry: FetchEntry) -> None:
        self.rows[key] = entry
        entry.rank = self._next_rank
        self._next_rank += 1

    def advance(self) -> None:
        """Increments the epoch. It wraps to 1, because 0 and -1 are reserved."""
        self.epoch = 1 if self.epoch == INT32_MAX else self.epoch + 1

    def move_to_end(self, entry: FetchEntry) -> None:
        """Moves a partition that returned data to the end of the fetch order.

        Otherwise it could use up max.bytes in every fetch, and later partitions would never be read.
        """
        key = (entry.topic, entry.partition)
        self._append(key, self.rows.pop(key))

    def close(self) -> None:
        self._is_closed = True
        self._release_all()

    # Idle partitions

    def begin_fetch(self, reader: Reader, now: float) -> None:
        """Records an authorized request, which for a follower counts as a fetch of each idle partition."""
        if reader != self._reader:
            self._release_all()
            self._reader = reader
        self._fetched_at = now

    def topics(self) -> Iterable[TopicKey]:
        return {**self._idle_topics, **dict.fromkeys(map(TOPIC_OF, self.to_read()))}

    def without_skipping(self) -> RequestedPartitions:
        self._release_all()
        return RequestedPartitions(self.rows)

    def to_read(self) -> Collection[FetchEntry]:
        return sorted(self._active, key=_RANK)

    def idle_entries(self) -> Iterable[FetchEntry]:
        return (entry for entry in self.rows.values() if entry.idle_at is not None)

    def try_skip(self, caught_up: FetchedPartition) -> bool:
        entry, partition = caught_up.row, caught_up.partition
        assert partition is not None
        log = partition.log
        is_known = entry.high_watermark == log.high_watermark and entry.log_start_offset == log.log_start_offset
        if not is_known or self._is_closed or entry not in self._active:
            return False
        self._active.remove(entry)
        counted = self._idle_topics.get(entry.topic)
        self._idle_topics[entry.topic] = (
            partition.topic_partition.topic,
            partition.stats,
            counted[2] + 1 if counted else 1,
        )
        entry.become_idle(partition, self._release)
        return True

    def _release(self, entry: FetchEntry) -> None:
        partition = entry.end_idle()
        self._active.add(entry)
        name, stats, count = self._idle_topics.pop(entry.topic)
        if count > 1:
            self._idle_topics[entry.topic] = name, stats, count - 1
        in_sync, reader = partition.in_sync, self._reader
        if in_sync is not None and reader is not None and reader.replica_id in in_sync.followers:
            in_sync.followers[reader.replica_id].was_idle(entry.fetch_offset, self._fetched_at)
        for delayed in self._waiters:
            delayed.add(partition, entry.fetch_offset)

    def _release_all(self) -> None:
        if self._idle_topics:
            for entry in self.idle_entries():
                self._release(entry)

    def idle_counts(self, fetched: Sequence[FetchedPartition]) -> Iterable[IdleCount]:
        return self._idle_topics.values()

    def watch(self, delayed: DelayedFetch) -> None:
        self._waiters.add(delayed)

    def unwatch(self, delayed: DelayedFetch) -> None:
        self._waiters.remove(delayed)


class FetchSessionCache:
    """Holds up to `max_sessions` sessions, with priority for followers. Clients without a session use full fetches.

    Kafka splits its cache into eight shards. This class behaves like a single shard (FetchSessionCacheShard).
    """

    def __init__(self, max_sessions: int, clock: Clock, seed: int | None = None) -> None:
        self.max_sessions = max_sessions
        self._clock = clock
        self._random = Random(seed)
        # Partitions in all sessions.
        self.partitions = 0
        # In the order of last use.
        self._sessions: dict[int, FetchSession] = {}
        # Both lists hold sorted eviction keys. Any new session may evict the sessions in `_evictable_by_all`. A
        # follower's new session may evict those in `_evictable_by_privileged`.
        self._evictable_by_all: list[tuple[bool, int, int]] = []
        self._evictable_by_privileged: list[tuple[bool, int, int]] = []

    def __len__(self) -> int:
        return len(self._sessions)

    def get(self, session_id: int) -> FetchSession | None:
        return self._sessions.get(session_id)

    def create(self, entries: dict[PartitionKey, FetchEntry], uses_topic_ids: bool, is_follower: bool) -> int:
        """Creates a session and returns its id, or 0 if the cache is full."""
        now = self._clock.monotonic()
        if not self._make_room(len(entries), is_follower, now):
            return NO_SESSION
        session_id = self._random.randint(1, INT32_MAX)
        while session_id in self._sessions:
            session_id = self._random.randint(1, INT32_MAX)
        session = self._sessions[session_id] = FetchSession(session_id, entries, uses_topic_ids, is_follower, now)
        self._touch(session, now)
        return session_id

    def _make_room(self, size: int, is_privileged: bool, now: float) -> bool:
        """Returns whether a new session fits, evicting a stale or lower-priority session if needed (tryEvict)."""
        if not self._make_room_for_partitions(size, now):
            return False
        if len(self._sessions) < self.max_sessions or self._evict_stale(now):
            return True
        evictable = self._evictable_by_privileged if is_privileged else self._evictable_by_all
        if not evictable or (is_privileged, size, 0) < evictable[0]:
            return False
        self.remove(evictable[0][2])
        return True

    def _make_room_for_partitions(self, count: int, now: float) -> bool:
        """Returns whether `count` more partitions fit, evicting as many stale sessions as needed."""
        while self.partitions + count > MAX_PARTITIONS:
            if not self._evict_stale(now):
                return False
        return True

    def _evict_stale(self, now: float) -> bool:
        """Evicts the least recently used session if it is stale, and returns whether it did."""
        oldest = next(iter(self._sessions.values()), None)
        if oldest is None or now - oldest.last_used <= MIN_EVICTION_SECONDS:
            return False
        self.remove(oldest.id)
        return True

    def _touch(self, session: FetchSession, now: float) -> None:
        """Marks the session as most recently used, and updates its eviction key."""
        session.last_used = now
        self._sessions[session.id] = self._sessions.pop(session.id)
        self._drop_keys(session)
        session.eviction_key = (session.is_privileged, len(session.rows), session.id)
        self.partitions += len(session.rows)
        is_old = now - session.created > MIN_EVICTION_SECONDS
        if is_old or not session.is_privileged:
            insort(self._evictable_by_privileged, session.eviction_key)
        if is_old:
            insort(self._evictable_by_all, session.eviction_key)

    def _drop_keys(self, session: FetchSession) -> None:
        self.partitions -= session.eviction_key[1]
        for keys in (self._evictable_by_all, self._evictable_by_privileged):
            position = bisect_left(keys, session.eviction_key)
            if position < len(keys) and keys[position] == session.eviction_key:
                del keys[position]

    def remove(self, session_id: int) -> None:
        session = self._sessions.pop(session_id, None)
        if session is not None:
            self._drop_keys(session)
            session.close()

    def resume(
        self,
        session_id: int,
        epoch: int,
        uses_topic_ids: bool,
        requested: Mapping[PartitionKey, FetchEntry],
        forgotten: Iterable[PartitionKey],
    ) -> FetchSession | None:
        """Applies an incremental fetch request to its session, and returns the session.

        If no partition remains, closes the session and returns None. Raises KafkaError FETCH_SESSION_ID_NOT_FOUND,
        INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR.
        """
        session = self._sessions.get(session_id)
        if session is None:
            raise KafkaError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        if session.epoch != epoch:
            raise KafkaError(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
        if session.uses_topic_ids != uses_topic_ids:
            raise KafkaError(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)
        session.update(requested, forgotten)
        if not session.rows:
            self.remove(session_id)
            return None
        now = self._clock.monotonic()
        self._touch(session, now)
        if not self._make_room_for_partitions(0, now):
            self.remove(session_id)
            raise KafkaError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        session.advance()
        return session
