"""Share sessions, which track the partitions that a member fetches. Each request carries the next epoch.

(ShareSession, ShareSessionCache, ShareSessionContext; KIP-932)
"""

from collections.abc import Callable, Collection
from typing import NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.primitives import INT32_MAX

INITIAL_EPOCH = 0
FINAL_EPOCH = -1
# Limit across all sessions, at about 250 bytes each, so that a client cannot exhaust memory. Kafka has no such limit.
MAX_PARTITIONS = 200_000

PartitionKey = tuple[Uuid, int]


class SessionKey(NamedTuple):
    group_id: str
    member_id: str


class SessionEntry:
    """A partition of a session. If `must_include`, the next response includes it even without records."""

    __slots__ = ("key", "must_include", "name")

    def __init__(self, key: PartitionKey, name: str | None, *, must_include: bool) -> None:
        """`name` is None if the topic was unknown when it was added, and stays None for the whole session."""
        self.key = key
        self.name = name
        self.must_include = must_include

    def tell(self, *, has_records: bool, is_error: bool) -> bool:
        """Returns whether the response must include this partition (CachedSharePartition.maybeUpdateResponseData)."""
        is_news = self.must_include or has_records or is_error
        self.must_include = is_error
        return is_news


class ShareSession:
    """One member's session. `epoch` is the epoch that the next request must carry. `rows` is in fetch order."""

    __slots__ = ("connection", "epoch", "key", "rows")

    def __init__(self, key: SessionKey, entries: dict[PartitionKey, SessionEntry], connection: object) -> None:
        self.key = key
        self.rows = entries
        self.connection = connection
        self.epoch = next_epoch(INITIAL_EPOCH)

    def move_to_end(self, key: PartitionKey) -> None:
        self.rows[key] = self.rows.pop(key)


def next_epoch(epoch: int) -> int:
    """Returns the next session epoch. It wraps to 1, because 0 and -1 are reserved."""
    if epoch < 0:
        return FINAL_EPOCH
    return 1 if epoch == INT32_MAX else epoch + 1


class _Connected:
    """The share session that a connection opened last. This entry is stale once that session is removed or replaced."""

    __slots__ = ("is_stale", "key")

    def __init__(self, key: SessionKey) -> None:
        self.key = key
        self.is_stale = False


class ShareSessionCache:
    """Holds up to `max_sessions` sessions.

    When a session's connection closes, it calls `on_member_leave`. It calls `on_group_empty` if the group then has no
    sessions left.
    """

    def __init__(self, max_sessions: int) -> None:
        self.max_sessions = max_sessions
        self.on_member_leave: Callable[[SessionKey], None] = lambda _: None
        self.on_group_empty: Callable[[str], None] = lambda _: None
        self._sessions: dict[SessionKey, ShareSession] = {}
        self._members: dict[str, int] = {}
        self._connected: dict[object, _Connected] = {}
        self._partitions = 0

    def __len__(self) -> int:
        return len(self._sessions)

    @property
    def partition_count(self) -> int:
        return self._partitions

    def get(self, key: SessionKey) -> ShareSession | None:
        return self._sessions.get(key)

    def require(self, key: SessionKey, epoch: int = FINAL_EPOCH) -> ShareSession:
        """Returns the session if `epoch` matches or is FINAL_EPOCH.

        Raises KafkaError SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH.
        """
        session = self._sessions.get(key)
        if session is None:
            raise KafkaError(ErrorCode.SHARE_SESSION_NOT_FOUND)
        if epoch not in (FINAL_EPOCH, session.epoch):
            raise KafkaError(ErrorCode.INVALID_SHARE_SESSION_EPOCH)
        return session

    def create(self, key: SessionKey, entries: dict[PartitionKey, SessionEntry], connection: object) -> ShareSession:
        """Creates a session, replacing the member's old one. Raises KafkaError SHARE_SESSION_LIMIT_REACHED."""
        self.remove(key)
        if len(self._sessions) >= self.max_sessions or self._partitions + len(entries) > MAX_PARTITIONS:
            raise KafkaError(ErrorCode.SHARE_SESSION_LIMIT_REACHED)
        session = self._sessions[key] = ShareSession(key, entries, connection)
        self._partitions += len(entries)
        self._members[key.group_id] = self._members.get(key.group_id, 0) + 1
        self._connected[connection] = _Connected(key)
        return session

    def update(
        self, session: ShareSession, requested: dict[PartitionKey, SessionEntry], forgotten: Collection[PartitionKey]
    ) -> None:
        """Adds and removes partitions, or raises KafkaError SHARE_SESSION_LIMIT_REACHED without changing anything."""
        if len(requested) > MAX_PARTITIONS:
            raise KafkaError(ErrorCode.SHARE_SESSION_LIMIT_REACHED)
        added = {key: entry for key, entry in requested.items() if key not in session.rows}
        if self._partitions + len(added) > MAX_PARTITIONS:
            raise KafkaError(ErrorCode.SHARE_SESSION_LIMIT_REACHED)
        before = len(session.rows)
        session.rows.update(added)
        # Iterate over the smaller collection, because a request may list millions of partitions to forget.
        if len(forgotten) > len(session.rows):
            forgotten = [key for key in session.rows if key in forgotten]
        for key in forgotten:
            session.rows.pop(key, None)
        self._partitions += len(session.rows) - before

    def advance(self, session: ShareSession) -> None:
        session.epoch = next_epoch(session.epoch)

    def remove(self, key: SessionKey) -> ShareSession | None:
        session = self._sessions.pop(key, None)
        if session is None:
            return None
        self._partitions -= len(session.rows)
        self._members[key.group_id] -= 1
        connected = self._connected.get(session.connection)
        if connected is not None:
            connected.is_stale = True
        return session

    def clear(self) -> None:
        """Removes all sessions when share.version drops to 0. Connections are tracked until they close."""
        self._sessions.clear()
        self._members.clear()
        self._partitions = 0
        for connected in self._connected.values():
            connected.is_stale = True

    def disconnected(self, connection: object) -> None:
        """Removes the connection's session, and calls `on_group_empty` if its group has no sessions left."""
        connected = self._connected.pop(connection, None)
        if connected is None:
            return
        if not connected.is_stale:
            self.on_member_leave(connected.key)
            self.remove(connected.key)
        group_id = connected.key.group_id
        if not self._members.get(group_id):
            self._members.pop(group_id, None)
            self.on_group_empty(group_id)
