"""Finds commits that came before the output of their input. Timing decides in which run that shows."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator
from itertools import accumulate, pairwise

from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.shake.observation.damage import Damage, damage_of
from pykbroker.workbench.shake.observation.evidence import Content, Evidence, partition_of
from pykbroker.workbench.shake.observation.findings import were
from pykbroker.workbench.shake.observation.history import Commit

_ADVICE = (
    "A crash between the two loses that output, unless the program has stored it elsewhere. Commit only after the "
    "output of all earlier records was written. With automatic commits, store an offset only then."
)


def early_commits(run: Evidence, *, is_clean: bool = False) -> list[Damage]:
    """Under a mishap, late output alone proves nothing: it may be a copy, from input that was delivered again."""
    texts = ((is_clean and _late_output(run, topic)) or _commit_ahead(run, topic) for topic in run.outputs)
    return damage_of("output-after-commit", filter(None, texts), _ADVICE)


def _late_output(run: Evidence, topic: str) -> str | None:
    if (commit := _commit_of_all(run, topic)) is None:
        return None
    # With acks=0, the broker may get a write after a commit that was sent later.
    late = [write for write in run.history.accepted_writes(topic) if write.tick > commit.tick and write.acks]
    if not (count := sum(write.record_count for write in late)):
        return None
    records = f"{words.count(count, 'record')} {were(count)} written to {topic}"
    return f"{records} after group {words.name(commit.group)} had committed all its input."


def _sources(run: Evidence, output: str) -> set[TopicPartition]:
    read = (each for each in list(run.deliveries) if not run.history.declared or each.topic in run.inputs)
    return {each for each in read if each.topic != output and run.delivered(each)}


def _commit_of_all(run: Evidence, output: str) -> Commit | None:
    """Returns the commit after which no record that could cause this output was left uncommitted."""
    covering = []
    for partition in _sources(run, output):
        last = max(run.readable[partition])
        groups = [group for group, partitions in run.partitions_by_group.items() if partition in partitions]
        for group in [group for group in groups if group in run.roles.groups] or [""]:
            moves = (move for move in run.moves(group, partition) if move.offsets[partition] > last)
            # The offsets of a transaction count only together with its output.
            if (move := next(moves, None)) is None or move.is_transactional:
                return None
            covering.append(move)
    return max(covering, key=lambda move: move.tick, default=None)


def _commit_ahead(run: Evidence, topic: str) -> str | None:
    """Finds a commit that covers more input than a service with one output for each input had written.

    The totals also match if one input gives no output and another gives two. So a second sign is needed: the group
    later commits a lower offset, or the output of a committed record can be recognized and comes later.
    """
    writes = run.history.accepted_writes(topic)
    if len(run.service_groups) != 1 or not _is_one_to_one(run, topic) or not all(write.acks for write in writes):
        return None
    group, sources = run.service_groups[0], _sources(run, topic)
    if not sources.issubset(run.inputs_of(group)):
        return None  # Another consumer may write this output.
    ticks, totals = [write.tick for write in writes], [0, *accumulate(write.record_count for write in writes)]
    delivered = {partition: sorted(run.delivered(partition)) for partition in sources}
    covered: dict[TopicPartition, int] = {}
    suspects = {*_taken_back(run, group), *_before_own_output(run, group, topic)}
    for move in run.history.moves:
        if move.group == group and not move.is_transactional:
            covered |= {each: bisect_left(delivered.get(each, ()), offset) for each, offset in move.offsets.items()}
            count, written = sum(covered.values()), totals[bisect_left(ticks, move.tick)]
            if written < count <= totals[-1] and move.tick in suspects:
                return (
                    f"Group {words.name(group)} had committed {words.count(count, 'input record')} when it had "
                    f"written {words.count(written, 'record')} to {topic}. The rest of their output came later."
                )
    return None


def _is_one_to_one(run: Evidence, topic: str) -> bool:
    if run.baseline:
        return run.is_one_to_one(topic) and run.input_count == run.clean_input_count
    return len(run.checksums(topic)) == run.input_count


def _taken_back(run: Evidence, group: str) -> Iterator[int]:
    """Yields the ticks of the commits that the group's next commit of a partition has lowered."""
    for partition in run.inputs_of(group):
        pairs = pairwise(run.moves(group, partition))
        yield from (move.tick for move, following in pairs if following.offsets[partition] < move.offsets[partition])


def _before_own_output(run: Evidence, group: str, topic: str) -> Iterator[int]:
    """Yields the ticks of the commits that cover a record whose key or value reached the output only later."""
    inputs = [record for name in run.inputs if name in run.stored for record in run.stored[name].committed]
    owners: dict[tuple[int, bytes], list[Record]] = defaultdict(list)
    for record in inputs:
        for part in _parts((record.key, record.value)):
            owners[part].append(record)
    written_at: dict[TopicPartition, dict[int, int]] = defaultdict(dict)  # the tick of each offset's first output
    for write, content, _ in run.sent:
        if write.partition.topic == topic and not write.error:
            for record, *others in filter(None, map(owners.get, _parts(content))):
                if not others:
                    written_at[partition_of(record)].setdefault(record.offset, write.tick)
    for partition, ticks in written_at.items():
        offsets = sorted(ticks)
        latest = [0, *accumulate((ticks[offset] for offset in offsets), max)]
        moves = run.moves(group, partition)
        yield from (move.tick for move in moves if latest[bisect_left(offsets, move.offsets[partition])] > move.tick)


def _parts(content: Content) -> list[tuple[int, bytes]]:
    return [(place, part) for place, part in enumerate(content) if part]
