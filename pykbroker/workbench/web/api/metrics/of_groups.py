"""Offsets, lag and members, as kafka_exporter reports them. A group and its partitions may be on different brokers."""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from pykbroker.broker.log.housekeeping_loop import wake_in_turns
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.node.broker import Broker
from pykbroker.broker.pending import pause_after
from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.state.groups import coordinated_groups
from pykbroker.workbench.state.lag import NO_COMMIT, exporter_lag
from pykbroker.workbench.web.api.metrics.exposition import Exposition
from pykbroker.workbench.web.api.metrics.table import Packed, Row, Table, pack, unpack


class Progress(NamedTuple):
    """A committed offset and its lag. `lag` is None if no leader has reported the high watermark."""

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
    ("current_offset", "The committed offset; -1 without one.", lambda entry: entry.offset),
    ("lag", "High watermark minus committed offset; -1 without one.", lambda entry: entry.lag),
)
SUMS = Table[Progress](
    "kafka_consumergroup_",
    ("consumergroup", "topic"),
    ("current_offset_sum", "Committed offsets, summed over the partitions.", lambda entry: entry.offset),
    ("lag_sum", "Lag, summed over the partitions that have a commit.", lambda entry: entry.lag),
)


@broker_call
async def group_rows(local: LocalBroker) -> GroupRows:
    members = (MEMBERS.row(len(view.group.members), view.name) for view in coordinated_groups(local.broker))
    return GroupRows(await pack(members), await pack(_commits(local.broker)))


def _commits(broker: Broker) -> Iterator[Row]:
    for view in coordinated_groups(broker):
        offsets = view.shard.offsets.offsets.committed_of_group(view.name)
        if offsets is None:
            continue
        for topic in filter(None, map(broker.image.topics.get, {tp.topic for tp in offsets})):
            for index in topic.partitions:
                commit = offsets.committed_get(TopicPartition(topic.name, index))
                yield view.name, topic.name, index, NO_COMMIT if commit is None else commit.offset


@broker_call
async def offset_rows(local: LocalBroker) -> Packed:
    await wake_in_turns(local.broker.logs)
    return await pack(
        OFFSETS.row(replica.log, *replica.topic_partition) for replica in local.broker.replicas if replica.is_leader
    )


async def add_groups(
    out: Exposition, groups: Iterable[GroupRows], offsets: Iterable[Packed], remote: Iterable[tuple[str, int, int]] = ()
) -> None:
    """Adds the group metrics, joining the coordinators' commits with the leaders' high watermarks."""
    ends = {(topic, index): end for topic, index, end in remote}
    for packed in offsets:
        await out.add(OFFSETS, unpack(packed))
        for count, (topic, index, end, _) in enumerate(unpack(packed), 1):
            ends[topic, index] = end
            await pause_after(count)
    for members, commits in groups:
        sums: dict[tuple[str, str], Progress] = {}
        await out.add(MEMBERS, unpack(members))
        await out.add(PROGRESS, _progress(unpack(commits), ends, sums))
        await out.add(SUMS, (SUMS.row(entry, *labels) for labels, entry in sums.items()))


def _progress(
    commits: Iterable[Row], ends: Mapping[tuple[str, int], int], sums: dict[tuple[str, str], Progress]
) -> Iterator[Row]:
    """Yields a PROGRESS row for each commit, and fills `sums`. A lag sum is unknown if any of its parts is."""
    for group, topic, index, offset in commits:
        offset_sum, lag_sum = sums.get((group, topic), (0, 0))
        lag = exporter_lag(offset, ends.get((topic, index)))
        if offset != NO_COMMIT:
            lag_sum = None if lag is None or lag_sum is None else lag_sum + lag
        sums[group, topic] = Progress(offset_sum + offset, lag_sum)
        yield PROGRESS.row(Progress(offset, lag), group, topic, index)
