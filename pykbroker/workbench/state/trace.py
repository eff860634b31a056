"""The timeline of one id through all topics, with the groups' commits. The command, the kit and the page fill it."""

import sys
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

from pykbroker.text import globs, words
from pykbroker.workbench.state.model import Group
from pykbroker.workbench.state.progress import Progress

if TYPE_CHECKING:
    from pykbroker.workbench.serde.filtering.id_matcher import Decode
    from pykbroker.workbench.serde.record import Record

MAX_RECORDS: Final = 1000  # applies to whole and to partial hits separately
MAX_VALUE_CHARACTERS: Final = 2000
_MAX_NAMED_GAPS: Final = 10
NO_LEADER: Final = "it has no leader"
NO_COORDINATOR: Final = "a coordinator is not running"
_UNKNOWN_PROGRESS: Final = "the brokers do not report which records it has finished (that needs CLUSTER_ACTION)"


class GroupCommit(NamedTuple):
    """A group that reads the record's topic.

    `is_past` means only that it has committed a later offset, so it may have processed the record, or skipped it.
    `committed` is null if it has no commit in that partition. `members` is their number.
    """

    group: str
    is_past: bool
    committed: int | None
    members: int


class TracedRecord(NamedTuple):
    """A record that has the id. `gap_ms` is the time since the previous record, and null for the first.

    `found_in` has `key`, `value`, `text` for a word in a text, names of headers, and paths of fields.
    `transaction` is committed, aborted, open, or null outside of one. An aborted record has no `groups`.
    `value` is the decoded value as text, cut after 2,000 characters. It is null for a tombstone.
    `is_whole` is false if the id is only a part of a text, such as `order:4`, or a name, such as a map's key.
    """

    topic: str
    partition: int
    offset: int
    timestamp: int
    gap_ms: int | None
    found_in: list[str]
    transaction: str | None
    groups: list[GroupCommit]
    value: str | None
    is_whole: bool = True


class Unread(NamedTuple):
    """A part of the cluster that a trace could not read.

    `name` is the topic or the group. It is null if even the names of the groups are unknown.
    For the kind "record", `partition` and `offset` are those of the first of `records` undecodable ones in the topic.
    """

    kind: Literal["topic", "partition", "group", "record"]
    name: str | None
    reason: str
    partition: int | None = None
    offset: int | None = None
    records: int = 0


class Trace(NamedTuple):
    """`is_cut` is true if the search has stopped at 1,000 whole hits, which need not be the oldest.

    `omitted` counts the partial hits after the first 1,000. They do not stop the search.
    """

    records: list[TracedRecord]
    searched_topics: int
    searched_offsets: int
    unread: list[Unread]
    is_cut: bool
    omitted: int = 0


