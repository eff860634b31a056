"""Reads the progress of a group (see state/progress.py) from the running brokers."""

from collections.abc import Mapping
from time import monotonic

from pykbroker.broker.coordinator.group.group_types import SHARE
from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.broker.pending import Turn, in_steps, in_turns, pause_after
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.topics import MAX_HEADERS
from pykbroker.workbench.state.model import Contents, Group
from pykbroker.workbench.state.progress import Counted, Key, Progress, Range, with_progress
from pykbroker.workbench.state.topics import RecordCounter, contents_of

Span = tuple[str, int, int, int]  # a topic, a partition, and the start and end of a range of offsets


async def progress_of(cluster: Cluster, group: Group, keys: list[Key]) -> dict[Key, Progress]:
    progress = {key: Progress(group.offset(*key)) for key in keys}
    if group.type == SHARE and (started := [key for key in keys if progress[key].offset is not None]):
        progress |= {key: progress[key]._replace(is_known=False) for key in started}
        for rows in (await cluster.brokers.call_all(share_progress, group.name, started)).values():
            progress.update(rows)
        counted = await count_ranges(cluster, {key: own.gaps for key, own in progress.items()})
        return {key: own.past_empty_gaps(counted[key], group.isolation) for key, own in progress.items()}
    return progress


async def with_unread(cluster: Cluster, group: Group) -> Group:
    """Counts the records that a share group has not finished, in the partitions where its coordinator reports a lag."""
    keys = [(topic, number) for topic, own in group.share_lags.items() for number, lag in own.items() if lag.records]
    if not keys:
        return group
    progress = await progress_of(cluster, group, keys)
    counted = await count_ranges(cluster, {key: own.unfinished for key, own in progress.items()})
    return with_progress(group, progress, counted)


async def count_ranges(cluster: Cluster, wanted: Mapping[Key, list[Range]]) -> dict[Key, Counted]:
    """Returns what each range contains. Without a serving leader, the counts are upper bounds."""
    counted = {key: {(low, high): Contents.uncounted(high - low) for low, high in own} for key, own in wanted.items()}
    if spans := [(*key, *part) for key, own in wanted.items() for part in own]:
        for rows in (await cluster.brokers.call_all(read_contents, spans)).values():
            for (topic, number, low, high), contents in rows:
                counted[topic, number][low, high] = contents
    return dict(counted)


@broker_call
async def read_contents(local: LocalBroker, spans: list[Span]) -> list[tuple[Span, Contents]]:
    """Returns the contents of the spans whose partitions this broker leads."""
    counter = RecordCounter(local.broker, MAX_HEADERS)
    await in_steps((step for name in {span[0] for span in spans} for step in counter.catch_up(name)), Turn(monotonic))
    return await in_turns(
        (span, contents_of(partition.log, *span[2:]))
        for span in spans
        if (partition := local.broker.replicas.find(*span[:2])) is not None and partition.is_leader
    )


@broker_call
async def share_progress(local: LocalBroker, group: str, keys: list[Key]) -> list[tuple[Key, Progress]]:
    """Returns the progress in the share partitions that this broker coordinates."""
    coordinator, rows = local.broker.share_coordinator, []
    for count, (name, number) in enumerate(keys, 1):
        await pause_after(count)
        if (topic := local.broker.image.topics.get(name)) is None:
            continue
        key = SharePartitionKey(group, topic.id, number)
        shard = coordinator.partition_for(key)
        if not coordinator.runtime.is_active(shard) or not (state := coordinator.runtime.shard(shard).table.get(key)):
            continue
        rows.append(((name, number), Progress.of_share_state(state.offset.start_offset, state.offset.batches)))
    return rows
