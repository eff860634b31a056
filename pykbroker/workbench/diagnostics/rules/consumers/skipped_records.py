"""Finds groups that already read a topic, and then reset to the end of a partition that has records for them.

That happens in a new partition, and after the records at the group's offset have been deleted. A consumer that lists
the end for its lag sends the same requests, so a reset counts only if none of the records before it were sent.

The skip of a new partition is missed if its leader has changed or restarted since the partition was added.
"""

from collections import defaultdict
from math import inf
from typing import NamedTuple

from pykbroker.events.topics import PartitionsAdded
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.diagnostics.positions import LATEST, Fetched, Positions, committed_now, group_offsets
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.resets import reset_to_start_advice
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over
from pykbroker.workbench.diagnostics.starts import Start
from pykbroker.workbench.diagnostics.view import View

_REPORTED_SECONDS = 600.0
_MAX_SKIPS = 500
_MAX_POSITIONS = 5000

_Key = tuple[str, Uuid, int]  # group, topic and partition


class _Growth(NamedTuple):
    earlier_count: int
    at: float


class _Skip(NamedTuple):
    """A reset to the offset `end`. `growth` has added the partition, or is None if the group's offset was too old."""

    start: Start
    end: int
    at: float
    time_of_day: str
    growth: _Growth | None


class SkippedRecords:
    def __init__(self) -> None:
        self._growths: Recent[Uuid, list[_Growth]] = Recent(100)
        self._latest_start: Recent[_Key, float] = Recent(_MAX_POSITIONS)
        self._began_at_end: Recent[_Key, None] = Recent(_MAX_POSITIONS)  # by the latest start
        self._reached: Recent[_Key, int] = Recent(_MAX_POSITIONS)
        self._failed_at: Recent[_Key, float] = Recent(_MAX_SKIPS)  # when a fetch was below the log's start
        self._suspects: Recent[_Key, _Skip] = Recent(_MAX_SKIPS)  # their group may be newer than the partition
        self._skips: Recent[_Key, _Skip] = Recent(_MAX_SKIPS)
        self._subjects: set[tuple[str, str, bool]] = set()

    def add(self, added: PartitionsAdded, view: View) -> None:
        for name, count in added.names.items():
            if (topic := view.broker.image.topics.get(name)) is not None:
                self._growths[topic.id] = [_Growth(count, view.now), *self._growths.get(topic.id, ())][:10]

    def covers(self, start: Start) -> bool:
        return _key(start) in self._skips

    def started(self, start: Start, positions: Positions, view: View) -> None:
        key = _key(start)
        self._latest_start[key] = view.now
        if start.reset == LATEST:
            self._began_at_end[key] = None
        else:
            self._began_at_end.pop(key, None)
        growth = next((each for each in self._growths.get(start.topic_id, ()) if each.earlier_count <= key[2]), None)
        is_suspect = growth and start.reset == LATEST and start.is_at_first_leader
        if is_suspect and self._has_unread(start, start.offset, positions, view):
            self._suspects[key] = _Skip(start, start.offset, view.now, view.time_of_day, growth)
        if start.leaves_deleted(start.committed) and self._has_unread(start, start.offset, positions, view):
            self._skips[key] = _Skip(start, start.offset, view.now, view.time_of_day, None)
            self._suspects.pop(key, None)
        self._reach(key, start.offset)

    def fetched(self, start: Start, fetched: Fetched, positions: Positions, view: View) -> None:
        key, offset = _key(start), fetched.offset
        if fetched.error == ErrorCode.OFFSET_OUT_OF_RANGE:
            if (ends := view.offsets(start.partition)) and offset < ends[0]:
                self._failed_at[key] = view.now
                self._reached[key] = offset  # an earlier consumer may have fetched more than it has handled
        elif not fetched.error:
            is_reset = positions.listed_end(start, since=self._failed_at.pop(key, inf)) == offset
            if is_reset and self._has_unread(start, offset, positions, view):
                self._skips[key] = _Skip(start, offset, view.now, view.time_of_day, None)
            for skips in (self._suspects, self._skips):
                if key in skips and offset < skips[key].end:
                    del skips[key]
            self._reach(key, offset + fetched.has_records)

    def _reach(self, key: _Key, offset: int) -> None:
        if offset > self._reached.get(key, 0):
            self._reached[key] = offset

    def _has_unread(self, start: Start, end: int, positions: Positions, view: View) -> bool:
        """Returns whether the log has records before `end`, and the group has not been seen to fetch any of them."""
        ends = view.offsets(start.partition)
        if ends is None or not self._reached.get(_key(start), 0) <= ends[0] < end:
            return False
        # The samples may lack the fetches that got the records, but the connection's history has them.
        return not positions.has_been_sent(start, ends[0], end) and view.has_records(start.partition, end)

    def findings(self, view: View) -> Findings:
        self._check_suspects(view)
        by_subject: dict[tuple[str, str, bool], list[_Skip]] = defaultdict(list)
        expired = set()
        for key, skip in list(self._skips.items()):
            start = skip.start
            subject = start.group, start.partition.topic, skip.growth is None
            ends, topic = view.offsets(start.partition), view.broker.image.topics.by_id(start.topic_id)
            if topic is None or ends is None or ends[0] >= skip.end or view.now - skip.at > _REPORTED_SECONDS:
                del self._skips[key]
                expired.add(subject)
            elif ends[0] <= committed_now(start, view) < skip.end:
                del self._skips[key]
            else:
                by_subject[subject].append(skip)
        yield from (Over(subject, is_cured=subject not in expired) for subject in self._subjects - by_subject.keys())
        self._subjects = set(by_subject)
        yield from (_finding(subject, skips, view) for subject, skips in by_subject.items())

    def _check_suspects(self, view: View) -> None:
        """Keeps those whose group has kept its position in an older partition. Others intend to start at the end."""
        for key, skip in list(self._suspects.items()):
            assert skip.growth is not None
            count, grown_at = skip.growth
            is_older = any(self._latest_start.get((*key[:2], number), inf) < grown_at for number in range(count))
            if not is_older:
                if (offsets := group_offsets(key[0], skip.at, view)) is None:
                    continue
                numbers = (number for topic, number in offsets.value or () if topic == skip.start.partition.topic)
                is_older = any(number < count and (*key[:2], number) not in self._began_at_end for number in numbers)
            del self._suspects[key]
            if is_older:
                self._skips[key] = skip


def _key(start: Start) -> _Key:
    return start.group, start.topic_id, start.partition.partition


def _finding(subject: tuple[str, str, bool], skips: list[_Skip], view: View) -> Finding:
    group, topic, was_deleted = subject
    numbers = sorted(skip.start.partition.partition for skip in skips)
    where = words.names(f"{topic}-{number}" for number in numbers)
    cause = "The records at its offset had been deleted" if was_deleted else "It had no offset in a new partition"
    text = (
        f"Group {words.name(group)} skipped the records that were in {where} at {skips[0].time_of_day}. {cause}, and "
        "it moved to the end, as it does with auto.offset.reset=latest. To read them, and the later records again, "
        f"{reset_to_start_advice(group, topic, numbers)}."
    )
    # `why` shows only one broker's diagnosis for a group and a topic.
    if any(each.leader != view.broker.node_id for each in view.broker.image.topics.by_name[topic].partitions.values()):
        text += " Then check again, because other brokers may have seen it skip further partitions."
    text += " To prevent this, set auto.offset.reset=earliest."
    return Finding(subject, text, "warning", group, topic, skips[0].start.peer.client, may_be_cause=False)
