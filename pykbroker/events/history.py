"""What a client has done on one connection. `diagnostics/clients/` turns this into the account of recent clients.

The handlers record every write, fetch, commit and change of membership, so those figures are exact. Lookups, other
requests and most errors come from samples, so they are not counted. Times are in clock.monotonic seconds.
"""

from typing import Any, Final

from pykbroker.ids import Uuid

PartitionName = tuple[str, int]
# The fetch offset and the bytes of a response with records, and the offset up to which the consumer could read.
# If the bytes are 0, the response was shortened before it was sent, and ends exactly at that offset.
Response = tuple[int, int, int]
# The entity, key and limit of a quota that the client has exceeded, and the time until which it must wait.
Throttle = tuple[tuple[tuple[str, str | None], ...], str, float, float]

MAX_ENTRIES: Final = 4000  # entries for partitions, of one connection
MAX_OPEN_ENTRIES: Final = 40_000  # the same of all open connections together. Each takes up to 300 bytes
MAX_GROUPS: Final = 5
MAX_ID_LENGTH: Final = 500
MAX_RANGES: Final = 4  # ranges of one partition that a consumer has left by a seek
MAX_LOOKUPS: Final = 30
MAX_ADDRESSES: Final = 10
MAX_MEMBERS: Final = 10  # for which one producer sends offsets
MAX_ERRORS: Final = 10
MAX_PROTOCOL_BYTES: Final = 64 * 1024  # of a classic member's subscription or assignment
_BYTES_PER_ENTRY: Final = 300


class Room:
    """The number of entries that the open connections of a broker may still add.

    Listed ends have their own room, so that a tool that lists all partitions does not displace what clients have read.
    """

    __slots__ = ("left", "left_for_ends")

    def __init__(self, left: int = MAX_OPEN_ENTRIES) -> None:
        self.left = self.left_for_ends = left


class PartitionRead:
    """The fetches of one partition. `start`, `log_start`, `end` and `compactions` are from the first of them.

    The records from `first` to the end of `latest` were sent without a gap. `earlier` has the same for the ranges
    before each seek. The offset at which a response ends is found only for a report, because that needs a read.
    `leader_epoch` is from the first fetch or the latest jump.
    """

    __slots__ = (
        "compactions",
        "cut",
        "earlier",
        "end",
        "first",
        "latest",
        "leader_epoch",
        "log_start",
        "seek_offset",
        "seeks_back",
        "seeks_forward",
        "skipped_to",
        "start",
        "started_at",
        "topic_id",
        "went_back_to",
    )

    def __init__(self, topic_id: Uuid, start: int, log_start: int, end: int, compactions: int, now: float) -> None:
        self.topic_id, self.compactions, self.started_at = topic_id, compactions, now
        self.start, self.log_start, self.end = start, log_start, end
        self.first = self.seek_offset = self.went_back_to = start
        self.latest: Response | None = None
        self.earlier: dict[int, Response] | None = None
        # The fetch offset of the latest response that reached its size limit, and the file and position of its end.
        self.cut: tuple[int, str, int] | None = None
        self.leader_epoch = -1
        self.seeks_back = self.seeks_forward = 0
        self.skipped_to: tuple[int, ...] = ()  # the offsets of the latest seeks forward

    def shorten(self, end: int) -> None:
        """Notes that the latest response was sent only up to `end`, so that a fetch from there is no seek."""
        if self.latest is not None:
            self.latest, self.cut = (self.latest[0], 0, end), None


