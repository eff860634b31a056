"""Reads what the logs and the groups have stored of a run."""

from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.groups import describe_group
from pykbroker.workbench.admin.records.read import TopicReader
from pykbroker.workbench.admin.topics import describe_topics
from pykbroker.workbench.shake.observation.baseline import Baseline
from pykbroker.workbench.shake.observation.evidence import Evidence, Stored
from pykbroker.workbench.shake.observation.recorder import Recorder
from pykbroker.workbench.state.model import Topic

NOT_FOLLOWED = "The broker could not follow the records, because there were too many or some were deleted."


class LastRead:
    """Keeps the records and offsets, so that they can be checked after the test's clean-up has deleted them."""

    def __init__(self, _: Cluster) -> None:
        self.topics: dict[str, tuple[int, Stored]] = {}  # with the number of records that had been written
        self.offsets: dict[str, dict[TopicPartition, int]] = {}  # by group


async def gather_evidence(recorder: Recorder, baseline: Baseline | None) -> Evidence:
    kit, history = recorder.kit, recorder.history
    if not history.is_complete:
        return Evidence(history, {}, gap=NOT_FOLLOWED)
    # Offsets are read before records, so that the output of a service that still runs is not missing from its commit.
    names = dict.fromkeys([*history.groups, *history.attendance, *(move.group for move in history.moves)])
    offsets = {name: await _offsets(recorder, name) for name in names}
    counts = {name: history.written[name] + history.test_records[name] for name in history.topics}
    last = kit.part(LastRead).topics
    for name, topic in (await describe_topics(kit, list(counts))).items():
        records = await _read(recorder, topic)
        if records and (records.committed or records.uncommitted or not counts[name]):  # else it was created again
            last[name] = counts[name], records
    stored = {name: records for name, (count, records) in last.items() if count >= counts.get(name, 0)}
    told = set(recorder.membership.told_offsets)
    run = Evidence(history, stored, offsets, baseline if baseline and baseline.topics else None, told)
    needed = {*run.inputs, *run.roles.outputs} if history.declared else counts
    if unread := [name for name in counts if name in needed and name not in stored]:
        run.gap = f"The records of {words.names(unread)} were deleted or offline before the broker could check them."
    return run


async def _offsets(recorder: Recorder, name: str) -> dict[TopicPartition, int]:
    """Takes the offsets that the test has deleted from the history. Those of a transaction may have been aborted."""
    moves = (move for move in recorder.history.moves if move.group == name and not move.is_transactional)
    offsets = {partition: offset for move in moves for partition, offset in move.offsets.items()}
    group = await describe_group(recorder.kit, name, share_offsets=False)
    rows = group.offsets.items() if group else ()
    last = recorder.kit.part(LastRead).offsets.setdefault(name, {})
    last.update(offsets)
    last.update({TopicPartition(topic, number): offset for topic, row in rows for number, offset in row.items()})
    return dict(last)


async def _read(recorder: Recorder, topic: Topic) -> Stored | None:
    """Leaves out the older records that this run has not fetched. Returns None if any are deleted or offline."""
    starts = {number: recorder.end_before(topic.id, number) for number in topic.partitions}
    lowest = dict(starts)
    for (name, number), start in ((each.partition, each.start) for each in recorder.history.deliveries):
        if name == topic.name:
            lowest[number] = min(start, lowest.get(number, start))
    if any(offsets.start > lowest[number] for number, offsets in topic.offsets.items()):
        return None
    # All records are read first, so that a transaction that commits meanwhile is not taken for an aborted one.
    readers = [TopicReader(recorder.kit, topic.name, committed=each, offsets=lowest) for each in (False, True)]
    for reader in readers:
        await reader.catch_up()
    if any(reader.unread for reader in readers):
        return None
    every, committed = [await reader.merged() for reader in readers]
    visible = {(record.partition, record.offset) for record in committed}
    hidden = [record for record in every if (record.partition, record.offset) not in visible]
    return Stored(len(topic.partitions), committed, hidden, starts)
