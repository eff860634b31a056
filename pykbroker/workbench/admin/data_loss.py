"""Logs what an operation has deleted from a broker whose data is persistent."""

from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import trio

from pykbroker.broker.metadata.topic_names import is_hidden
from pykbroker.isolation.kit import get_logger
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call

LOG = get_logger("pykbroker.testing")
_MAX_LISTED = 50


_StartOffsets = dict[tuple[str, int], int]


@asynccontextmanager
async def reporting_loss(cluster: Cluster, action: str) -> AsyncIterator[None]:
    """Logs a warning about the records that the block has deleted, even if the block fails or is cancelled."""
    if not cluster.has_persistent_data:
        yield
        return
    before = await _start_offsets(cluster)
    try:
        yield
    finally:
        with trio.CancelScope(shield=True):
            losses = _lost_records(before, await _start_offsets(cluster))
        if len(losses) > _MAX_LISTED:
            losses[_MAX_LISTED:] = [f"records of {len(losses) - _MAX_LISTED:,} more topics"]
        LOG.warning(
            "%s was called on a broker with persistent data, and deleted %s. For tests, use --ephemeral or a fresh kit",
            action,
            "; ".join(losses) or "nothing",
        )


async def _start_offsets(cluster: Cluster) -> _StartOffsets:
    reported = await cluster.brokers.call_all(read_start_offsets)
    return {(topic, number): offset for logs in reported.values() for topic, number, offset in logs}


@broker_call
async def read_start_offsets(local: LocalBroker) -> list[tuple[str, int, int]]:
    return [
        (*partition.topic_partition, partition.log.log_start_offset)
        for partition in local.broker.replicas
        if partition.is_leader and not is_hidden(partition.topic_partition.topic)
    ]


def _lost_records(before: _StartOffsets, after: _StartOffsets) -> list[str]:
    records: Counter[str] = Counter()
    for topic, number in sorted(before.keys() & after.keys()):
        records[topic] += after[topic, number] - before[topic, number]
    return [f"{words.count(count, 'record')} of {topic}" for topic, count in records.items() if count > 0]
