"""The account of recent clients as plain values, which have a JSON form. Times are seconds since 1970."""

from collections.abc import Iterable
from math import inf
from typing import Literal, NamedTuple
from urllib.parse import quote

from pykbroker.events.history import ConnectionHistory

# A share consumer has no position of its own, so its origin is `shared`. `end` means that a broker has seen the reset.
# With `offset`, the consumer has chosen the offset, or has continued after a restart or a change of leader.
Origin = Literal["committed", "beginning", "end", "offset", "shared"]
# `assign` is a consumer that uses a group without joining it. `gone` is a member that the group has removed.
# `unknown`: the client has looked for the group's coordinator, and no more is known.
Standing = Literal["unknown", "assign", "joining", "member", "awaited", "left", "gone"]


class Figure(NamedTuple):
    """The range of a number of records at the brokers that responded. `most` is None if it has no upper bound."""

    least: int = 0
    most: int | None = 0

    @classmethod
    def total(cls, figures: Iterable[Figure]) -> Figure:
        figures = list(figures)
        uppers = [figure.most for figure in figures if figure.most is not None]
        return cls(sum(figure.least for figure in figures), sum(uppers) if len(uppers) == len(figures) else None)


class Failure(NamedTuple):
    """An error that a client has got at least once. `topic` is empty if the error names none."""

    api: str
    error: str
    topic: str
    is_retriable: bool


class Lookup(NamedTuple):
    """A client's latest request for a topic's metadata. `found` is its result, and `exists` is the present."""

    topic: str
    time: float
    found: bool
    exists: bool


class TimeLookup(NamedTuple):
    """A client's latest request for a topic's offsets at `timestamp_ms`. `found`: a record was at least that recent."""

    topic: str
    timestamp_ms: int
    found: bool


class Address(NamedTuple):
    """The host and port that were advertised to a client for a broker."""

    broker: int
    address: str


class Transactions(NamedTuple):
    id: str
    committed: int
    aborted: int
    is_open: bool


class PartitionFacts(NamedTuple):
    """The fetches of one partition on one connection.

    `was_empty`, `at_beginning` and `at_end` describe the offset `start`, and `skipped` has the records before it.
    `position` is the offset after the last record that was sent, and `unsent` has the records from there on.
    `is_replaced`: the topic has been deleted since, and may have been created again.
    `sent_end` is the highest offset at which the last response may have ended. It could read up to `readable_end` now.
    `skipped_to` has the offsets of the latest seeks forward, and `went_back_to` that of the latest seek back.
    For `has_aborted`, see TopicRead.
    """

    topic: str
    partition: int
    time: float
    start: int
    was_empty: bool
    at_beginning: bool
    at_end: bool
    skipped: Figure
    has_responses: bool
    sent: Figure
    position: int | None
    unsent: Figure
    is_held_back: bool
    seeks_back: int
    seeks_forward: int
    seek_offset: int
    is_replaced: bool
    sent_end: int = 0
    readable_end: int = 0
    skipped_to: tuple[int, ...] = ()
    has_aborted: bool = False
    went_back_to: int = 0


class MembershipFacts(NamedTuple):
    """What one connection has done in a group. `assigned` is None if it is unknown.

    `stored` has the topic, partition, offset and time of each first OffsetFetch. `committed` has the latest commits.
    `sent_for` has the member ids that a producer has named with its offsets.
    """

    group: str
    member_id: str
    standing: Standing
    is_transactional: bool
    subscribed: list[str]
    pattern: str
    assigned: list[tuple[str, int]] | None
    assignments: int
    joined_at: float | None
    assigned_at: float | None
    left_at: float | None
    stored: list[tuple[str, int, int, float]]
    committed: list[tuple[str, int, int]]
    reassigned_at: float | None = None
    sent_for: tuple[str, ...] = ()


class Throttle(NamedTuple):
    """A quota that makes a connection wait until `until`. In `entity`, None is the default user or client id."""

    entity: dict[str, str | None]
    key: str
    limit: float
    until: float