class Tracer:
    """Collects a limited number of records, and by default cuts their values. The constructor raises ValueError."""

    def __init__(self, text: str, names: Collection[str] = (), *, exact: bool = False, cuts: bool = True) -> None:
        from pykbroker.workbench.serde.filtering.id_matcher import IdMatcher

        self.matcher = IdMatcher(text, names, exact=exact)
        self._max_characters = MAX_VALUE_CHARACTERS if cuts else sys.maxsize
        self._hits = {True: 0, False: 0}  # by whether they are whole
        self.records: list[TracedRecord] = []  # in the order of add()
        self.is_cut = False
        self._unread: dict[tuple[str, str | None, int | None], Unread] = {}
        self._progress: dict[tuple[str, str, int], Progress] = {}  # by share group, topic and partition

    def choose_topics(self, glob: str, topics: Iterable[str]) -> list[str]:
        """Returns the topics that match, and notes each glob that matches none. Raises UnsupportedGlob."""
        names, unmatched = globs.select(glob, topics, is_for_topics=True)
        for name in unmatched if glob != "*" else ():
            self.note(Unread("topic", name, "it does not exist, is internal, or is hidden by ACLs"))
        return names

    def add(self, record: Record, decode: Decode, transaction: str | None = None) -> bool:
        """Keeps the record if it has the id. Returns whether it was kept."""
        if self.is_cut:
            return False
        places, problem, is_whole = self.matcher.match(record, decode)
        if not places:
            if problem:
                key = "record", record.topic, None
                old = self._unread.get(key)
                new = Unread("record", record.topic, problem, record.partition, record.offset)
                first = min(old or new, new, key=lambda unread: (unread.partition, unread.offset))
                self._unread[key] = first._replace(records=old.records + 1 if old else 1)
            return False
        self._hits[is_whole] += 1
        if self._hits[is_whole] > MAX_RECORDS:
            self.is_cut = is_whole
            return False
        value = _shown_value(record, decode, self._max_characters)
        self.records.append(TracedRecord(*record[:3], record.timestamp, None, places, transaction, [], value, is_whole))
        return True

    def note(self, unread: Unread) -> None:
        """Keeps the first reason for each topic, partition and group."""
        self._unread.setdefault((unread.kind, unread.name, unread.partition), unread)

    def add_progress(self, group: Group, progress: Mapping[Any, Progress]) -> None:
        """Keeps a share group's progress by topic and partition, because its stored start offsets trail."""
        self._progress.update(((group.name, topic, number), own) for (topic, number), own in progress.items())

    def trace(self, groups: Collection[Group], topics: Iterable[str], searched_offsets: int) -> Trace:
        records = self._timeline(groups)
        searched_topics = sum(("topic", name, None) not in self._unread for name in topics)
        unread = sorted(self._unread.values(), key=lambda each: (each.kind, each.name or "", each.partition or 0))
        omitted = max(0, self._hits[False] - MAX_RECORDS)
        return Trace(records, searched_topics, searched_offsets, unread, self.is_cut, omitted)

    def _timeline(self, groups: Collection[Group]) -> list[TracedRecord]:
        """Sorts the records by timestamp, and adds the gaps and the groups."""
        by_name = {group.name: group for group in groups}
        pairs = {(group.name, topic) for group in groups for topic in group.topics}
        pairs |= {key[:2] for key, own in self._progress.items() if own.offset is not None}
        readers: dict[str, list[Group]] = {}
        for name, topic in sorted(pairs):
            readers.setdefault(topic, []).append(by_name[name])
        result: list[TracedRecord] = []
        # Kafka Streams copies the timestamp of its input, which therefore comes before a changelog on a tie.
        for record in sorted(self.records, key=lambda each: (each.timestamp, each.topic not in readers, each[:3])):
            own = () if record.transaction == "aborted" else readers.get(record.topic, ())
            gap = record.timestamp - result[-1].timestamp if result else None
            commits = [commit for group in own if (commit := self._commit(group, record))]
            result.append(record._replace(gap_ms=gap, groups=commits))
        return result

    def _commit(self, group: Group, record: TracedRecord) -> GroupCommit | None:
        """Returns None, and notes the group, if it is unknown whether the group is past the record."""
        stored = Progress(group.offset(record.topic, record.partition))
        offset, finished, is_known = self._progress.get((group.name, record.topic, record.partition), stored)
        is_past = any(start <= record.offset < end for start, end in ((0, offset or 0), *finished))
        if is_past or is_known:
            return GroupCommit(group.name, is_past, offset, len(group.members))
        self.note(Unread("group", group.name, _UNKNOWN_PROGRESS))
        return None


def _shown_value(record: Record, decode: Decode, limit: int) -> str | None:
    from pykbroker.workbench.serde.shown import with_letters

    if record.value is None:
        return None
    decoded = decode(record, False, False)
    try:
        text = decoded.as_text() if decoded.has_schema else with_letters(record.value).decode()
    except ValueError:  # it is binary, or its JSON is too large
        text = record.value[:limit].hex(" ")
    return text if len(text) <= limit else text[:limit] + "..."


def start_time(text: str, warn: Callable[[str], object] = lambda _: None) -> int:
    """Returns the milliseconds since 1970 for an age, a time of day or a date. Raises ValueError."""
    from pykbroker.workbench.serde.position import TIME_FORMS, parse

    with suppress(ValueError):  # its message also offers offsets
        if (position := parse(text, time.time(), None, warn=warn)).kind == "time":
            return position.number
    raise ValueError(f"{text!r} is not a time: give {TIME_FORMS}")


def gaps_of(trace: Trace) -> list[str]:
    """Returns a sentence for each reason why the trace may lack records or groups. It names the first ten of them."""
    gaps = [words.ended(_described(unread)) for unread in trace.unread[:_MAX_NAMED_GAPS]]
    if rest := trace.unread[_MAX_NAMED_GAPS:]:
        gaps.append(f"More could not be read, in {words.names(dict.fromkeys(each.name or '' for each in rest))}.")
    if trace.is_cut:
        places = dict.fromkeys(place for record in trace.records if record.is_whole for place in record.found_in)
        gaps.append(f"The search stopped after {MAX_RECORDS:,} records, which have the id in {words.names(places)}.")
    return gaps


def omission_of(trace: Trace) -> str | None:
    """Returns a sentence if the trace lacks partial hits."""
    if not trace.omitted:
        return None
    return f"Only {MAX_RECORDS:,} of {MAX_RECORDS + trace.omitted:,} partial hits are listed."


def _described(unread: Unread) -> str:
    kind, name, reason, partition, offset, records = unread
    if kind == "record":
        count, place = words.count(records, "record"), f"{'first ' * (records > 1)}at {name}:{partition}:{offset}"
        return f"{count} may have the id, but could not be decoded, {place}. {reason}"
    if name is None:
        return f"The groups could not all be read: {reason}"
    subject = f"Partition {partition} of" if kind == "partition" else f"The {kind}"
    return f"{subject} {words.name(name)} could not be read: {reason}"
