"""All that is known about a run: its history, what the logs and groups have stored, and the clean run."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import groupby
from typing import NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.record.reader import iterate_records
from pykbroker.text.words import listed
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.shake.observation.baseline import Baseline, Stay, by_current_name, checksum
from pykbroker.workbench.shake.observation.history import Commit, Delivery, History, Write
from pykbroker.workbench.shake.runs.inference import Roles, roles_of

Content = tuple[bytes | None, bytes | None]  # key and value
_MAX_RANGES = 4


class Stored(NamedTuple):
    """The records of a topic that a run has written or read. `uncommitted` are those of aborted and open transactions.

    `starts` has the end offsets from before the run, by partition.
    """

    partitions: int
    committed: Sequence[Record]
    uncommitted: Sequence[Record] = ()
    starts: Mapping[int, int] | None = None

    @property
    def written(self) -> list[Record]:
        """The committed records that this run has written."""
        starts = self.starts or {}
        return [record for record in self.committed if record.offset >= starts.get(record.partition, 0)]


class Sent(NamedTuple):
    """One record of a Produce request."""

    write: Write
    content: Content
    timestamp: int


@dataclass
class Evidence:
    """`offsets` has the committed offsets by group."""

    history: History
    stored: Mapping[str, Stored]
    offsets: Mapping[str, Mapping[TopicPartition, int]] = field(default_factory=dict)
    baseline: Baseline | None = None
    told_offsets: Collection[tuple[str, TopicPartition, int]] = ()  # see Membership
    gap: str | None = None  # says why the records cannot be checked

    @cached_property
    def roles(self) -> Roles:
        return roles_of(self.history)

    @property
    def inputs(self) -> list[str]:
        return self.roles.inputs

    @cached_property
    def reactions(self) -> list[str]:
        """The topics that clients began to write only after the service had received input."""
        began = min((each.tick for each in self.input_deliveries), default=self.history.tick)
        earlier = {write.partition.topic for write in self.history.writes if write.tick <= began}
        topics = dict.fromkeys(write.partition.topic for write in self.history.writes)
        return [topic for topic in topics if topic not in earlier]

    @cached_property
    def dead_letters(self) -> list[str]:
        return list(filter(service.is_dead_letter, self.reactions)) if (service := self.history.declared) else []

    @cached_property
    def retries(self) -> set[str]:
        """The declared outputs that a group of the service also reads."""
        read = {partition.topic for group in self.roles.groups for partition in self.partitions_by_group[group]}
        return set(filter(service.writes_to, read)) if (service := self.history.declared) else set()

    @cached_property
    def outputs(self) -> list[str]:
        """The topics that the service writes in response to input, except those for dead letters."""
        history = self.history
        if service := history.declared:
            outputs = [topic for topic in self.reactions if service.writes_to(topic) and topic not in self.dead_letters]
        else:
            outputs = [topic for topic in self.roles.outputs if topic not in history.written_by_test]
        clean = self.baseline.outputs if self.baseline else []
        return outputs + [topic for topic in clean if topic in self.clean_topics and topic not in self.history.topics]

    @cached_property
    def clean_topics(self) -> dict[str, list[int]]:
        return by_current_name(self.baseline.topics, self.history.topics) if self.baseline else {}

    @cached_property
    def clean_groups(self) -> dict[str, Stay]:
        """Leaves out the groups of the test if it can, because a run that fails early does not use them all."""
        is_own = self.history.declared.has_group if self.history.declared else bool
        clean = {name: stay for name, stay in self.baseline.groups.items() if is_own(name)} if self.baseline else {}
        return by_current_name(clean, list(filter(is_own, self.history.attendance)))

    @cached_property
    def sent(self) -> list[Sent]:
        return [sent for write in self.history.writes for sent in _records_of(write)]

    @cached_property
    def readable(self) -> dict[TopicPartition, set[int]]:
        """The offsets of the committed records."""
        return offsets_of(record for topic in self.stored.values() for record in topic.committed)

    @cached_property
    def deliveries(self) -> dict[TopicPartition, Counter[tuple[int, int]]]:
        """How often each offset was delivered, by connection and offset."""
        counts: dict[TopicPartition, Counter[tuple[int, int]]] = defaultdict(Counter)
        for each in self.history.deliveries:
            counts[each.partition].update((each.connection, offset) for offset in range(each.start, each.end))
        return counts

    def delivered(self, partition: TopicPartition) -> set[int]:
        """Returns the offsets of the committed records that were delivered."""
        return {offset for _, offset in self.deliveries.get(partition, ())} & self.readable[partition]

    @cached_property
    def input_deliveries(self) -> list[Delivery]:
        """The deliveries of input, except those to groups that only watch."""
        deliveries = (each for each in self.history.deliveries if each.partition.topic in self.inputs)
        own = set(self.roles.groups)
        # A consumer that uses assign() may have the id of a group that it never joins.
        watchers = {*self.history.attendance, *self.partitions_by_group} - own
        return [
            each for each in deliveries if not each.groups or (each.groups & own if own else each.groups - watchers)
        ]

    @cached_property
    def redelivered(self) -> int:
        """The number of deliveries of input to a group of the service, beyond the first of each record."""
        counts = Counter(
            (each.partition, offset, each.groups.intersection(self.roles.groups) or each.groups)
            for each in self.input_deliveries
            for offset in range(each.start, each.end)
            if self.gap or offset in self.readable[each.partition]
        )
        return counts.total() - len(counts)

    @cached_property
    def partitions_by_group(self) -> dict[str, list[TopicPartition]]:
        return self.history.partitions_by_group

    def inputs_of(self, group: str) -> list[TopicPartition]:
        return [partition for partition in self.partitions_by_group.get(group, ()) if partition.topic in self.inputs]

    @cached_property
    def service_groups(self) -> list[str]:
        return [group for group in self.partitions_by_group if group in self.roles.groups and self.inputs_of(group)]

    def moves(self, group: str, partition: TopicPartition) -> list[Commit]:
        return [move for move in self.history.moves if move.group == group and partition in move.offsets]

    def uncommitted(self, group: str, partition: TopicPartition) -> list[int]:
        """Returns the offsets of the records that the group would read if it started now."""
        committed = self.offsets.get(group, {}).get(partition, 0)
        return [offset for offset in self.readable[partition] if offset >= committed]

    def has_committed_all(self, group: str, but: str | None = None) -> bool:
        """Returns whether the group has committed every record of its topics, except those of the topic `but`."""
        topics = {partition.topic for partition in self.partitions_by_group[group]} - {but}
        return not any(self.uncommitted(group, each) for each in list(self.readable) if each.topic in topics)

    def checksums(self, topic: str) -> list[int]:
        """Returns a checksum for each record that the run has written to an output, or found in another topic."""
        stored = self.stored.get(topic, Stored(0, ()))
        return [checksum(record) for record in (stored.committed if topic in self.inputs else stored.written)]

    @cached_property
    def input_count(self) -> int:
        return sum(len(self.checksums(topic)) for topic in self.inputs if topic not in self.outputs)

    @cached_property
    def clean_input_count(self) -> int:
        return sum(len(self.clean_topics.get(topic, ())) for topic in self.inputs if topic not in self.outputs)

    def is_one_to_one(self, topic: str) -> bool:
        """Returns whether the clean run has written one record to the topic for each input record."""
        return 0 < len(self.clean_topics.get(topic, ())) == self.clean_input_count

    def missing(self, topic: str) -> int:
        """Returns how many of the clean run's records the topic lacks, as far as that is certain.

        Values may have random parts, and a service may combine records. So records that differ from the clean run's
        can be counted only if each input record gives one.
        """
        clean, now = Counter(self.clean_topics.get(topic, ())), Counter(self.checksums(topic))
        new = len(now.keys() - clean.keys())
        if self.is_one_to_one(topic):
            return max((clean - now).total() - new, 0) if not new or len(clean) == clean.total() else 0
        return 0 if new else len(clean.keys() - now.keys())

    @cached_property
    def refused(self) -> list[Sent]:
        """The first attempt of each record that is in no log, with the error of its last attempt."""
        records = (each for topic in self.stored.values() for each in (*topic.written, *topic.uncommitted))
        known = {(record.topic, (record.key, record.value)) for record in records}
        known |= {(sent.write.partition.topic, sent.content) for sent in self.sent if not sent.write.error}
        refused: dict[tuple[str, Content], Sent] = {}
        for sent in self.sent:
            record = sent.write.partition.topic, sent.content
            if record not in known and record[0] in self.stored:
                first = refused.get(record, sent)
                refused[record] = first._replace(write=first.write._replace(error=sent.write.error))
        return list(refused.values())

    def copies(self, topic: str) -> list[list[Record]]:
        """Returns the sets of records with the same key, value and headers, except those that the clean run has too."""
        is_input = topic in self.history.written_by_test and not (self.baseline and topic in self.retries)
        if is_input or not self.history.written[topic] or topic not in self.stored:
            return []
        equal: dict[object, list[Record]] = defaultdict(list)
        # The headers of a dead letter describe the attempt, such as its time and its stack trace.
        is_dead_letter = self.history.declared and self.history.declared.is_dead_letter(topic)
        for record in self.stored[topic].written:
            equal[record.key, record.value, () if is_dead_letter else tuple(record.headers)].append(record)
        clean = Counter(self.clean_topics.get(topic, ()))
        most = max(clean.values(), default=1)  # for values with random parts
        # A checksum leaves out the headers, so it counts all attempts of a record in a retry topic together.
        now = Counter(map(checksum, self.stored[topic].written))
        return [each for each in equal.values() if each[1:] and now[key := checksum(each[0])] > clean.get(key, most)]

    def surplus(self, topic: str) -> list[Record]:
        """Returns the copies that the topic would not have without the mishap."""
        clean = Counter(self.clean_topics.get(topic, ()))
        return [record for each in self.copies(topic) for record in each[clean[checksum(each[0])] or 1 :]]

    def at(self, partition: TopicPartition, offsets: Iterable[int]) -> str:
        """Returns "offsets 1 and 2 of bills". The partition is named only if the topic has several."""
        return f"{_offsets(offsets)} of {self._name(partition)}"

    def records_at(self, partition: TopicPartition, offsets: Collection[int]) -> str:
        """Is for sentences about commits, where a bare offset could also mean the position after a record."""
        return f"the record{'' if len(offsets) == 1 else 's'} at {self.at(partition, offsets)}"

    def covered_by(self, partition: TopicPartition, position: int) -> str:
        """Returns what a commit of this position covers."""
        last = max((offset for offset in self.readable.get(partition, ()) if offset < position), default=None)
        name = self._name(partition)
        return f"{name} up to position {position}" if last is None else f"{name} through the record at offset {last}"

    def _name(self, partition: TopicPartition) -> str:
        topic = self.stored.get(partition.topic)
        return partition.topic if topic and topic.partitions == 1 else str(partition)

    def places(self, records: Iterable[Record]) -> str:
        return " and ".join(self.at(partition, offsets) for partition, offsets in offsets_of(records).items())


def offsets_of(records: Iterable[Record]) -> dict[TopicPartition, set[int]]:
    offsets: dict[TopicPartition, set[int]] = defaultdict(set)
    for record in records:
        offsets[partition_of(record)].add(record.offset)
    return offsets


def partition_of(record: Record) -> TopicPartition:
    return TopicPartition(record.topic, record.partition)


def _records_of(write: Write) -> list[Sent]:
    try:
        return [Sent(write, (record.key, record.value), record.timestamp) for record in iterate_records(write.data)]
    except KafkaError:  # The broker has rejected these batches as invalid, so they have no records to follow.
        return []


def _offsets(offsets: Iterable[int]) -> str:
    """Returns "offset 1", "offsets 1 and 2" or "offsets 0 to 4 and 7"."""
    ordered = sorted(offsets)
    # Consecutive offsets have the same distance from their index.
    runs = [[offset for _, offset in run] for _, run in groupby(enumerate(ordered), lambda pair: pair[1] - pair[0])]
    parts: list[str] = []
    for run in runs[:_MAX_RANGES]:
        parts += [f"{run[0]} to {run[-1]}"] if len(run) > 2 else map(str, run)
    if more := sum(map(len, runs[_MAX_RANGES:])):
        parts.append(f"{more:,} more")
    return f"offset{'' if len(ordered) == 1 else 's'} {listed(parts)}"
