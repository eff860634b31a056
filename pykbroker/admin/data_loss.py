"""Logs what an operation has deleted from a broker whose data is persistent."""

import logging
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from pykbroker.admin.groups import Groups
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.ids import TopicPartition
from pykbroker.metadata.topic_names import is_internal
from pykbroker.text import words

LOG = logging.getLogger("pykbroker.testing")
_MAX_LISTED = 50


class _Log(NamedTuple):
    start_offset: int
    compactable_bytes: int


@contextmanager
def reporting_loss(kit: LocalCluster, action: str) -> Iterator[None]:
    """Logs a warning after the block, also if the block fails or is cancelled."""
    if not kit.has_persistent_data:
        yield
        return
    logs, groups = _logs(kit), _offsets(kit)
    try:
        yield
    finally:
        losses = _lost_records(logs, _logs(kit)) + _lost_offsets(kit, groups)
        if len(losses) > _MAX_LISTED:
            losses[_MAX_LISTED:] = [f"data of {len(losses) - _MAX_LISTED:,} more topics and groups"]
        LOG.warning(
            "%s was called on a broker with persistent data, and deleted %s. For tests, use --ephemeral or a fresh kit",
            action,
            "; ".join(losses) or "nothing",
        )


def _logs(kit: LocalCluster) -> dict[TopicPartition, _Log]:
    return {
        partition.topic_partition: _Log(log.log_start_offset, log.size if "compact" in log.config.cleanup_policy else 0)
        for node in kit.nodes.serving()
        for partition in node.broker.replicas
        for log in [partition.log]
        if not is_internal(partition.topic_partition.topic)
    }


def _offsets(kit: LocalCluster) -> dict[str, set[TopicPartition]]:
    groups = Groups(kit.nodes)
    return {name: set(groups.committed(name)) for name in groups.names()}


def _lost_records(before: dict[TopicPartition, _Log], after: dict[TopicPartition, _Log]) -> list[str]:
    records: Counter[str] = Counter()
    compacted: Counter[str] = Counter()
    for partition in sorted(before.keys() & after.keys()):
        old, new = before[partition], after[partition]
        if new.start_offset > old.start_offset:
            records[partition.topic] += new.start_offset - old.start_offset
        elif new.compactable_bytes < old.compactable_bytes:
            compacted[partition.topic] += old.compactable_bytes - new.compactable_bytes
    return [f"{words.count(count, 'record')} of {topic}" for topic, count in records.items()] + [
        f"{words.size(size)} of {topic} by compaction" for topic, size in compacted.items()
    ]


def _lost_offsets(kit: LocalCluster, before: dict[str, set[TopicPartition]]) -> list[str]:
    groups = Groups(kit.nodes)
    return [
        f"{words.count(len(lost), 'committed offset')} of group {words.name(name)}"
        for name, partitions in before.items()
        if groups.find(name) is not None and (lost := partitions - groups.committed(name).keys())
    ]
