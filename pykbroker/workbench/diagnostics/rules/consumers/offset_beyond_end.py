"""A group's committed offset is beyond the end of the partition, usually because the log has lost its last records.

An offset that is found at the broker's start is a problem. One that is committed later is only a note, because a client
may commit any number. The group's coordinator must have a replica of the partition.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice

from pykbroker.events.offsets import OffsetBeyondEnd
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.resets import reset_advice
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import coordinated_groups

CERTAIN_AFTER = 5.0  # seconds for which an offset must stay beyond the end, unless it is found at the start
SKIP_SHOWN_FOR = 300.0  # seconds for which a group is still reported after it has continued past the skipped records
_CHECKS_PER_SWEEP = 1000


@dataclass
class _Excess:
    found: OffsetBeyondEnd
    is_from_start: bool
    since: float
    is_certain: bool
    skipped_at: float | None = None


class OffsetBeyondLogEnd(Rule):
    EVENTS = (OffsetBeyondEnd,)

    def __init__(self) -> None:
        self._known: Recent[tuple[str, TopicPartition], _Excess] = Recent(100)
        self._search: Iterator[OffsetBeyondEnd | None] = iter(())

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, OffsetBeyondEnd)
        self._known[event.group, event.partition] = _Excess(event, True, view.now, is_certain=True)
        return ()

    def sweep(self, view: View) -> Findings:
        checked = list(islice(self._search, _CHECKS_PER_SWEEP))
        if len(checked) < _CHECKS_PER_SWEEP:
            self._search = _search(view)
        for found in checked:
            if found is not None and self._known.get((found.group, found.partition)) is None:
                self._known[found.group, found.partition] = _Excess(found, False, view.now, is_certain=False)
        for key, excess in list(self._known.items()):
            if not _persists(excess, view):
                del self._known[key]
            elif excess.is_certain:
                group, partition = key
                finding = Finding(key, _text(excess), group=group, topic=partition.topic)
                yield finding if excess.is_from_start else finding._replace(level="info")


def _search(view: View) -> Iterator[OffsetBeyondEnd | None]:
    """Yields a result for each group and each committed offset, so that the caller can limit its work."""
    for group in coordinated_groups(view.broker):
        yield None
        for partition, offset in group.committed.items():
            end = _end_of(partition, view)
            yield OffsetBeyondEnd(group.name, partition, offset, end) if end is not None and offset > end else None


def _end_of(partition: TopicPartition, view: View) -> int | None:
    """Returns the log end offset, or None unless this broker's replica has every record that consumers have read."""
    replica = view.broker.replicas.find(*partition)
    return replica.log.log_end_offset if replica is not None and view.broker.node_id in replica.isr else None


def _persists(excess: _Excess, view: View) -> bool:
    """Updates `excess`. Returns False once the group was reset or deleted, or has long continued."""
    name, partition, offset, _ = excess.found
    group = view.group(name)
    commit = None if group is None else group.shard.offsets.offsets.get(name, partition)
    if commit is None or commit.offset < offset:
        return False
    if not excess.is_certain:
        excess.is_certain = view.now - excess.since >= CERTAIN_AFTER
        return (end := _end_of(partition, view)) is not None and commit.offset == offset > end
    if commit.offset > offset and excess.skipped_at is None:
        excess.skipped_at = view.now
    return excess.skipped_at is None or view.now - excess.skipped_at < SKIP_SHOWN_FOR


def _text(excess: _Excess) -> str:
    group, (topic, number), offset, end = excess.found
    cause = " when the broker started, as after a power failure" if excess.is_from_start else ""
    if excess.skipped_at is None:
        effect = (
            f"The group will skip the records that arrive up to offset {offset - 1}, or, if it fetches before then, "
            "start where auto.offset.reset says"
        )
    else:
        effect = f"The group has continued, and may have skipped the offsets {end} to {offset - 1}"
    return (
        f"Group {words.name(group)} committed offset {offset} of {words.name(topic)}-{number}, but the log ended at "
        f"{end}{cause}. {effect}. To read from offset {end}, {reset_advice(group, excess.found.partition, end)}."
    )
