"""Logs what an operation has deleted from a broker whose data is persistent."""

from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import NamedTuple

import trio

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.groups import describe_groups
from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.isolation.kit import get_logger
from pykbroker.metadata.topic_names import is_hidden
from pykbroker.state.groups import is_coordinator
from pykbroker.state.model import Group
from pykbroker.text import words

LOG = get_logger("pykbroker.testing")
_MAX_LISTED = 50


class _Log(NamedTuple):
    start_offset: int
    compactable_bytes: int


_Logs = dict[tuple[str, int], _Log]


@asynccontextmanager
async def reporting_loss(cluster: Cluster, action: str) -> AsyncIterator[None]:
    """Logs a warning about the data that the block has deleted, even if the block fails or is cancelled."""
    if not cluster.has_persistent_data:
        yield
        return
    logs, groups = await _logs(cluster), await describe_groups(cluster)
    try:
        yield
    finally:
        with trio.CancelScope(shield=True):
            losses = _lost_records(logs, await _logs(cluster)) + await _lost_offsets(cluster, groups)
        if len(losses) > _MAX_LISTED:
            losses[_MAX_LISTED:] = [f"data of {len(losses) - _MAX_LISTED:,} more topics and groups"]
        LOG.warning(
            "%s was called on a broker with persistent data, and deleted %s. For tests, use --ephemeral or a fresh kit",
            action,
            "; ".join(losses) or "nothing",
        )


async def _logs(cluster: Cluster) -> _Logs:
    reported = await cluster.brokers.call_all(read_logs)
    return {(topic, number): log for logs in reported.values() for topic, number, log in logs}


@broker_call
async def read_logs(local: LocalBroker) -> list[tuple[str, int, _Log]]:
    return [
        (topic, number, _Log(log.log_start_offset, log.size if "compact" in log.config.cleanup_policy else 0))
        for partition in local.broker.replicas
        for (topic, number), log in [(partition.topic_partition, partition.log)]
        if partition.is_leader and not is_hidden(topic)
    ]


def _lost_records(before: _Logs, after: _Logs) -> list[str]:
    records: Counter[str] = Counter()
    compacted: Counter[str] = Counter()
    for topic, number in sorted(before.keys() & after.keys()):
        old, new = before[topic, number], after[topic, number]
        if new.start_offset > old.start_offset:
            records[topic] += new.start_offset - old.start_offset
        elif new.compactable_bytes < old.compactable_bytes:
            compacted[topic] += old.compactable_bytes - new.compactable_bytes
    return [f"{words.count(count, 'record')} of {topic}" for topic, count in records.items()] + [
        f"{words.size(size)} of {topic} by compaction" for topic, size in compacted.items()
    ]


async def _lost_offsets(cluster: Cluster, before: dict[str, Group]) -> list[str]:
    """Describes the committed offsets that each group has lost since `before`.

    Leaves out the groups whose coordinator has stopped, because their offsets are only unavailable.
    """
    after, reported = await describe_groups(cluster), await cluster.brokers.call_all(coordinated, list(before))
    return [
        f"{words.count(len(lost), 'committed offset')} of group {words.name(name)}"
        for name in sorted({name for names in reported.values() for name in names})
        if (lost := _committed_partitions(before[name]) - _committed_partitions(after.get(name)))
    ]


@broker_call
async def coordinated(local: LocalBroker, names: list[str]) -> list[str]:
    return [name for name in names if is_coordinator(local.broker, name)]


def _committed_partitions(group: Group | None) -> set[tuple[str, int]]:
    return {(topic, number) for topic, offsets in (group.offsets if group else {}).items() for number in offsets}