class Membership:
    """What a connection has done in a group. A consumer with assign() only looks up and commits offsets.

    `subscription` has topic names, or a classic member's encoded subscription. `assignment` is a classic member's
    encoded assignment or the partitions by topic id. Both are None if they are unknown.
    """

    __slots__ = (
        "assigned_at",
        "assignment",
        "assignments",
        "committed",
        "is_transactional",
        "joined_at",
        "left_at",
        "member_id",
        "pattern",
        "reassigned_at",
        "sent_for",
        "stored",
        "subscription",
    )

    def __init__(self) -> None:
        self.member_id = self.pattern = ""
        self.subscription: tuple[str, ...] | bytes | None = None
        self.assignment: dict[Uuid, list[int]] | bytes | None = None
        self.assignments = 0
        self.joined_at: float | None = None
        self.assigned_at: float | None = None  # the first time
        self.reassigned_at: float | None = None  # the latest time
        self.left_at: float | None = None
        self.stored: dict[PartitionName, tuple[int, float]] = {}  # the first result of OffsetFetch, and its time
        self.committed: dict[PartitionName, int] = {}
        self.is_transactional = False  # whether a producer has committed these offsets for a consumer
        self.sent_for: tuple[str, ...] = ()  # the member ids that the producer has named

    def on_join(self, now: float) -> None:
        self.left_at = None
        if self.joined_at is None:
            self.joined_at = now

    def on_assignment(self, assignment: dict[Uuid, list[int]] | bytes | None, now: float) -> None:
        if self.assignment not in (None, {}):  # with the consumer protocol, a first assignment is often empty
            self.reassigned_at = now
        self.assignment = assignment
        self.assignments += 1
        if self.assigned_at is None:
            self.assigned_at = now


