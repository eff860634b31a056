"""The checks of a run without a mishap: commits that would repeat or lose a record at the next restart."""

from collections.abc import Iterator

from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.shake.observation.damage import Damage, damage_of
from pykbroker.workbench.shake.observation.early_commits import early_commits
from pykbroker.workbench.shake.observation.evidence import Evidence, partition_of


def damage_in_clean_run(run: Evidence) -> list[Damage]:
    one_short = "Commit the offset of the next record to read, which is the last processed offset plus one."
    return [*damage_of("commit-one-short", _short_commits(run), one_short), *early_commits(run, is_clean=True)]


def _short_commits(run: Evidence) -> Iterator[str]:
    """A test may stop its consumer before the last record. So the commits must show the mistake."""
    for group in run.service_groups:
        used = [partition for partition in run.inputs_of(group) if run.delivered(partition)]
        if any(not run.uncommitted(group, partition) for partition in used):
            continue  # A consumer with this bug never reaches the end of a partition.
        short = [partition for partition in used if _ends_at_last_record(run, group, partition)]
        is_pattern = len(short) == len(used) > 1 or any(_names_records(run, group, each) for each in short)
        if is_pattern or (len(short) == len(used) == 1 and _has_processed_last(run, group, short[0])):
            for partition in short:
                last = max(run.readable[partition])
                yield (
                    f"The last commit of group {words.name(group)} is {partition} offset {last}, which is the offset "
                    f"of the last record and not {last + 1}. That record is delivered again at each restart."
                )


def _ends_at_last_record(run: Evidence, group: str, partition: TopicPartition) -> bool:
    last, moves = max(run.readable[partition]), run.moves(group, partition)
    if not moves or run.offsets.get(group, {}).get(partition) != last:
        return False
    earlier = (each for each in run.history.deliveries if each.partition == partition and each.tick < moves[-1].tick)
    return max(move.offsets[partition] for move in moves) == last and any(each.end > last for each in earlier)


def _names_records(run: Evidence, group: str, partition: TopicPartition) -> bool:
    """Returns whether the group has committed the offset of its first record, or twice that of a response's last."""
    deliveries = [each for each in run.history.deliveries if each.partition == partition]
    moves = [move for move in run.moves(group, partition) if move.tick > deliveries[0].tick]
    offsets = [move.offsets[partition] for move in moves]
    ends = {each.end for each in deliveries}
    is_each_last = len(offsets) > 1 and all(offset + 1 in ends and offset not in ends for offset in offsets)
    return is_each_last or min(run.delivered(partition)) in offsets


def _has_processed_last(run: Evidence, group: str, partition: TopicPartition) -> bool:
    """Returns whether each input record had its output when the group sent its last commit."""
    tick, inputs = run.moves(group, partition)[-1].tick, run.stored[partition.topic].committed
    *_, last = (record for record in inputs if partition_of(record) == partition)
    for topic in run.outputs:
        writes = run.history.accepted_writes(topic)
        if topic in run.stored and len(written := run.stored[topic].written) == len(inputs) and writes[-1].tick < tick:
            # Two outputs could both belong to the first of two records.
            return len(inputs) != 2 or bool(last.value and last.value in (written[-1].value or b""))
    return False
