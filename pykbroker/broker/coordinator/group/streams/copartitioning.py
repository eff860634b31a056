"""Ensures that joined topics have the same partition count (CopartitionedTopicsEnforcer)."""

from collections.abc import Iterable, Mapping
from typing import Protocol

from pykbroker.broker.coordinator.group.streams.configured_topology import Status
from pykbroker.broker.coordinator.group.streams.topology import CopartitionGroup, Subtopology
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode


class Unconfigurable(Exception):
    """The existing topics do not fit the topology. Reported to members as a status (TopicConfigurationException)."""

    def __init__(self, status: Status, message: str) -> None:
        super().__init__(message)
        self.status = status
        self.message = message


class PartitionCounts(Protocol):
    """Provides the partition counts of existing topics. `decided` holds the counts of topics to be created."""

    decided: dict[str, int]

    def require(self, name: str) -> int:
        """Returns the topic's partition count. Raises KafkaError if it is unknown."""


def enforce_copartitioning(entries: Iterable[Subtopology], counts: PartitionCounts) -> None:
    """Gives each repartition topic the partition count of the topics that it is joined with.

    A repartition topic with a fixed partition count keeps it. Raises Unconfigurable.
    """
    entries = list(entries)
    sources = [topic for entry in entries for topic in entry.repartition_sources]
    fixed = frozenset(topic.name for topic in sources if topic.partitions)
    flexible = frozenset(topic.name for topic in sources if not topic.partitions)
    for entry in entries:
        for group in entry.copartition_groups:
            counts.decided.update(_enforced(_names(entry, group), fixed, flexible, counts))


def _names(entry: Subtopology, group: CopartitionGroup) -> frozenset[str]:
    try:
        return frozenset(
            (
                *(entry.source_topics[_index(index)] for index in group.source_topics),
                *(entry.repartition_sources[_index(index)].name for index in group.repartition_source_topics),
            )
        )
    except IndexError:
        # Kafka throws IndexOutOfBoundsException here, which gives this error code.
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR) from None


def _index(index: int) -> int:
    if index < 0:
        raise IndexError(index)
    return index


def _enforced(
    names: frozenset[str], fixed: frozenset[str], flexible: frozenset[str], counts: PartitionCounts
) -> dict[str, int]:
    if not names:
        return {}
    repartition = {name: counts.require(name) for name in names & (fixed | flexible)}
    others = {name: counts.require(name) for name in names - repartition.keys()}
    if others:
        count = _same(others.values(), others)
    elif fixed:
        count = _same([counts.require(name) for name in fixed], repartition)
    else:
        count = max(repartition.values())
    for name, wanted in repartition.items():
        if name in fixed and wanted != count:
            raise Unconfigurable(
                Status.INCORRECTLY_PARTITIONED_TOPICS,
                f"Number of partitions [{wanted}] of repartition topic [{name}] doesn't match number of partitions "
                f"[{count}] of the source topic.",
            )
    return dict.fromkeys(repartition, count)


def _same(counts: Iterable[int], named: Mapping[str, int]) -> int:
    distinct = set(counts)
    if len(distinct) > 1:
        shown = ", ".join(f"{name}={count}" for name, count in sorted(named.items()))
        raise Unconfigurable(
            Status.INCORRECTLY_PARTITIONED_TOPICS,
            f"Following topics do not have the same number of partitions: [{{{shown}}}]",
        )
    return distinct.pop()
