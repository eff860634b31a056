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
from pykbroker.workbench.client.offsets import END, START, list_offsets
from pykbroker.workbench.state.model import Count
from pykbroker.workbench.state.progress import Effect, Progress, finished_warnings
from pykbroker.workbench.state.shift import reset_warnings, shift_warnings


class Move(NamedTuple):
    """A planned change of an offset. `effect` is None if the records are not counted."""

    partition: TopicPartition
    old: int | None
    new: int
    effect: Effect | None

    def report(self, *, is_shift: bool) -> dict[str, Any]:
        """Returns the move as --json prints it. A shift's `records` are skipped, or read again if negative."""
        report = self.partition._asdict() | {"from": self.old, "to": self.new}
        if is_shift and self.effect and self.old is not None:
            report["records"] = -self.effect.again if self.new < self.old else self.effect.skipped
        return report

    def row(self) -> list[str]:
        partition, old, new, _ = self
        return [f"{partition.topic} {partition.partition}", f"{figure(old)} → {figure(new)}", self._outcome()]

    def _outcome(self) -> str:
        _, old, new, effect = self
        if old is None:
            return "had no offset"
        if effect is None:
            return "the number of records is unknown"
        counts = ("skipped", effect.skipped, new > old), ("read again", effect.again, new < old or effect.again)
        parts = (f"{as_cell(Count(n, effect.is_exact))} would be {verb}" for verb, n, is_shown in counts if is_shown)
        return ", and ".join(parts) or "stays"


class Plan(NamedTuple):
    """`targets` are the offsets to set."""

    moves: list[Move]
    targets: dict[TopicPartition, int]
    warnings: list[str]


def plan_reset(kafka: Kafka, options: Namespace, group: str, progress: dict[TopicPartition, Progress]) -> Plan:
    ends = list_offsets(kafka, progress, END)
    targets = topic_facts.offsets_at(kafka, options.to, ends)
    plan = Plan([], targets, reset_warnings(options.to, targets, ends))
    olds = {key: old for key, (old, _, is_known) in progress.items() if old is not None and is_known}
    spans = {key: (key, old, targets[key]) for key, old in olds.items() if not options.json}
    counts = topic_facts.counts_between(kafka, [(key, old, new) for key, old, new in spans.values() if old != new])
    for key, new in targets.items():
        effect = None
        if key in spans:
            records, is_exact, _ = counts.get(spans[key], Count())
            effect = Effect(records, 0, is_exact) if new < olds[key] else Effect(0, records, is_exact)
        plan.moves.append(Move(key, progress[key].offset, new, effect))
    if not all(own.is_known for own in progress.values()):
        plan.warnings.append(f"{why_unknown(group)}. It will read all records from the new offsets on.")
    return _with_finished(kafka, plan, progress)


def plan_shift(kafka: Kafka, options: Namespace, group: str, progress: dict[TopicPartition, Progress]) -> Plan:
    if not all(own.is_known for own in progress.values()):
        raise Failure(f"{why_unknown(group)}, so a shift has no starting point. Use --to. Nothing was changed.")
    olds = {key: own.offset for key, own in progress.items() if own.offset is not None}
    results = shifted(kafka, olds, options.shift_by)
    try:
        plan = Plan([], {}, shift_warnings(options.shift_by, results, [key for key in progress if key not in olds]))
    except LookupError as error:
        raise Failure(f"{words.ended(error)} Set one with --to. Nothing was changed.") from None
    for key, (new, records, _) in results.items():
        plan.moves.append(Move(key, olds[key], new, Effect(max(-records, 0), max(records, 0), True)))
        # A commit also replaces the offset's metadata, so a shift leaves out the partitions that it does not move.
        if new != olds[key]:
            plan.targets[key] = new
    return _with_finished(kafka, plan, progress)


def _with_finished(kafka: Kafka, plan: Plan, progress: dict[TopicPartition, Progress]) -> Plan:
    """Corrects a plan for the records that a share group has finished out of order."""
    if not (keys := [key for key in plan.targets if progress[key].finished]):
        return plan
    starts = list_offsets(kafka, keys, START)
    ranges = {key: progress[key].finished_around(plan.targets[key], starts[key]) for key in keys}
    counts = topic_facts.counts_between(kafka, [(key, *part) for key, own in ranges.items() for part in own])
    for index, (key, old, new, effect) in enumerate(plan.moves):
        if effect and key in ranges:
            finished = {(start, end): counts[key, start, end] for start, end in ranges[key]}
            plan.moves[index] = Move(key, old, new, effect.with_finished(new, finished))
    plan.warnings.extend(finished_warnings((plan.targets[key], own) for key, own in ranges.items()))
    return plan
