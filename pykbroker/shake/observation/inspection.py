"""Reads what the logs and the groups have stored of a run."""

from pykbroker.admin.groups import describe_group
from pykbroker.admin.records.read import TopicReader
from pykbroker.admin.topics import describe_topics
from pykbroker.ids import TopicPartition
from pykbroker.shake.observation.baseline import Baseline
from pykbroker.shake.observation.evidence import Evidence, Stored
from pykbroker.shake.observation.recorder import Recorder
from pykbroker.state.model import Topic

NOT_FOLLOWED = "The broker could not follow the records, because there were too many or some were deleted."


async def gather_evidence(recorder: Recorder, baseline: Baseline | None) -> Evidence | None:
    """Returns None if the history is not complete."""
    kit, history = recorder.kit, recorder.history
    if not history.is_complete:
        return None
    stored, offsets = {}, {}
    # Offsets are read before records, so that the output of a service that still runs is not missing from its commit.
    for name in dict.fromkeys([*history.groups, *history.attendance, *(move.group for move in history.moves)]):
        if group := await describe_group(kit, name, share_offsets=False):
            offsets[name] = {
                TopicPartition(topic, number): offset
                for topic, rows in group.offsets.items()
                for number, offset in rows.items()
            }
    for name, topic in (await describe_topics(kit, list(history.topics))).items():
        if records := await _read(recorder, topic):
            stored[name] = records
    told = set(recorder.membership.told_offsets)
    return Evidence(history, stored, offsets, baseline if baseline and baseline.topics else None, told)


async def _read(recorder: Recorder, topic: Topic) -> Stored | None:
    """Leaves out the older records that this run has not fetched. Returns None if a partition has no leader."""
    starts = {number: recorder.end_before(topic.id, number) for number in topic.partitions}
    lowest = dict(starts)
    for (name, number), start in ((each.partition, each.start) for each in recorder.history.deliveries):
        if name == topic.name:
            lowest[number] = min(start, lowest.get(number, start))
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
