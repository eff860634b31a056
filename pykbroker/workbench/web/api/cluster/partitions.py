"""Counts leaders and replicas in the metadata, and finds offline and under-replicated partitions."""

from collections import Counter
from typing import NamedTuple

from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.broker.pending import pause_after

_MAX_TROUBLED_PARTITIONS = 200


class TroubledPartition(NamedTuple):
    """`leader` is null while the partition is offline."""

    topic: str
    partition: int
    leader: int | None
    replicas: tuple[int, ...]
    in_sync: tuple[int, ...]


class PartitionCounts(NamedTuple):
    """`electable`: partitions whose preferred replica is in sync but does not lead. `leaders` and `replicas` are by
    broker. `troubled` has at most 200 partitions: the offline ones, then the under-replicated ones."""

    total: int
    offline: int
    under_replicated: int
    electable: int
    leaders: dict[int, int]
    replicas: dict[int, int]
    troubled: list[TroubledPartition]


async def count_partitions(topics: TopicsImage) -> PartitionCounts:
    leaders: Counter[int] = Counter()
    replicas: Counter[int] = Counter()
    offline, short, internal = [], [], []
    total = electable = 0
    for total, (topic, index, partition) in enumerate(topics.partitions(), 1):
        await pause_after(total)
        replicas.update(partition.replicas)
        if partition.leader < 0:
            offline.append(TroubledPartition(topic.name, index, None, partition.replicas, partition.isr))
            continue
        leaders[partition.leader] += 1
        electable += partition.replicas[0] != partition.leader and partition.replicas[0] in partition.isr
        if len(partition.isr) < len(partition.replicas) - len(partition.adding_replicas):
            row = TroubledPartition(topic.name, index, partition.leader, partition.replicas, partition.isr)
            if topic.name.startswith("__"):  # listed last, so that they do not crowd out the user's partitions
                internal.append(row)
            else:
                short.append(row)
    troubled = (offline + short + internal)[:_MAX_TROUBLED_PARTITIONS]
    return PartitionCounts(total, len(offline), len(short) + len(internal), electable, leaders, replicas, troubled)
