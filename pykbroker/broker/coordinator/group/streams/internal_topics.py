"""Determines the internal topics of a topology and their partition counts.

Kafka: InternalTopicManager, RepartitionTopics, ChangelogTopics. Uses Java's HashMap order, so that the same problem is
reported first as in Kafka.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import TYPE_CHECKING, Final

from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash
from pykbroker.broker.coordinator.group.streams.configured_topology import (
    ConfiguredInternalTopic,
    ConfiguredSubtopology,
    ConfiguredTopology,
    Status,
)
from pykbroker.broker.coordinator.group.streams.copartitioning import Unconfigurable, enforce_copartitioning
from pykbroker.broker.coordinator.group.streams.topology import InternalTopic, Subtopology, Topology
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.metadata.topics import TopicsImage

_NAMES_IN_A_LINE: Final = 3


def configure_topics(topology: Topology, topics: TopicsImage) -> ConfiguredTopology:
    """Resolves the topology against `topics`. Raises KafkaError STREAMS_INVALID_TOPOLOGY if the topology is invalid."""
    try:
        return _configured(topology, topics)
    except Unconfigurable as problem:
        return ConfiguredTopology(topology.epoch, None, {}, (problem.status, problem.message))


def _configured(topology: Topology, topics: TopicsImage) -> ConfiguredTopology:
    entries = _in_order(topology)
    missing = sorted({name for entry in entries for name in entry.source_topics if name not in topics})
    if missing:
        raise Unconfigurable(Status.MISSING_SOURCE_TOPICS, f"Source topics {_summary(missing)} are missing.")
    counts = _Counts(topics)
    counts.decided.update(_repartition_counts(entries, counts))
    enforce_copartitioning(entries, counts)
    counts.decided.update(_changelog_counts(entries, counts))
    subtopologies = {entry.subtopology_id: _subtopology(entry, counts) for entry in sorted(entries)}
    to_create = _missing_internal(subtopologies.values(), topology, topics)
    problem = None
    if to_create:
        problem = Status.MISSING_INTERNAL_TOPICS, f"Internal topics are missing: {_summary(to_create)}"
    return ConfiguredTopology(topology.epoch, subtopologies, to_create, problem)


class _Counts:
    """How many partitions a topic has, or will have when it is created."""

    def __init__(self, topics: TopicsImage) -> None:
        self._topics = topics
        self.decided: dict[str, int] = {}

    def get(self, name: str) -> int | None:
        topic = self._topics.get(name)
        return self.decided.get(name) if topic is None else len(topic.partitions)

    def require(self, name: str) -> int:
        count = self.get(name)
        if count is None:
            # Kafka throws IllegalStateException here, which gives this error code.
            raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)
        return count


def _in_order(topology: Topology) -> list[Subtopology]:
    entries = topology.subtopologies
    return [entries[key] for key in java_order(entries, string_hash, grown_table(len(entries)))]


def _repartition_counts(entries: list[Subtopology], counts: _Counts) -> dict[str, int]:
    """Returns each repartition topic's partition count.

    If the topology specifies none, it is the largest count among the input topics of the subtopology that writes it.
    """
    decided = {
        topic.name: topic.partitions for entry in entries for topic in entry.repartition_sources if topic.partitions
    }
    while True:
        waits = progress = False
        for entry in entries:
            for sink in entry.repartition_sinks:
                if sink in decided:
                    continue
                count = _input_count(entry, decided, counts)
                if count is None:
                    waits = True
                else:
                    decided[sink] = count
                    progress = True
        if not waits:
            break
        if not progress:
            raise _invalid(
                "Failed to compute number of partitions for all repartition topics. There may be loops in the topology "
                "that cannot be resolved."
            )
    if any(topic.name not in decided for entry in entries for topic in entry.repartition_sources):
        raise _invalid(
            "Failed to compute number of partitions for all repartition topics, because a repartition source topic is "
            "never used as a sink topic."
        )
    return decided


def _input_count(entry: Subtopology, decided: Mapping[str, int], counts: _Counts) -> int | None:
    known = [decided.get(topic.name) for topic in entry.repartition_sources]
    known += [counts.get(name) for name in entry.source_topics]
    return max((count for count in known if count is not None), default=None)


def _changelog_counts(entries: list[Subtopology], counts: _Counts) -> dict[str, int]:
    decided: dict[str, int] = {}
    for entry in entries:
        inputs = [counts.require(name) for name in entry.inputs]
        if not inputs:
            raise _invalid(f"No source topics found for subtopology {entry.subtopology_id}")
        decided.update((topic.name, max(inputs)) for topic in entry.changelogs)
    return decided


def _subtopology(entry: Subtopology, counts: _Counts) -> ConfiguredSubtopology:
    return ConfiguredSubtopology(
        max(counts.require(name) for name in entry.inputs),
        frozenset(entry.source_topics),
        {topic.name: _internal(topic, counts) for topic in entry.repartition_sources},
        frozenset(entry.repartition_sinks),
        {topic.name: _internal(topic, counts) for topic in entry.changelogs},
    )


def _internal(topic: InternalTopic, counts: _Counts) -> ConfiguredInternalTopic:
    partitions = topic.partitions or counts.decided.get(topic.name, 0)
    if partitions < 1:
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)
    return ConfiguredInternalTopic(topic.name, partitions, topic.replication_factor, topic.configs)


def _missing_internal(
    entries: Iterable[ConfiguredSubtopology], topology: Topology, topics: TopicsImage
) -> dict[str, ConfiguredInternalTopic]:
    needed = {topic.name: topic for entry in entries for topic in entry.internal_topics}
    table = grown_table(len(needed))
    required = topology.required_topics
    for name in java_order(required, string_hash, grown_table(len(required))):
        existing = topics.get(name)
        topic = needed.pop(name, None) if existing is not None else None
        if topic is not None and existing is not None and len(existing.partitions) != topic.partitions:
            raise Unconfigurable(
                Status.INCORRECTLY_PARTITIONED_TOPICS,
                f"Existing topic {name} has different number of partitions: expected {topic.partitions}, found "
                f"{len(existing.partitions)}",
            )
    return {name: needed[name] for name in java_order(needed, string_hash, table)}


def _summary(names: Collection[str]) -> str:
    shown = ", ".join(list(names)[:_NAMES_IN_A_LINE])
    more = len(names) - _NAMES_IN_A_LINE
    return f"{shown} and {more} additional topics" if more > 0 else shown


def _invalid(message: str) -> KafkaError:
    return KafkaError(ErrorCode.STREAMS_INVALID_TOPOLOGY, message)
