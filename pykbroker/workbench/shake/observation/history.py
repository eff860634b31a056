"""The writes, deliveries and commits of one run's clients. Each `tick` orders the events of all lists."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from copy import copy
from dataclasses import dataclass, field, replace
from math import inf
from typing import NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.record.batch import HEADER_SIZE
from pykbroker.workbench.project.service import Service

_CLOSE_SECONDS = 0.25


class Write(NamedTuple):
    """One partition of a Produce request. `error` is the name of the error that the client got.

    `timestamp` is that of the first record. `data` is empty if the history is not complete.
    """

    tick: int
    partition: TopicPartition
    connection: int
    record_count: int
    timestamp: int
    data: bytes
    acks: int
    is_idempotent: bool
    error: str | None

    @property
    def batch(self) -> tuple[TopicPartition, int, int, bytes]:
        """A key that stays the same when a producer retries the write, even with a new epoch or sequence."""
        return self.partition, self.timestamp, self.record_count, self.data[HEADER_SIZE:]


class Delivery(NamedTuple):
    """The offsets from `start` to before `end` that one Fetch response has carried.

    `groups` are those that the consumer may belong to.
    """

    tick: int
    partition: TopicPartition
    connection: int
    start: int
    end: int
    is_read_committed: bool
    groups: frozenset[str] = frozenset()


class Commit(NamedTuple):
    """A commit that would advance an offset past delivered records. `is_by_member` is false after assign().

    `time` is MACHINE.monotonic().
    """

    tick: int
    group: str
    offsets: dict[TopicPartition, int]
    is_by_member: bool
    is_transactional: bool
    error: str | None
    time: float = 0.0


class Start(NamedTuple):
    """The first offset of a partition that a member has fetched after it has joined or rejoined its group.

    The member may have used the deliveries after `since_tick` already. A Fetch that was waiting during the rebalance
    stays valid if the position is the same, and an incremental Fetch does not name such a partition.
    """

    tick: int
    group: str
    partition: TopicPartition
    offset: int
    since_tick: int


class Lookup(NamedTuple):
    """One partition of a ListOffsets request for the beginning or the end. It has followed the event with `tick`."""

    tick: int
    partition: TopicPartition
    connection: int
    offset: int
    is_end: bool


@dataclass
class Attendance:
    """Whether a group has a consumer. The times are MACHINE.monotonic().

    `left_at`: the last consumer has left or disconnected. `removed_at`: it got the error that it is no member. A
    join resets both.
    """

    left_at: float | None = None
    removed_at: float | None = None
    learned_at: float | None = None  # when it first got that error. A later join does not reset it.
    heartbeat_failed_at: float | None = None  # likewise, for a heartbeat
    join_began_at: float = 0.0  # the last JoinGroup, which takes 3 s for clients that get Kafka's initial delay
    join_ended_at: float = 0.0  # inf until the response
    longest_join: float = 0.0  # in seconds
    committed_at: float | None = None  # the last commit, if it covered several records and no wait has followed it

    @property
    def commits_at_close(self) -> bool:
        """Whether the last commit was probably the one that close() sends."""
        return self.left_at is not None and 0 <= self.left_at - (self.committed_at or 0) < _CLOSE_SECONDS

    @property
    def is_present(self) -> bool:
        return self.left_at is None and self.removed_at is None


@dataclass
class History:
    """The lists of names are in the order of first use, which gives the positions such as `topic=#2`.

    A topic is used when it is written or delivered, a group when it commits, and a transactional id likewise.
    """

    writes: list[Write] = field(default_factory=list)
    deliveries: list[Delivery] = field(default_factory=list)
    commits: list[Commit] = field(default_factory=list)
    moves: list[Commit] = field(default_factory=list)  # the accepted commits that changed an offset in any way
    aborted: set[int] = field(default_factory=set)  # the ticks of the writes whose producer has aborted them
    starts: list[Start] = field(default_factory=list)
    lookups: list[Lookup] = field(default_factory=list)
    client_ids: dict[int, str | None] = field(default_factory=dict)  # by connection
    attendance: dict[str, Attendance] = field(default_factory=dict)  # by group, in the order of their first request
    kept_positions: set[str] = field(default_factory=set)  # groups whose client library ignored its removal
    absent_in_waits: set[str] = field(default_factory=set)  # groups without a consumer when a wait of the kit returned
    absent_at_results: set[str] = field(default_factory=set)  # likewise, when a test reported its result to `run`
    # The groups without a consumer when the clients had settled, and for how long before the test's end they had none.
    absences: dict[str, float] = field(default_factory=dict)
    topics: list[str] = field(default_factory=list)
    auto_created: list[str] = field(default_factory=list)  # by a client that gave no partition count
    groups: list[str] = field(default_factory=list)
    transactional_ids: list[str] = field(default_factory=list)
    written: Counter[str] = field(default_factory=Counter)  # the records that clients have written, by topic
    written_by_test: set[str] = field(default_factory=set)  # the topics of kafka.produce() and the like
    test_records: Counter[str] = field(default_factory=Counter)  # how many records those calls have written
    offsets_read: set[str] = field(default_factory=set)  # the topics of kafka.committed()
    subscribed: set[str] = field(default_factory=set)  # the topics that a group member had when they were delivered
    transaction_timeouts_ms: dict[str, int] = field(default_factory=dict)
    # The groups and the topics of the transactions, each after its transactional id.
    transaction_groups: set[tuple[str, str]] = field(default_factory=set)
    transaction_topics: set[tuple[str, str]] = field(default_factory=set)
    declared: Service | None = None
    has_client: bool = False
    sets_partitions: bool = False  # the test has set num.partitions
    is_complete: bool = True  # false if there were too many records to keep
    tick: int = 0
    waited_tick: int = 0  # when a wait of the kit last returned to the test

    def next_tick(self) -> int:
        self.tick += 1
        return self.tick

    def snapshot(self) -> History:
        """Returns a copy that gets no further writes, deliveries or commits."""
        events = {name: copy(getattr(self, name)) for name in ("writes", "deliveries", "commits", "moves", "aborted")}
        return replace(self, **events)

    def accepted_writes(self, topic: str) -> list[Write]:
        return [write for write in self.writes if write.partition.topic == topic and write.error is None]

    def accepted_commits(self, group: str) -> list[Commit]:
        return [commit for commit in self.commits if commit.group == group and commit.error is None]

    def may_commit_only_at_close(self, group: str) -> bool:
        """Returns whether the group has made no commit, except perhaps the one that close() sends."""
        commits, attendance = self.accepted_commits(group), self.attendance.get(group, Attendance())
        return not commits or (attendance.left_at or inf) - commits[0].time < _CLOSE_SECONDS

    def commits_of(self, topic: str) -> list[Commit]:
        return [commit for commit in self.commits if any(partition.topic == topic for partition in commit.offsets)]

    def producers(self, topic: str) -> set[int]:
        return {write.connection for write in self.writes if write.partition.topic == topic}

    def consumers(self, topic: str) -> set[int]:
        return {delivery.connection for delivery in self.deliveries if delivery.partition.topic == topic}

    def delivered_offsets(self, topic: str) -> int:
        """Returns how many offsets of the topic were delivered, counting each once."""
        return len(places_in(each for each in self.deliveries if each.partition.topic == topic))

    @property
    def partitions_by_group(self) -> dict[str, list[TopicPartition]]:
        """The partitions that each group has fetched as a member, or has committed, in order."""
        partitions: dict[str, set[TopicPartition]] = defaultdict(set)
        for start in self.starts:
            partitions[start.group].add(start.partition)
        for commit in (*self.commits, *self.moves):
            partitions[commit.group].update(commit.offsets)
        return {group: sorted(each) for group, each in partitions.items()}

    @property
    def topics_by_group(self) -> dict[str, set[str]]:
        return {group: {each.topic for each in read} for group, read in self.partitions_by_group.items()}


def places_in(deliveries: Iterable[Delivery]) -> set[tuple[TopicPartition, int]]:
    return {(each.partition, offset) for each in deliveries for offset in range(each.start, each.end)}


def note_use(used: list[str], name: str) -> None:
    if name not in used:
        used.append(name)
