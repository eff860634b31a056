"""Reads the progress of a group (see state/progress.py) from the running brokers."""

from pykbroker.broker.coordinator.group.group_types import SHARE
from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.broker.pending import pause_after
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.topics import count_records
from pykbroker.workbench.state.model import Count, Group
from pykbroker.workbench.state.progress import Progress

Key = tuple[str, int]  # a topic and a partition
Span = tuple[str, int, int, int]  # a topic, a partition, and the start and end of a range of offsets


async def progress_of(cluster: Cluster, group: Group, keys: list[Key]) -> dict[Key, Progress]:
    progress = {key: Progress(group.offset(*key)) for key in keys}
    if group.type == SHARE:
        started = [key for key in keys if progress[key].offset is not None]
        progress |= {key: progress[key]._replace(is_known=False) for key in started}
        for rows in (await cluster.brokers.call_all(share_progress, group.name, started)).values():
            progress.update(rows)
        counts = await count_spans(cluster, [(*key, *gap) for key, own in progress.items() for gap in own.gaps])
        return {key: own.past_empty_gaps(counts[*key, *gap] for gap in own.gaps) for key, own in progress.items()}
    return progress


async def count_spans(cluster: Cluster, spans: list[Span]) -> dict[Span, Count]:
    counts = await count_records(cluster, [(topic, number, at) for topic, number, *span in spans for at in span])
    return {
        (topic, number, low, high): _between(
            counts.get((topic, number, low)), counts.get((topic, number, high)), high - low
        )
        for topic, number, low, high in spans
    }


def _between(low: Count | None, high: Count | None, offsets: int) -> Count:
    """Returns the records between two offsets, given the records from each of them on."""
    if low is None or high is None:
        return Count(offsets, not offsets)
    held_back = low.held_back - high.held_back
    records = min(offsets, low.records - (high.records if high.is_exact else 0) + held_back)
    return Count(records, not records or (low.is_exact and high.is_exact and not held_back))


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
