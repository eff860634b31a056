"""Finds the records that a group reads next.

The stored start offset of a share group trails its acknowledgements, and the group may finish records out of order.
Only the share coordinators know which records those are.
"""

from typing import NamedTuple

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.coordinator.group.group_types import SHARE
from pykbroker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.pending import pause_after
from pykbroker.share.in_flight import RecordState
from pykbroker.state.model import Group

Key = tuple[str, int]  # a topic and a partition


class Progress(NamedTuple):
    """`offset` is the first that a group has not finished. `finished` has the start and end of later finished ranges.

    Unless `is_known`, the share coordinator is out of reach, and `offset` is the stored start offset.
    """

    offset: int | None
    finished: tuple[tuple[int, int], ...] = ()
    is_known: bool = True


async def progress_of(cluster: Cluster, group: Group, keys: list[Key]) -> dict[Key, Progress]:
    progress = {key: Progress(group.offset(*key)) for key in keys}
    if group.type == SHARE:
        started = [key for key in keys if progress[key].offset is not None]
        progress |= {key: progress[key]._replace(is_known=False) for key in started}
        for rows in (await cluster.brokers.call_all(share_progress, group.name, started)).values():
            progress.update(rows)
    return progress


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
        offset, finished = state.offset.start_offset, []
        for batch in sorted(state.offset.batches):
            if batch.delivery_state in (RecordState.AVAILABLE, RecordState.ACQUIRED):
                continue
            if batch.first_offset <= offset:
                offset = max(offset, batch.last_offset + 1)
            else:
                finished.append((batch.first_offset, batch.last_offset + 1))
        rows.append(((name, number), Progress(offset if offset >= 0 else None, tuple(finished))))
    return rows
