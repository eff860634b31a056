"""Plans the moves of `groups reset`. All functions raise Failure or ClientError."""

from argparse import Namespace
from typing import Any, NamedTuple

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.changing.offsets import shifted
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.group_progress import why_unknown
from pykbroker.cli.client.screen import Failure, as_cell, figure
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.client.offsets import END, list_offsets
from pykbroker.workbench.state.model import Count, Group
from pykbroker.workbench.state.progress import Change, Effect, Preview, Progress, finished_warnings
from pykbroker.workbench.state.shift import reset_warnings, shift_warnings


class Move(NamedTuple):
    """A planned change of an offset. `preview` is None if the records are not counted."""

    partition: TopicPartition
    old: int | None
    new: int
    preview: Preview | None

    @property
    def is_exact(self) -> bool:
        return all(effect.is_exact for effect in self.preview or () if effect)

    def report(self, *, is_shift: bool) -> dict[str, Any]:
        """Returns the move as --json prints it. A shift's `records` are skipped, or read again if negative."""
        report = self.partition._asdict() | {"from": self.old, "to": self.new}
        if is_shift and self.preview and self.old is not None:
            (effect, other), is_back = self.preview, self.new < self.old
            report["records"] = -effect.again if is_back else effect.skipped
            if other:
                report["committed_records"] = -other.again if is_back else other.skipped
        return report

    def row(self) -> list[str]:
        partition, old, new, _ = self
        return [f"{partition.topic} {partition.partition}", f"{figure(old)} → {figure(new)}", self._outcome()]

    def _outcome(self) -> str:
        _, old, new, preview = self
        if old is None:
            return "had no offset"
        if preview is None:
            return "the number of records is unknown"
        (again, skipped), committed = _counts(preview.effect), _counts(preview.if_committed or preview.effect)
        counts = [("skipped", skipped, committed[1])] * (new > old)
        counts += [("read again", again, committed[0])] * (new < old or again.records > 0)
        parts = (
            f"{count} would be {verb}" + (f" ({other.figure} with read_committed)" if other != count else "")
            for verb, count, other in counts
        )
        return ", and ".join(parts) or "stays"


def _counts(effect: Effect) -> tuple[Count, Count]:
    return as_cell(Count(effect.again, effect.is_exact)), as_cell(Count(effect.skipped, effect.is_exact))


class Plan(NamedTuple):
    """`targets` are the offsets to set."""

    moves: list[Move]
    targets: dict[TopicPartition, int]
    warnings: list[str]


def plan_reset(kafka: Kafka, options: Namespace, group: Group, progress: dict[TopicPartition, Progress]) -> Plan:
    ends = list_offsets(kafka, progress, END)
    targets = topic_facts.offsets_at(kafka, options.to, ends)
    plan = Plan([], targets, reset_warnings(options.to, targets, ends))
    known = {key: own for key, own in progress.items() if own.offset is not None and own.is_known}
    changes = {} if options.json else {key: own.changed_by(targets[key]) for key, own in known.items()}
    counted = topic_facts.count_ranges(kafka, {key: change.ranges for key, change in changes.items()})
    for key, new in targets.items():
        preview = changes[key].preview(counted[key], group.isolation) if key in changes else None
        plan.moves.append(Move(key, progress[key].offset, new, preview))
    if not all(own.is_known for own in progress.values()):
        plan.warnings.append(f"{why_unknown(group.name)}. It will read all records from the new offsets on.")
    plan.warnings.extend(finished_warnings((new, progress[key]) for key, new in targets.items()))
    return plan


def plan_shift(kafka: Kafka, options: Namespace, group: Group, progress: dict[TopicPartition, Progress]) -> Plan:
    if not all(own.is_known for own in progress.values()):
        raise Failure(f"{why_unknown(group.name)}, so a shift has no starting point. Use --to. Nothing was changed.")
    olds = {key: own.offset for key, own in progress.items() if own.offset is not None}
    results = shifted(kafka, olds, options.shift_by, group.isolation)
    try:
        warnings = shift_warnings(options.shift_by, results, [key for key in progress if key not in olds])
    except LookupError as error:
        raise Failure(f"{words.ended(error)} Set one with --to. Nothing was changed.") from None
    # A commit also replaces the offset's metadata, so a shift leaves out the partitions that it does not move.
    targets = {key: result.offset for key, result in results.items() if result.offset != olds[key]}
    changes = {key: progress[key].changed_by(targets[key]) if key in targets else Change([], []) for key in results}
    counted = topic_facts.count_ranges(kafka, {key: change.ranges for key, change in changes.items()})
    moves = [
        Move(key, olds[key], new, changes[key].preview(counted[key], group.isolation, records))
        for key, (new, records, _) in results.items()
    ]
    return Plan(moves, targets, warnings + finished_warnings((new, progress[key]) for key, new in targets.items()))
