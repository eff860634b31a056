"""Offsets, lag and members, as kafka_exporter tells them. A group and its partitions may be on different brokers."""

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.admin.local_broker import LocalBroker, probe
from pykbroker.coordinator.group.group_shard import GroupShard
from pykbroker.ids import TopicPartition
from pykbroker.log.unified_log import UnifiedLog
from pykbroker.node.broker import Broker
from pykbroker.pending import pause_after
from pykbroker.web.api.metrics.exposition import Exposition
from pykbroker.web.api.metrics.table import Packed, Row, Table, pack, unpack

if TYPE_CHECKING:
    from pykbroker.coordinator.group.groups import Group

NO_COMMIT = -1  # kafka_exporter's offset and lag for a partition without a commit, in a topic that has some


class Progress(NamedTuple):
    """`lag` is None where no leader has told the end."""

    offset: int
    lag: int | None


class GroupRows(NamedTuple):
    """`commits`: group, topic, partition, offset."""

    members: Packed
    commits: Packed


OFFSETS = Table[UnifiedLog](
    "kafka_topic_partition_",
    ("topic", "partition"),
    ("current_offset", "The leader's high watermark.", lambda log: log.high_watermark),
    ("oldest_offset", "The leader's first offset.", lambda log: log.log_start_offset),
)
MEMBERS = Table[int]("kafka_consumergroup_", ("consumergroup",), ("members", "Members of the group.", int))
PROGRESS = Table[Progress](
    "kafka_consumergroup_",
    ("consumergroup", "topic", "partition"),
    ("current_offset", "The committed offset; -1 without one.", lambda one: one.offset),
    ("lag", "High watermark minus committed offset; -1 without one.", lambda one: one.lag),
)
SUMS = Table[Progress](
    "kafka_consumergroup_",
    ("consumergroup", "topic"),
    ("current_offset_sum", "Committed offsets, summed over the partitions.", lambda one: one.offset),
    ("lag_sum", "Lag, summed over the partitions that have a commit.", lambda one: one.lag),
)


def groups_of(broker: Broker) -> Iterator[tuple["Group", GroupShard]]:
    """The caller may pause between two groups."""
    runtime = broker.groups.runtime
    for shard in [runtime.shard(number) for number in runtime.partitions() if runtime.is_active(number)]:
        yield from ((group, shard) for group in list(shard.groups))


@probe
async def group_rows(inside: LocalBroker) -> GroupRows:
    members = (MEMBERS.row(len(group.members), group.group_id) for group, _ in groups_of(inside.broker))
    return GroupRows(await pack(members), await pack(_commits(inside.broker)))


def _commits(broker: Broker) -> Iterator[Row]:
    for group, shard in groups_of(broker):
        offsets = shard.offsets.offsets.committed_of_group(group.group_id)
        if offsets is None:
            continue
        for topic in filter(None, map(broker.image.topics.get, {tp.topic for tp in offsets})):
            for index in topic.partitions:
                commit = offsets.committed_get(TopicPartition(topic.name, index))
                yield group.group_id, topic.name, index, NO_COMMIT if commit is None else commit.offset


@probe
async def offset_rows(inside: LocalBroker) -> Packed:
    return await pack(OFFSETS.row(one.log, *one.topic_partition) for one in inside.broker.replicas if one.is_leader)


async def add_groups(out: Exposition, groups: Iterable[GroupRows], offsets: Iterable[Packed]) -> None:
    """Joins what the coordinators and the leaders have told."""
    ends: dict[tuple[str, int], int] = {}
    for packed in offsets:
        await out.add(OFFSETS, unpack(packed))
        for count, (topic, index, end, _) in enumerate(unpack(packed), 1):
            ends[topic, index] = end
            await pause_after(count)
    for members, commits in groups:
        sums: dict[tuple[str, str], Progress] = {}
        await out.add(MEMBERS, unpack(members))
        await out.add(PROGRESS, _progress(unpack(commits), ends, sums))
        await out.add(SUMS, (SUMS.row(one, *labels) for labels, one in sums.items()))


def _progress(
    commits: Iterable[Row], ends: Mapping[tuple[str, int], int], sums: dict[tuple[str, str], Progress]
) -> Iterator[Row]:
    """Fills `sums` on the way. A sum of lags with an unknown part is unknown."""
    for group, topic, index, offset in commits:
        offset_sum, lag_sum = sums.get((group, topic), (0, 0))
        lag: int | None = NO_COMMIT
        if offset != NO_COMMIT:
            lag = ends[topic, index] - offset if (topic, index) in ends else None
            lag_sum = None if lag is None or lag_sum is None else lag_sum + lag
        sums[group, topic] = Progress(offset_sum + offset, lag_sum)
        yield PROGRESS.row(Progress(offset, lag), group, topic, index)