class Connection(NamedTuple):
    """One connection to one broker. `written` and `acquired` have a topic, a partition and a number of records.

    `has_gaps`: the broker has forgotten a part of what this client did.
    `user` is the name that has authenticated or tried to, if there is one.
    `addresses` has the advertised addresses that differ from the one that the client had connected to.
    `listed_ends` has the topic, partition and end offset that ListOffsets has returned before a first fetch,
    and the time at which the client has last listed that partition's end.
    """

    broker: int
    client: str
    host: str
    software: str
    opened_at: float
    closed_at: float | None
    fetched_at: float | None
    has_gaps: bool
    written: list[tuple[str, int, int]]
    reads: list[PartitionFacts]
    acquired: list[tuple[str, int, Figure]]
    groups: list[MembershipFacts]
    sought_groups: list[str]
    transactions: Transactions | None
    lookups: list[Lookup]
    has_listed_topics: bool
    created: list[str]
    requests: dict[str, list[str]]
    errors: list[Failure]
    user: str = ""
    min_bytes: int = 1
    time_lookups: tuple[TimeLookup, ...] = ()
    addresses: tuple[Address, ...] = ()
    throttle: Throttle | None = None
    listed_ends: tuple[tuple[str, int, int, float], ...] = ()


def closing_time(connection: Connection | ConnectionHistory) -> float:
    """Returns when the connection closed, or infinity while it is open."""
    return inf if connection.closed_at is None else connection.closed_at


class TopicWrite(NamedTuple):
    """`partition_count` is 0 if the topic no longer exists. `is_created`: this client's lookup created it."""

    topic: str
    partitions: list[int]
    partition_count: int
    records: Figure
    is_created: bool


class SeekBack(NamedTuple):
    """A client's fetches of a partition went back at least `times` times, last to `offset`."""

    partition: int
    offset: int
    times: int


class TopicRead(NamedTuple):
    """What a client has fetched from a topic. The broker cannot know how much of it the application has taken.

    `origins` say where it started in the partitions that had records, and `offset` is that offset for one partition.
    `at_beginning`, `at_end`: the log had nothing before, or no records after the start. `skipped` has those before it.
    `sent` counts a record once if one connection has fetched it again. `unsent` has the records that follow.
    After a connection has closed, those are only the records that are known to have existed before.
    `is_held_back`: an open transaction keeps further records from this read_committed consumer.
    `seek_offset` is the offset of the latest seek, for one partition.
    `went_back` has the partitions of `seeks_back`, the one with the most seeks first.
    `unsent` and `seeks_forward` leave out the records that other members of its group have taken over.
    `has_aborted`: this read_uncommitted consumer was sent records of an aborted transaction.
    `is_replaced`: the topic has been deleted since, and may have been created again.
    `may_have_continued`: it may have been sent the records before its start, by a broker that does not report them.
    """

    topic: str
    partitions: list[int]
    partition_count: int
    origins: list[Origin]
    has_responses: bool
    sent: Figure
    offset: int | None = None
    at_beginning: bool = False
    at_end: bool = False
    skipped: Figure = Figure()
    unsent: Figure = Figure()
    is_held_back: bool = False
    seeks_back: int = 0
    seeks_forward: int = 0
    seek_offset: int | None = None
    is_created: bool = False
    is_replaced: bool = False
    has_aborted: bool = False
    may_have_continued: bool = False
    went_back: tuple[SeekBack, ...] = ()


class GroupUse(NamedTuple):
    """A client's part in a group. `assigned` has its last partitions by topic, and is None if they are unknown.

    `seconds` is the time from its first join until it left, or until now. `committed` has its latest commits by topic
    and partition. `uncommitted` is the number of offsets that it was sent after those, or None if that is unknown.
    `is_transactional`: a producer's transactions have committed the offsets.
    `rebalanced_at` is when a rebalance last replaced its assignment.
    `others_subscribed` has the topics to which only other members have subscribed.
    """

    group: str
    standing: Standing
    subscribed: list[str]
    pattern: str
    assigned: dict[str, list[int]] | None
    assignments: int
    seconds: float
    committed: dict[str, dict[int, int]]
    uncommitted: int | None
    is_transactional: bool
    rebalanced_at: float | None = None
    others_subscribed: tuple[str, ...] = ()


