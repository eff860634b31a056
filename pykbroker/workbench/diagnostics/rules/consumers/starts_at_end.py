"""A group without committed offsets starts at the end of a non-empty topic, and no new record arrives.

A later record does not bring the skipped ones back, so the warning then stays as a note. A start at the end of a busy
topic is usually intended, so only `pykbroker why GROUP` mentions it.

skipped_records.py adds the resets of a group that already reads the topic.

The rule cannot tell a reset from a deliberate seek to the end. In a cluster, it may count only one leader's records.
It misses a group that has outlived its coordinator, if the partition's leader has also restarted or changed.
"""

from dataclasses import dataclass, field
from math import inf

from pykbroker.events.group_members import GroupsLoaded
from pykbroker.events.topics import PartitionsAdded
from pykbroker.ids import Uuid
from pykbroker.text import words
from pykbroker.workbench.diagnostics.fetch_positions import MAX_PARTITIONS
from pykbroker.workbench.diagnostics.positions import EARLIEST, LATEST, Fetched, PositionRule, group_offsets
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.facts import Ends, HasNewRecords
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over
from pykbroker.workbench.diagnostics.rules.consumers.skipped_records import SkippedRecords
from pykbroker.workbench.diagnostics.starts import Start
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.model import Count
from pykbroker.workbench.state.topics import RecordCounter, count_from, led_logs

_QUIET = 5.0  # seconds
# This limit bounds the periodic check, which reads the end offset of every partition for every waiting group.
_MAX_WAITING_GROUPS = 20
_MAX_LOADED_GROUPS = 5000
_MAX_HEADERS = 2000  # batch headers that one sweep may read


@dataclass
class _Waiting:
    """`ends` has the end offset of each partition when the group started. Those of other leaders are added later."""

    since: float
    ends: dict[int, int]
    starts: dict[int, Start] = field(default_factory=dict)
    has_other_leaders: bool = False
    checked_at: float = -inf  # when the other leaders last confirmed their ends
    is_reported: bool = False
    has_new_records: bool = False
    has_gone_back: bool = False


class StartsAtEnd(PositionRule):
    EVENTS = (*PositionRule.EVENTS, PartitionsAdded, GroupsLoaded)
    CAUSED_BY = ("expired_offsets", "earlier_cluster")

    def __init__(self) -> None:
        super().__init__()
        self._waiting: Recent[tuple[str, str], _Waiting] = Recent(_MAX_WAITING_GROUPS)
        self._served: Recent[tuple[str, Uuid], None] = Recent()
        self._loaded: Recent[str, None] = Recent(_MAX_LOADED_GROUPS)
        self._skipped = SkippedRecords()

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, PartitionsAdded):
            self._skipped.add(event, view)
        elif isinstance(event, GroupsLoaded):
            for name in event.names:
                self._loaded[name] = None
        return super().on_event(event, view)

    def started(self, start: Start, view: View) -> None:
        name, number = start.partition
        key, topic = (start.group, name), view.broker.image.topics.get(name)
        # A running group that does not commit resets after a long outage, although it may have read everything.
        may_have_read = start.group in self._loaded and start.committed < 0 and not start.is_at_first_leader
        if may_have_read or _may_continue(start, view):  # it may have listed the end for its lag
            start = start._replace(reset=None)
        self._skipped.started(start, self.positions, view)
        if (waiting := self._waiting.get(key)) and waiting.is_reported:
            if start.reset != LATEST:
                _continue(waiting, start, start.offset)
                return
            if self._has_gone(waiting, view):
                del self._waiting[key]
        if start.reset == EARLIEST and view.offsets(start.partition) == (start.offset, start.offset):
            return  # the beginning of an empty partition is also its end
        if start.reset != LATEST:
            self._served[start.group, start.topic_id] = None
        elif topic is not None and len(topic.partitions) <= MAX_PARTITIONS:
            if key not in self._waiting:
                ends = _own_ends(name, view)
                self._waiting[key] = _Waiting(view.now, ends, has_other_leaders=len(ends) < len(topic.partitions))
            self._waiting[key].ends[number] = start.offset
            self._waiting[key].starts[number] = start

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Findings:
        self._skipped.fetched(start, fetched, self.positions, view)
        if fetched.has_records or fetched.offset != start.offset:
            self._served[start.group, start.topic_id] = None
            if (waiting := self._waiting.get((start.group, start.partition.topic))) and waiting.is_reported:
                _continue(waiting, start, fetched.offset)
        return ()

    def sweep(self, view: View) -> Findings:
        yield from self._skipped.findings(view)
        counter = RecordCounter(view.broker, _MAX_HEADERS)
        for key, waiting in list(self._waiting.items()):
            if not waiting.is_reported and all(map(self._skipped.covers, waiting.starts.values())):
                del self._waiting[key]
                continue
            if self._has_gone(waiting, view):
                # The wait is kept for the group's next consumer, which would resume after the skipped records.
                if waiting.has_new_records or not waiting.is_reported:
                    del self._waiting[key]
                yield Over(key)
                continue
            for _ in counter.catch_up(key[1]):
                pass
            count = Count.total(_records_before(start, view) for start in waiting.starts.values())
            skipped = count.records
            waiting.has_new_records = waiting.has_new_records or self._has_new_records(key, waiting, skipped, view)
            if (not skipped) if waiting.is_reported else waiting.has_new_records:
                del self._waiting[key]
                yield Over(key, is_cured=waiting.has_gone_back)
            elif skipped:
                is_checked = not waiting.has_other_leaders or waiting.checked_at >= waiting.since + _QUIET
                waiting.is_reported |= is_checked and view.now - waiting.since >= _QUIET
                yield _finding(key, waiting, count)

    def _has_gone(self, waiting: _Waiting, view: View) -> bool:
        return not any(self.is_connected(start.peer, view.now) for start in waiting.starts.values())

    def _has_new_records(self, key: tuple[str, str], waiting: _Waiting, skipped: int, view: View) -> bool:
        group, topic = key
        if any((group, start.topic_id) in self._served for start in waiting.starts.values()):
            return True
        has_moved = not _own_ends(topic, view).items() <= waiting.ends.items()
        return has_moved or (skipped > 0 and not _is_quiet_elsewhere(group, topic, waiting, view))


