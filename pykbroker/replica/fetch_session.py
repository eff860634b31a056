"""Incremental fetch sessions, in which requests and responses list only the partitions that changed.

(FetchSession.scala, KIP-227)
"""

from bisect import bisect_left, insort
from collections.abc import Iterable, Mapping
from random import Random

from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.replica.fetched_partition import FetchEntry, PartitionKey

NO_SESSION = 0
INITIAL_EPOCH = 0
FINAL_EPOCH = -1
_INT32_MAX = 0x7FFFFFFF
# A session must be this old before a larger session may evict it. A session that was unused for this long is evicted
# before any other.
MIN_EVICTION_SECONDS = 120.0
# Limit across all sessions, at about 250 bytes each, so that a client cannot exhaust memory. Kafka has no such limit.
# Clients that do not fit use full fetches.
MAX_PARTITIONS = 200_000


class FetchSession:
    """One fetch session. `epoch` is the epoch that the next request must carry. `rows` is in fetch order."""

    __slots__ = ("created", "epoch", "eviction_key", "id", "is_privileged", "last_used", "rows", "uses_topic_ids")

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

    def update(self, requested: Mapping[PartitionKey, FetchEntry], forgotten: Iterable[PartitionKey]) -> None:
        for key, entry in requested.items():
            known = self.rows.get(key)
            if known is not None:
                known.update_request(entry)
            else:
                self.rows[key] = entry
        for key in forgotten:
            if (dropped := self.rows.pop(key, None)) is not None:
                dropped.idle = None

    def advance(self) -> None:
        """Increments the epoch. It wraps to 1, because 0 and -1 are reserved."""
        self.epoch = 1 if self.epoch == _INT32_MAX else self.epoch + 1

    def move_to_end(self, entry: FetchEntry) -> None:
        """Moves a partition that returned data to the end of the fetch order.

        Otherwise it could use up max.bytes in every fetch, and later partitions would never be read.
        """
        key = (entry.topic, entry.partition)
        self.rows[key] = self.rows.pop(key)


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
        session_id = self._random.randint(1, _INT32_MAX)
        while session_id in self._sessions:
            session_id = self._random.randint(1, _INT32_MAX)
        session = self._sessions[session_id] = FetchSession(session_id, entries, uses_topic_ids, is_follower, now)
        self._touch(session, now)
        return session_id

    def _make_room(self, size: int, is_privileged: bool, now: float) -> bool:
        """Returns whether a new session fits, evicting a stale or lower-priority session if needed (tryEvict)."""
        if self.partitions + size > MAX_PARTITIONS:
            return False
        if len(self._sessions) < self.max_sessions:
            return True
        idle = next(iter(self._sessions.values()), None)
        if idle is None:
            return False
        if now - idle.last_used > MIN_EVICTION_SECONDS:
            self.remove(idle.id)
            return True
        evictable = self._evictable_by_privileged if is_privileged else self._evictable_by_all
        if not evictable or (is_privileged, size, 0) < evictable[0]:
            return False
        self.remove(evictable[0][2])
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
            for entry in session.rows.values():
                entry.idle = None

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
        self._touch(session, self._clock.monotonic())
        if self.partitions > MAX_PARTITIONS:
            self.remove(session_id)
            raise KafkaError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        session.advance()
        return session
