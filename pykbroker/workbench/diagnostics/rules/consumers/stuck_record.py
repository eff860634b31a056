"""A group returns to the same offset again and again, by seeking or by restarting.

A fetch returns many records, so the broker cannot know which of them fails, and never advises skipping one.

The rule needs five fetches at one offset, so it misses a consumer that gives up sooner. It also misses one that has
committed the record, and one that reconnects at each seek if another broker coordinates its group, which has no offset.
"""

from dataclasses import dataclass
from itertools import pairwise
from math import inf

from pykbroker.ids import Uuid
from pykbroker.text import words
from pykbroker.workbench.diagnostics.positions import Fetched, PositionRule, committed_now, group_offsets
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.facts import POLL_INTERVAL, CheckResults, History
from pykbroker.workbench.diagnostics.remote.group_log import GroupLog
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over
from pykbroker.workbench.diagnostics.starts import Start
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import is_coordinator

_MIN_DELIVERIES = 5
# Retries that end sooner are normal, because error handlers retry in a burst and then skip the record.
_MAX_RETRY_SECONDS = 5.0
_MAX_PAUSE_SECONDS = 600.0
_EPISODE_SECONDS = 60.0
_AFTER_REBALANCES = (
    " The group has rebalanced meanwhile, and a consumer then also fetches again the records that it had not reached."
)
_UNLESS_TABLE = " A program that rebuilds a table from all records does that on purpose."
_Key = tuple[str, Uuid, int]


@dataclass(slots=True)
class _Loop:
    offset: int  # the offset that the group last went back to
    latest: int  # the offset of the last Fetch that returned records
    began_at: float
    returned_at: float
    checked_until: float  # the time up to which another coordinator's records have been checked
    start: Start  # the connection that last went back
    epoch: int | None  # the group's at the first delivery, if this broker is its coordinator
    has_rebalanced: bool = False
    seeked_at: float = -inf  # when the group last went back without a new connection
    deliveries: int = 1


class StuckRecord(PositionRule):
    EVENTS = (*PositionRule.EVENTS, CheckResults)
    CAUSED_BY = ("no_commits", "slow_poll")

    def __init__(self) -> None:
        super().__init__()
        self._loops: Recent[_Key, _Loop] = Recent()
        self._unconfirmed: Recent[_Key, tuple[_Loop, float]] = Recent(100)  # for other coordinators' groups
        self._reported: Recent[_Key, _Loop] = Recent(100)

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Findings:
        if not fetched.has_records:
            return
        key, offset = (start.group, start.topic_id, start.partition.partition), fetched.offset
        loop = self._loops.get(key)
        if loop is not None and offset > loop.latest and offset != start.offset:
            loop.latest = offset  # A fetch at a later offset does not count as progress, because clients read ahead.
            return
        is_again = loop is not None and offset == loop.offset and view.now - loop.returned_at <= _MAX_PAUSE_SECONDS
        if loop is None or not is_again or committed_now(start, view) > offset:
            self._loops[key] = _Loop(offset, offset, view.now, view.now, view.now, start, _epoch(start, view))
            return
        self._loops.move_to_end(key)
        if start.peer == loop.start.peer:
            loop.seeked_at = view.now
        loop.latest, loop.returned_at, loop.start = offset, view.now, start
        loop.deliveries += 1
        if loop.deliveries >= _MIN_DELIVERIES and view.now - loop.began_at >= _MAX_RETRY_SECONDS:
            if is_coordinator(view.broker, start.group):
                loop.has_rebalanced |= loop.epoch not in (None, _epoch(start, view))
                yield self._report(key, loop, committed_now(start, view))
            else:
                self._unconfirmed.setdefault(key, (loop, view.now))

    def on_event(self, event: object, view: View) -> Findings:
        if not isinstance(event, CheckResults):
            yield from super().on_event(event, view)
            return
        for key, (loop, at) in list(self._unconfirmed.items()):
            group, query = loop.start.group, History(loop.checked_until, loop.start.group)
            offsets, history = group_offsets(group, at, view), view.facts.get(query, at)
            if offsets is None or history is None:
                continue
            del self._unconfirmed[key]
            view.facts.forget(query)
            committed = None if offsets.value is None else offsets.value.get(loop.start.partition, -1)
            if committed is None or committed > loop.offset or history.value is None or _explains(history.value, loop):
                self._loops.pop(key, None)
            else:
                loop.checked_until = at
                loop.has_rebalanced |= any(each.began_at > loop.began_at for each in history.value.assignments)
                yield self._report(key, loop, committed)

    def _report(self, key: _Key, loop: _Loop, committed: int) -> Finding:
        self._reported[key] = loop
        start, (topic, number) = loop.start, loop.start.partition
        doubt = _AFTER_REBALANCES if loop.has_rebalanced else _UNLESS_TABLE if committed < 0 else ""
        text = (
            f"Group {words.name(start.group)} got offset {loop.offset} of {words.name(topic)}-{number} at least "
            f"{words.count(loop.deliveries, 'time')} and has not committed past it.{doubt} "
            f"The program {'may fail' if doubt else 'probably fails'} on that record or a later one. If its log has "
            "such an error, catch it, and skip the record that it names or move that record to another topic."
        )
        names = start.group, topic, start.peer.client
        return Finding(key, text, "info" if doubt else "warning", *names, lasts=_EPISODE_SECONDS)

    def sweep(self, view: View) -> Findings:
        for key, loop in list(self._reported.items()):
            if view.now - loop.returned_at > _EPISODE_SECONDS + POLL_INTERVAL:
                del self._reported[key]
                continue
            offsets = group_offsets(loop.start.group, view.now - POLL_INTERVAL, view)
            if offsets and offsets.value and offsets.value.get(loop.start.partition, -1) > loop.offset:
                del self._reported[key]
                yield Over(key, is_cured=True)


def _epoch(start: Start, view: View) -> int | None:
    return None if (group := view.group(start.group)) is None else group.epoch


def _explains(history: GroupLog, loop: _Loop) -> bool:
    """Returns whether the group was reset after it had passed the offset, or went back after losing the partition.

    A slow consumer drops out of its group each time, which only the coordinator can report as slow_poll. A rebalance in
    which the member keeps the partition counts only if another member has joined, because some clients rejoin after
    each failure.
    """
    partition = loop.start.partition
    owners = [each for each in history.assignments if partition in each.member.partitions]
    has_lost_it = any(
        (old.member.id, old.ended_at) != (new.member.id, new.began_at)
        for old, new in pairwise(owners)
        if loop.checked_until < old.began_at and new.began_at < loop.seeked_at
    )
    joined_at = {each.member.id: each.began_at for each in reversed(history.assignments)}
    has_grown = any(loop.checked_until < at < loop.seeked_at for at in sorted(joined_at.values())[1:])
    return has_lost_it or has_grown or history.commits.get(partition, -1) > loop.offset