class ConnectionHistory:
    """`opened_at` is the time of the first request. `has_gaps` is true if a limit has kept something from being stored.

    `max_fetched` is the largest number of partitions in one fetch. Only a larger fetch is searched for new ones.
    """

    __slots__ = (
        "_entries",
        "_room",
        "aborts",
        "acquired",
        "addresses",
        "client",
        "closed_at",
        "commits",
        "created",
        "errors",
        "fetched_at",
        "groups",
        "has_gaps",
        "has_listed_topics",
        "host",
        "introduction",
        "is_read_committed",
        "listed_ends",
        "lookups",
        "max_fetched",
        "min_bytes",
        "missed_lookup",
        "opened_at",
        "reads",
        "requests",
        "sought_groups",
        "throttle",
        "times",
        "transactional_id",
        "user",
        "written",
    )

    def __init__(self, room: Room, host: str) -> None:
        self._room, self._entries = room, 0
        self.client, self.host = "", host
        self.user = ""  # the name that has authenticated or tried to
        self.introduction: tuple[int, bytes] | None = None
        self.opened_at: float | None = None
        self.closed_at: float | None = None
        self.transactional_id = ""
        self.throttle: Throttle | None = None  # the latest one, which may have ended
        self.groups: dict[str, Membership] = {}
        # The latest end offset that ListOffsets has returned before this connection's first fetch of the partition,
        # and the time of the latest such request, which may be after that fetch.
        self.listed_ends: dict[PartitionName, tuple[int, float]] = {}
        self.forget()

    def forget(self) -> None:
        """Forgets what the client has done so far. Keeps its subscriptions and partitions, which still apply."""
        self._return_room()
        self._entries, self.has_gaps = 0, False
        self.written: dict[PartitionName, int] = {}
        self.reads: dict[PartitionName, PartitionRead] = {}
        self.listed_ends = {}
        self.acquired: dict[PartitionName, int] = {}  # the offsets that a share consumer has acquired
        self.max_fetched, self.is_read_committed = 0, False
        self.min_bytes = 1
        self.fetched_at: float | None = None
        self.commits = self.aborts = 0  # of transactions
        self.errors: dict[tuple[int, int, str], None] = {}  # API key, error code, and the topic or an empty text
        self.lookups: dict[str, tuple[float, bool]] = {}  # the latest time, and whether the topic existed then
        self.missed_lookup: dict[str, bool] = {}  # the latest lookup with a missing topic, and which topics it found
        self.times: dict[str, tuple[int, bool]] = {}  # the latest lookup by time, and whether it found a record
        self.addresses: dict[int, str] = {}  # by broker, if the client was sent elsewhere than it had connected to
        self.has_listed_topics = False
        self.created: tuple[str, ...] = ()  # the topics that a lookup has created
        self.sought_groups: tuple[str, ...] = ()  # the groups whose coordinator the client has looked up
        self.requests: dict[int, tuple[str, ...]] = {}  # the topics of other requests, by API key
        for membership in self.groups.values():
            membership.stored, membership.committed, membership.reassigned_at = {}, {}, None

    def release(self) -> None:
        """Gives the room of the entries back, when the connection has closed."""
        self._return_room()
        self._room = Room(0)

    def _return_room(self) -> None:
        self._room.left += self._entries
        self._room.left_for_ends += len(self.listed_ends)

    @property
    def size(self) -> int:
        """The memory that this history takes, in entries."""
        parts = (part for each in self.groups.values() for part in (each.subscription, each.assignment))
        return self._entries + len(self.listed_ends) + sum(map(_size_of, parts))

    @property
    def has_only_looked(self) -> bool:
        """Whether the connection has no part in writing, reading, a group or a transaction."""
        return not (self.written or self.fetched_at is not None or self.groups or self.transactional_id)

    def put[K, V](self, table: dict[K, V], key: K, value: V) -> bool:
        """Sets an entry in one of this history's tables for partitions. Returns False if there is no room for it."""
        if key not in table:
            if self._entries >= MAX_ENTRIES or self._room.left <= 0:
                self.has_gaps = True
                return False
            self._entries += 1
            self._room.left -= 1
        table[key] = value
        return True

    def membership(self, group: str, member_id: str = "") -> Membership:
        """Returns the entry for a group, and sets its member id if one is given."""
        if (membership := self.groups.get(group)) is None:
            membership = Membership()
            if len(self.groups) < MAX_GROUPS and len(group) <= MAX_ID_LENGTH:
                self.groups[group] = membership
            else:
                self.has_gaps = True
        if 0 < len(member_id) <= MAX_ID_LENGTH:
            membership.member_id = member_id
        return membership

    def on_transaction(self, transactional_id: str) -> None:
        self.transactional_id = transactional_id[:MAX_ID_LENGTH]

    def on_listed_end(self, partition: PartitionName, offset: int, now: float) -> None:
        """Records evidence of a reset. The end of a partition that has never had records is none."""
        is_fetching = partition in self.reads
        if (earlier := self.listed_ends.get(partition)) is not None:
            self.listed_ends[partition] = earlier[0] if is_fetching else offset, now
        elif offset > 0 and not is_fetching and len(self.listed_ends) < MAX_ENTRIES and self._room.left_for_ends > 0:
            self._room.left_for_ends -= 1
            self.listed_ends[partition] = offset, now

    def on_error(self, api_key: int, code: int, topic: str | None = None) -> None:
        key = int(api_key), int(code), (topic or "")[:MAX_ID_LENGTH]
        self.errors.pop(key, None)
        self.errors[key] = None
        if len(self.errors) > MAX_ERRORS:
            del self.errors[next(iter(self.errors))]

    def on_seek(self, read: PartitionRead, offset: int, leader_epoch: int) -> None:
        """Begins a new range, because the records from `offset` on do not follow those of the latest response.

        After a change of leader, a jump ahead is no seek, because another broker may have sent the records in between.
        """
        if read.latest is not None:
            read.earlier = read.earlier or {}
            if read.first in read.earlier or len(read.earlier) < MAX_RANGES:
                read.earlier[read.first] = max(read.latest, read.earlier.get(read.first, read.latest))
            else:
                self.has_gaps = True
        if offset <= (read.first - 1 if read.latest is None else read.latest[0]):
            read.seeks_back += 1
            read.went_back_to = offset
        elif leader_epoch == read.leader_epoch:
            read.seeks_forward += 1
            read.skipped_to = (*read.skipped_to, offset)[-MAX_RANGES:]
        read.first = read.seek_offset = offset
        read.leader_epoch = leader_epoch


def _size_of(part: Any) -> int:
    if isinstance(part, dict):
        return len(part) + sum(map(len, part.values())) // 10
    return len(part) // _BYTES_PER_ENTRY if isinstance(part, bytes) else len(part or ())