class RecentClient(NamedTuple):
    """What a client has done. `left_at` is None while it is connected. `presence` and `text` are its words.

    `clients` is above 1 if several clients with this id and host cannot be told apart.
    `times` is above 1 if further clients with this id did the same, and this is the latest.
    `is_complete` is false if the client may have done more, for example at a broker that was not asked.
    `may_be_another`: it has only looked things up, so it may be a further connection of another client with this id.
    `lookups` has only the topics that it has neither written nor read. `requests` has the topics of other APIs.
    `unused_addresses` were advertised to it, but it has not written, fetched or joined a group at those brokers.
    """

    name: str
    host: str
    software: str
    arrived_at: float
    left_at: float | None
    fetched_at: float | None
    clients: int
    is_complete: bool
    has_no_group: bool
    may_be_another: bool
    writes: list[TopicWrite]
    reads: list[TopicRead]
    groups: list[GroupUse]
    transactions: Transactions | None
    lookups: list[Lookup]
    has_listed_topics: bool
    requests: dict[str, list[str]]
    errors: list[Failure]
    times: int = 1
    presence: str = ""
    text: str = ""
    fetch_min_bytes: int = 1
    time_lookups: tuple[TimeLookup, ...] = ()
    unused_addresses: tuple[Address, ...] = ()

    @property
    def has_moved_records(self) -> bool:
        return bool(self.writes) or any(read.sent.most != 0 for read in self.reads)

    @property
    def has_sent_more_than_lookups(self) -> bool:
        """Returns whether the client has sent a write, even a rejected one, or a request that is in `requests`."""
        return bool(self.writes or self.requests) or any(error.api == "Produce" for error in self.errors)

    @property
    def topics(self) -> set[str]:
        return {
            *(entry.topic for entries in (self.writes, self.reads, self.lookups, self.errors) for entry in entries),
            *(lookup.topic for lookup in self.time_lookups),
            *(topic for use in self.groups for topic in (*use.subscribed, *use.committed)),
            *(topic for topics in self.requests.values() for topic in topics),
        } - {""}

    def concerns(self, name: str) -> bool:
        return name == self.name or name in self.topics or any(use.group == name for use in self.groups)


class Rebalance(NamedTuple):
    """A rebalance that waits for members. `members` has their client ids. It gives up on them at `deadline`."""

    group: str
    topics: list[str]
    step: Literal["join", "sync", "revoke"]
    members: list[str]
    began_at: float
    deadline: float
    text: str = ""


class ThrottledClient(NamedTuple):
    """A client that waits for a quota at `brokers`. `throttle` is the one of those waits that ends last."""

    name: str
    groups: list[str]
    topics: list[str]
    brokers: list[int]
    throttle: Throttle


class EndedProblem(NamedTuple):
    """The first sentence of a diagnosis that no longer applies. `time` is when it last did."""

    rule: str
    text: str
    time: float
    names: list[str]


class RegistryError(NamedTuple):
    """Equal requests that the schema registry has rejected. HTTP clients have no client id."""

    request: str
    response: str
    seconds_ago: float
    times: int


class BrokerClients(NamedTuple):
    """One broker's part of the account. `dropped_at` is when the latest connection that it has forgotten closed.

    `had_data`: the broker started with stored data, so it may have served clients that it does not remember.
    """

    now: float
    started_at: float
    had_data: bool
    dropped_at: float | None
    connections: list[Connection]
    partition_counts: dict[str, int]
    rebalances: list[Rebalance]
    ended: list[EndedProblem]


class Account(NamedTuple):
    """What the clients have done in the last `seconds`, or all that is remembered if that is None.

    `is_complete` is false if the cluster has further brokers than the `brokers` that have responded.
    `has_forgotten`: connections of this period were dropped to limit memory.
    `restarted_at` is the latest start of a broker that does not remember what clients had done there before.
    """

    now: float
    started_at: float
    seconds: float | None
    brokers: int
    is_complete: bool
    has_forgotten: bool
    restarted_at: float | None
    clients: list[RecentClient]
    rebalances: list[Rebalance]
    registry_errors: list[RegistryError]
    ended: list[EndedProblem]
    throttled: tuple[ThrottledClient, ...] = ()

    def about(self, name: str) -> Account:
        """Returns the part that concerns a group, a topic or a client id."""
        subjects = tuple(f"/subjects/{quote(name, safe='')}-{part}" for part in ("key", "value"))
        return self._replace(
            clients=[client for client in self.clients if client.concerns(name)],
            rebalances=[each for each in self.rebalances if name in (each.group, *each.topics, *each.members)],
            registry_errors=[each for each in self.registry_errors if any(map(each.request.__contains__, subjects))],
            ended=[problem for problem in self.ended if name in problem.names],
            throttled=tuple(each for each in self.throttled if name in (each.name, *each.groups, *each.topics)),
        )
