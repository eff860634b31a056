"""Says what happened to the records of a run. Each sentence is a fact that the history or the logs show."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence, Sized
from itertools import islice
from typing import NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.record.reader import iterate_records
from pykbroker.serde.record import Record
from pykbroker.shake.observation.history import History, Write
from pykbroker.text import words

MAX_PER_KIND = 3  # sentences
_MAX_RANGES = 4
Content = tuple[bytes | None, bytes | None]  # key and value


class Stored(NamedTuple):
    """The records of a topic. `uncommitted` are those of aborted and open transactions."""

    partitions: int
    committed: Sequence[Record]
    uncommitted: Sequence[Record] = ()


class _Sent(NamedTuple):
    """One record of a Produce request."""

    write: Write
    content: Content
    timestamp: int


class Findings(NamedTuple):
    """`damage` is what went wrong. `unfinished` is what had not happened yet when the run ended."""

    damage: list[str]
    unfinished: list[str]


def findings(
    history: History, stored: Mapping[str, Stored], offsets: Mapping[str, Mapping[TopicPartition, int]]
) -> Findings:
    """`offsets` has the committed offsets by group."""
    facts = _Facts(history, stored)
    damage = _sentences(
        facts.duplicates(),
        facts.reordered(),
        facts.never_written(),
        facts.committed_after_loss(offsets),
        facts.never_committed(),
        facts.uncommitted_delivered(),
        facts.rejected_commits(),
        facts.delivered_again(),
    )
    return Findings(damage, _sentences(facts.never_delivered(), facts.left_uncommitted(offsets)))


def _sentences(*kinds: Iterator[str]) -> list[str]:
    sentences: list[str] = []
    for kind in kinds:
        sentences += islice(kind, MAX_PER_KIND)
        if more := sum(1 for _ in kind):
            sentences.append(f"The same holds in {words.count(more, 'more case')}.")
    return sentences


class _Facts:
    def __init__(self, history: History, stored: Mapping[str, Stored]) -> None:
        self._history, self._stored = history, stored
        self._sent = [sent for write in history.writes for sent in _records_of(write)]
        self._copies: dict[tuple[str, Content], list[Record]] = defaultdict(list)
        self._committed: dict[TopicPartition, set[int]] = defaultdict(set)
        for topic in stored.values():
            for record in topic.committed:
                self._copies[record.topic, (record.key, record.value)].append(record)
                self._committed[_partition_of(record)].add(record.offset)
        self._deliveries: dict[TopicPartition, Counter[tuple[int, int]]] = defaultdict(Counter)  # by connection, offset
        for each in history.deliveries:
            self._deliveries[each.partition].update((each.connection, offset) for offset in range(each.start, each.end))

    def _at(self, partition: TopicPartition, offsets: Iterable[int]) -> str:
        """Returns "Offsets 1 and 2 of bills". The partition is named only if the topic has several."""
        topic = self._stored.get(partition.topic)
        return f"{_offsets(offsets)} of {partition.topic if topic and topic.partitions == 1 else partition}"

    def duplicates(self) -> Iterator[str]:
        failed = Counter(
            (sent.write.partition, sent.content, sent.timestamp) for sent in self._sent if sent.write.error
        )
        accepted = Counter(
            (sent.write.partition, sent.content, sent.timestamp) for sent in self._sent if not sent.write.error
        )
        for (topic, content), copies in self._copies.items():
            if len(copies) < 2 or topic in self._history.written_by_test or not self._history.written[topic]:
                continue
            places: dict[TopicPartition, list[int]] = defaultdict(list)
            for record in copies:
                places[_partition_of(record)].append(record.offset)
            where = " and ".join(self._at(partition, offsets) for partition, offsets in places.items())
            # Equal records may be intended. They are a retry if a failed write and a successful one had them.
            identities = {(_partition_of(record), content, record.timestamp) for record in copies}
            identity = next(iter(identities))
            if len(copies) == 2 and len(identities) == 1 and failed[identity] == accepted[identity] == 1:
                yield _sentence(f"{where} are the same record, written twice")
            else:
                yield _sentence(f"{where} have the same key and value, written {_times(len(copies))}")

    def reordered(self) -> Iterator[str]:
        """Compares the order in which each connection first sent its records with their order in the log."""
        seen: set[tuple[str, Content]] = set()
        highest: dict[tuple[int, TopicPartition], int] = {}  # of the records whose first write failed
        reported: set[tuple[TopicPartition, int]] = set()
        for write, content, _ in self._sent:
            partition, copies = write.partition, self._copies.get((write.partition.topic, content), ())
            if (partition.topic, content) in seen or len(copies) != 1 or _partition_of(copies[0]) != partition:
                continue
            seen.add((partition.topic, content))
            offset, earlier = copies[0].offset, highest.get((write.connection, partition), -1)
            if offset < earlier and (partition, earlier) not in reported:
                reported.add((partition, earlier))
                yield _sentence(
                    f"{self._at(partition, [earlier])} was sent before offset {offset}, but written after it"
                )
            if write.error:
                highest[write.connection, partition] = max(offset, earlier)

    def _lost(self) -> dict[tuple[str, Content], str]:
        """Returns the last error of each record that was sent but is in no log."""
        present = {
            (each.topic, (each.key, each.value)) for topic in self._stored.values() for each in topic.uncommitted
        }
        accepted = {(sent.write.partition.topic, sent.content) for sent in self._sent if not sent.write.error}
        known = present | accepted | self._copies.keys()
        errors = {(sent.write.partition.topic, sent.content): sent.write.error for sent in self._sent}
        return {
            record: error
            for record, error in errors.items()
            if error and record not in known and record[0] in self._stored
        }

    def never_written(self) -> Iterator[str]:
        keys: dict[tuple[str, str], list[bytes | None]] = defaultdict(list)
        for (topic, (key, _)), error in self._lost().items():
            keys[topic, error].append(key)
        for (topic, error), lost in keys.items():
            # Only keys are shown, because a value may be large or secret.
            shown = list(dict.fromkeys(words.key(key) for key in lost if key is not None))
            listed = ", ".join(shown[:MAX_PER_KIND]) + (", …" if len(shown) > MAX_PER_KIND else "")
            records = f"{words.count(len(lost), 'record')} for {topic}" + (f" (key {listed})" if shown else "")
            yield f"{records} {_were(lost)} rejected with {error}, and never written."

    def committed_after_loss(self, offsets: Mapping[str, Mapping[TopicPartition, int]]) -> Iterator[str]:
        if not self._lost():
            return
        last_write = max((write.tick for write in self._history.writes if not write.error), default=0)
        for group, committed in offsets.items():
            commits = [commit for commit in self._history.accepted_commits(group) if commit.tick > last_write]
            for partition, offset in committed.items():
                if any(commit.offsets.get(partition) == offset for commit in commits):
                    yield f"{partition} offset {offset} was committed, and nothing was written after it."

    def never_committed(self) -> Iterator[str]:
        places: dict[TopicPartition, list[int]] = defaultdict(list)
        for topic in self._stored.values():
            for record in topic.uncommitted:
                if (record.topic, (record.key, record.value)) not in self._copies:
                    places[_partition_of(record)].append(record.offset)
        for partition, offsets in places.items():
            where = f"{self._at(partition, offsets)} {_were(offsets)} written in a transaction that was not committed"
            yield _sentence(f"{where}, and no committed record has the same key and value")

    def uncommitted_delivered(self) -> Iterator[str]:
        deliveries = (delivery for delivery in self._history.deliveries if not delivery.is_read_committed)
        delivered = {(each.partition, offset) for each in deliveries for offset in range(each.start, each.end)}
        places: dict[TopicPartition, list[int]] = defaultdict(list)
        for topic in self._stored.values():
            for record in topic.uncommitted:
                partition = _partition_of(record)
                if (partition, record.offset) in delivered:
                    places[partition].append(record.offset)
        for partition, offsets in places.items():
            where = f"{self._at(partition, offsets)} {_were(offsets)} written in a transaction that was not committed"
            yield _sentence(f"{where}, but delivered to a consumer with isolation.level=read_uncommitted")

    def rejected_commits(self) -> Iterator[str]:
        sentences = (
            f"Group {words.name(commit.group)} got {commit.error} for its commit of {partition} offset {offset}."
            for commit in self._history.commits
            if commit.error
            for partition, offset in commit.offsets.items()
        )
        return iter(dict.fromkeys(sentences))

    def delivered_again(self) -> Iterator[str]:
        """Counts per connection, because a Fetch request does not name its group."""
        for partition, counts in self._deliveries.items():
            again = {offset: times for (_, offset), times in counts.items() if times > 1}
            if offsets := again.keys() & self._committed[partition]:
                times = "twice" if max(counts.values()) == 2 else "more than once"
                yield _sentence(
                    f"{self._at(partition, offsets)} {_were(offsets)} delivered {times} to the same consumer"
                )

    def never_delivered(self) -> Iterator[str]:
        inputs = self._history.inputs
        for partition, committed in self._committed.items():
            delivered = {offset for _, offset in self._deliveries.get(partition, ())}
            if partition.topic in inputs and (offsets := committed - delivered):
                yield _sentence(f"{self._at(partition, offsets)} {_were(offsets)} never delivered")

    def left_uncommitted(self, offsets: Mapping[str, Mapping[TopicPartition, int]]) -> Iterator[str]:
        for group, committed in offsets.items():
            commits = (commit for commit in self._history.commits if commit.group == group)
            for partition in dict.fromkeys(partition for commit in commits for partition in commit.offsets):
                delivered = {offset for _, offset in self._deliveries.get(partition, ())} & self._committed[partition]
                if left := [offset for offset in delivered if offset >= committed.get(partition, 0)]:
                    yield f"Group {words.name(group)} has not committed {self._at(partition, left)}."


def _records_of(write: Write) -> list[_Sent]:
    try:
        return [_Sent(write, (record.key, record.value), record.timestamp) for record in iterate_records(write.data)]
    except KafkaError:  # The broker has rejected these batches as invalid, so they have no records to follow.
        return []


def _partition_of(record: Record) -> TopicPartition:
    return TopicPartition(record.topic, record.partition)


def _sentence(text: str) -> str:
    return f"{text[0].upper()}{text[1:]}."


def _times(count: int) -> str:
    return "twice" if count == 2 else f"{count} times"


def _were(subjects: Sized) -> str:
    return "was" if len(subjects) == 1 else "were"


def _offsets(offsets: Iterable[int]) -> str:
    """Returns "offset 1", "offsets 1 and 2" or "offsets 0 to 4 and 7"."""
    ordered = sorted(offsets)
    runs: list[list[int]] = []
    for offset in ordered:
        if runs and runs[-1][-1] == offset - 1:
            runs[-1].append(offset)
        else:
            runs.append([offset])
    parts: list[str] = []
    for run in runs[:_MAX_RANGES]:
        parts += [f"{run[0]} to {run[-1]}"] if len(run) > 2 else map(str, run)
    if more := sum(map(len, runs[_MAX_RANGES:])):
        parts.append(f"{more:,} more")
    listed = " and ".join(filter(None, [", ".join(parts[:-1]), parts[-1]]))
    return f"offset{'' if len(ordered) == 1 else 's'} {listed}"