def _may_continue(start: Start, view: View) -> bool:
    """Returns whether the group has been sent records since, or may have read those before from an earlier leader."""
    if start.member and start.leaves_deleted(start.committed):
        replica = view.broker.replicas.find(*start.partition)
        return replica is None or replica.epoch_start_offset > start.log_start
    return start.committed > start.offset


def _continue(waiting: _Waiting, start: Start, offset: int) -> None:
    """Follows the consumer that now reads a partition, and keeps the lowest offset that the group has fetched."""
    if (first := waiting.starts.get(number := start.partition.partition)) is None:
        return
    if first.topic_id != start.topic_id:
        del waiting.starts[number]
        return
    waiting.has_gone_back |= offset < first.offset
    waiting.starts[number] = start._replace(offset=min(offset, first.offset))


def _records_before(start: Start, view: View) -> Count:
    if (replica := view.broker.replicas.find(*start.partition)) is None or start.offset <= replica.log.log_start_offset:
        return Count()
    first = replica.log.log_start_offset
    every, later = count_from(replica.log, first), count_from(replica.log, start.offset)
    if every.is_exact and later.is_exact:
        return Count(every.records - later.records)
    return Count(start.offset - first, is_exact=False)


def _finding(key: tuple[str, str], waiting: _Waiting, skipped: Count) -> Finding:
    group, topic = key
    is_partial = len(waiting.starts) < len(waiting.ends) or waiting.has_other_leaders
    number = f"{'at least ' if is_partial else ''}{words.count(skipped.records, 'older record')}"
    text = (
        f"Group {words.name(group)} began at the end of {words.name(topic)} and skips "
        f"{number if skipped.is_exact else 'the older records'} "
        "(auto.offset.reset=latest). To read from the start, stop the group and reset its offsets, "
        "or use a new group.id with auto.offset.reset=earliest."
    )
    names = group, topic, next(iter(waiting.starts.values())).peer.client
    after = 0.0 if waiting.is_reported else inf
    return Finding(key, text, "info" if waiting.has_new_records else "warning", *names, after=after)


def _own_ends(topic: str, view: View) -> dict[int, int]:
    return {number: log.high_watermark for number, log in led_logs(view.broker, topic)}


def _is_quiet_elsewhere(group: str, topic: str, waiting: _Waiting, view: View) -> bool:
    """Returns False if another leader has new records for the group, or cannot be queried. Updates `waiting`."""
    if not waiting.has_other_leaders:
        # The leader may have changed, and this broker would then miss the new records.
        return len(_own_ends(topic, view)) == len(waiting.ends)
    ends = view.facts.poll(Ends(topic), view.now)
    if waiting.checked_at == -inf:
        # The first ends are read after the start, so timestamps must show whether a record has arrived in between.
        ends, offsets = view.facts.get(Ends(topic), waiting.since), group_offsets(group, waiting.since, view)
        arrivals = None if ends is None else view.facts.get(HasNewRecords(topic, waiting.since), ends.at)
        if ends is None or offsets is None or arrivals is None:
            return True
        # A group with committed offsets may simply have resumed in the other partitions.
        if arrivals.value is not False or offsets.value is None or any(key.topic == topic for key in offsets.value):
            return False
        waiting.ends = (ends.value or {}) | waiting.ends
    if ends is None:
        return True
    waiting.checked_at = ends.at
    return ends.value == waiting.ends
