"""Topics and groups as plain values, which have a JSON form and import nothing of the broker."""

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Any, NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.text import words

ByPartition = Mapping[str, Mapping[int, int]]  # by topic name, then by partition number
READ_COMMITTED, READ_UNCOMMITTED = "read_committed", "read_uncommitted"
SHARE_ISOLATION = "share.isolation.level"  # the name of the group config
_EMPTY: Mapping[Any, Any] = MappingProxyType({})


class Count(NamedTuple):
    """The number of records that a consumer would get, by default with read_committed.

    Unless `is_exact`, it is an upper bound.
    `held_back`: the offsets in and after open transactions, which `records` leaves out.
    """

    records: int = 0
    is_exact: bool = True
    held_back: int = 0

    @classmethod
    def total(cls, counts: Iterable[Count]) -> Count:
        records, is_exact, held_back = 0, True, 0
        for count in counts:
            records += count.records
            is_exact &= count.is_exact
            held_back += count.held_back
        return cls(records, is_exact, held_back)

    @property
    def with_held_back(self) -> Count:
        """Returns the records that there will be when the open transactions have ended."""
        return Count(self.records + self.held_back, self.is_exact and not self.held_back)

    @property
    def figure(self) -> str:
        return f"{'' if self.is_exact else 'up to '}{self.records:,}"

    def __str__(self) -> str:
        text = f"{'' if self.is_exact else 'up to '}{words.count(self.records, 'record')}"
        return f"{text} (and up to {self.held_back:,} held back by an open transaction)" if self.held_back else text


class Contents(NamedTuple):
    """A range of a partition: its number of `offsets`, and the records in it for each isolation level."""

    offsets: int
    committed: Count
    uncommitted: Count

    @classmethod
    def uncounted(cls, offsets: int) -> Contents:
        return cls(offsets, Count(offsets, not offsets), Count(offsets, not offsets))

    def read_with(self, isolation: str | None) -> Count:
        """Returns the records that a consumer gets. If its level is unknown, the count may be an upper bound."""
        if isolation == READ_COMMITTED:
            return self.committed
        is_certain = isolation is not None or self.committed == self.uncommitted
        return Count(self.uncommitted.records, self.uncommitted.is_exact and is_certain)


ShareLags = Mapping[str, Mapping[int, Count]]  # by topic name, then by partition number


class Offsets(NamedTuple):
    """The offsets of a partition on its leader.

    `end` is the high watermark. `records_end` is the offset after the last record that consumers receive: see
    lag.EndSearch. `size` is in bytes. `counts` has the records from some offsets on, as far as they were counted. The
    commands fill only that and the first three fields.
    """

    start: int
    end: int
    records_end: int
    log_end: int = -1
    size: int = 0
    is_cut_by_retention: bool = False
    counts: Mapping[int, Count] = _EMPTY

    @property
    def readable(self) -> Count:
        """Returns the records of the whole partition."""
        return self.count_from(self.start)

    def count_from(self, offset: int) -> Count:
        """Returns the records from `offset` on. If they were not counted, the result may be an upper bound."""
        offset = max(offset, self.start)
        if (counted := self.counts.get(offset)) is not None:
            return counted
        span = max(self.records_end - offset, 0)
        if (whole := self.counts.get(self.start)) is None:
            return Count(span, not span)
        has_no_gaps = whole.is_exact and whole.records == self.records_end - self.start
        return Count(min(span, whole.records + whole.held_back), has_no_gaps or not span)


class Partition(NamedTuple):
    """`leader` is -1 if there is none. `offsets` is None unless the leader has reported them."""

    leader: int
    replicas: list[int]
    in_sync: list[int]
    offsets: Offsets | None = None


class Topic(NamedTuple):
    """`partitions` is sorted by number. `settings` has the configs that are set for this topic itself."""

    name: str
    is_internal: bool
    partitions: dict[int, Partition]
    id: str = ""
    settings: Mapping[str, str] = _EMPTY

    @property
    def offsets(self) -> dict[int, Offsets]:
        """Returns the offsets that leaders have reported, by partition."""
        return {number: partition.offsets for number, partition in self.partitions.items() if partition.offsets}

    @property
    def readable(self) -> Count:
        """Returns the records of the partitions that have a leader."""
        return Count.total(offsets.readable for offsets in self.offsets.values())

    def add_counts(self, number: int, counts: Mapping[int, Count]) -> None:
        if (offsets := self.partitions[number].offsets) is not None:
            self.set_offsets(number, offsets._replace(counts={**offsets.counts, **counts}))

    def set_offsets(self, number: int, offsets: Offsets) -> None:
        self.partitions[number] = self.partitions[number]._replace(offsets=offsets)


class Member(NamedTuple):
    """`topics` are subscribed by name. In a streams group, `tasks` lists the active, standby and warmup tasks."""

    id: str
    client: str
    host: str
    topics: frozenset[str]
    partitions: frozenset[TopicPartition]
    tasks: Mapping[str, list[str]] = _EMPTY


class Subtopology(NamedTuple):
    """The topics of one part of a Kafka Streams application. Clients do not name their output topics."""

    id: str
    sources: list[str]
    repartition_sinks: list[str]
    changelogs: list[str]


class Group(NamedTuple):
    """A group of any type: classic, consumer, share or streams.

    `subscribed` has the topics that the members subscribe to or are assigned. `offsets` are the committed offsets, or
    the start offsets of a share group. Only a share group has `share_lags`, the records that it has not finished, and
    an `isolation` level. In other groups, each consumer chooses its level.
    `protocol` is "consumer", or another protocol of a classic group, such as "connect".
    """

    name: str
    type: str
    state: str
    members: list[Member]
    subscribed: list[str]
    offsets: ByPartition
    share_lags: ShareLags = _EMPTY
    protocol: str = "consumer"
    epoch: int = -1
    assignor: str | None = None
    topology: tuple[Subtopology, ...] = ()
    isolation: str | None = None

    @property
    def topics(self) -> list[str]:
        """Returns the topics that count for the group's lag: those that it subscribes to or has offsets for."""
        return sorted({*self.subscribed, *self.offsets})

    def offset(self, topic: str, partition: int) -> int | None:
        return self.offsets.get(topic, {}).get(partition)

    def with_share_offsets(self, described: Any) -> Group:
        """Returns a copy with the offsets of a group in a DescribeShareGroupOffsets response.

        Its lags count offsets, so they are upper bounds until with_progress() in progress.py replaces them.
        """
        offsets, lags = {}, {}
        for topic in described.topics:
            if rows := [row for row in topic.partitions if not row.error_code and row.start_offset >= 0]:
                offsets[topic.topic_name] = {row.partition_index: row.start_offset for row in rows}
                lags[topic.topic_name] = {
                    row.partition_index: Count(row.lag, not row.lag) for row in rows if row.lag >= 0
                }
        return self._replace(offsets=offsets, share_lags=lags)


def by_topic(offsets: Mapping[TopicPartition, int]) -> dict[str, dict[int, int]]:
    """Groups committed offsets by topic. Leaves out negative offsets, which mean that there is no commit."""
    grouped: dict[str, dict[int, int]] = {}
    for (topic, number), offset in offsets.items():
        if offset >= 0:
            grouped.setdefault(topic, {})[number] = offset
    return grouped
