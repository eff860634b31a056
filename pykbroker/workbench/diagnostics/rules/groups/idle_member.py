"""A group has more members than partitions."""

from collections import Counter
from typing import NamedTuple

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.rules.groups.stable_groups import StableGroups
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import GroupView

_AFTER = 5.0
_AFTER_IF_QUIET = 30.0
_MAX_WATCHED_PARTITIONS = 16  # partitions watched per group


class _Idle(NamedTuple):
    finding: Finding
    partitions: list[TopicPartition]
    progress: int


class IdleMember(Rule):
    CAUSED_BY = ("dead_member", "unnoticed_topic")

    def __init__(self) -> None:
        self._groups = StableGroups(_idle)

    def sweep(self, view: View) -> Findings:
        for group, idle in self._groups.findings(view):
            if progress := _progress(group, idle.partitions, view):
                yield idle.finding._replace(after=_AFTER if progress > idle.progress else _AFTER_IF_QUIET)


def _idle(group: GroupView, view: View) -> _Idle | None:
    first = next((member for member in group.members if member.topics and not member.partitions), None)
    if first is None:
        return None
    members = [member for member in group.members if member.topics & first.topics]
    partitions = sorted(tp for member in members for tp in member.partitions if tp.topic in first.topics)
    counts = Counter(tp.topic for tp in partitions)
    if not counts or max(counts.values()) >= len(members):
        return None
    remedy = "Add partitions or stop a member."
    if len(partitions) >= len(members):
        if not isinstance(group.group, ClassicGroup) or group.group.protocol_name != "range":
            return None
        remedy = "The range assignor divides each topic by itself; set partition.assignment.strategy to round robin."
    idle = [member.client or member.host for member in members if not member.partitions]
    text = (
        f"Group {words.name(group.name)} has {len(members)} members for {words.count(len(partitions), 'partition')} "
        f"of {words.names(counts)}, which leaves {len(idle)} without records: {words.names(idle)}. {remedy}"
    )
    finding = Finding(group.name, text, group=group.name, topic=min(counts), client=first.client or None)
    watched = partitions[:_MAX_WATCHED_PARTITIONS]
    return _Idle(finding, watched, _progress(group, watched, view))


def _progress(group: GroupView, partitions: list[TopicPartition], view: View) -> int:
    """Returns the sum of the high watermarks. Uses the committed offset for a partition on another broker."""
    return sum(ends[1] if (ends := view.offsets(tp)) else group.committed.get(tp, 0) for tp in partitions)
