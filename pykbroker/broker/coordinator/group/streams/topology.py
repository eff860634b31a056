"""The topology of a Kafka Streams application, as members send it (StreamsTopology, StreamsGroupTopologyValue)."""

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.protocol.messages.streams_group_heartbeat import Topology as HeartbeatTopology


class InternalTopic(NamedTuple):
    """A repartition or changelog topic. A partition count or replication factor of 0 means unspecified."""

    name: str
    partitions: int
    replication_factor: int
    configs: tuple[tuple[str, str], ...]


class CopartitionGroup(NamedTuple):
    """Topics that must have the same partition count, as indexes into the subtopology's topic lists."""

    source_topics: tuple[int, ...]
    source_topic_regex: tuple[int, ...]
    repartition_source_topics: tuple[int, ...]


class Subtopology(NamedTuple):
    subtopology_id: str
    source_topics: tuple[str, ...]
    source_topic_regex: tuple[str, ...]
    changelogs: tuple[InternalTopic, ...]
    repartition_sinks: tuple[str, ...]
    repartition_sources: tuple[InternalTopic, ...]
    copartition_groups: tuple[CopartitionGroup, ...]

    @property
    def inputs(self) -> list[str]:
        return [*self.source_topics, *(topic.name for topic in self.repartition_sources)]


class Topology(NamedTuple):
    """A topology. `subtopologies` is keyed by id, in the order in which the member sent them."""

    epoch: int
    subtopologies: Mapping[str, Subtopology]

    @property
    def required_topics(self) -> frozenset[str]:
        return frozenset(
            name
            for subtopology in self.subtopologies.values()
            for name in (*subtopology.inputs, *(topic.name for topic in subtopology.changelogs))
        )

    def reader_of(self, topic: str) -> Subtopology | None:
        """Returns the subtopology that reads `topic`, or None."""
        return next((subtopology for subtopology in self.subtopologies.values() if topic in subtopology.inputs), None)


def topology_from(requested: Any) -> Topology:
    """Converts the topology of a heartbeat or record. Raises KafkaError for a negative epoch or duplicate ids."""
    entries = {subtopology.subtopology_id: _subtopology(subtopology) for subtopology in requested.subtopologies}
    if requested.epoch < 0 or len(entries) != len(requested.subtopologies):
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)
    return Topology(requested.epoch, entries)


def named_topics(topology: HeartbeatTopology) -> list[str]:
    """Returns the distinct source, repartition and changelog topics of the topology."""
    names: dict[str, None] = {}
    for subtopology in topology.subtopologies:
        names.update(dict.fromkeys((*subtopology.source_topics, *subtopology.repartition_sink_topics)))
        names.update(
            (topic.name, None)
            for topic in (*subtopology.repartition_source_topics, *subtopology.state_changelog_topics)
        )
    return list(names)


def sizes(topology: HeartbeatTopology) -> Iterator[int]:
    """Yields the number of topics, regexes and copartition groups of each subtopology."""
    return (
        len(subtopology.source_topics)
        + len(subtopology.source_topic_regex)
        + len(subtopology.state_changelog_topics)
        + len(subtopology.repartition_sink_topics)
        + len(subtopology.repartition_source_topics)
        + len(subtopology.copartition_groups)
        for subtopology in topology.subtopologies
    )


def _subtopology(entry: Any) -> Subtopology:
    return Subtopology(
        entry.subtopology_id,
        tuple(entry.source_topics),
        tuple(entry.source_topic_regex),
        _internal(entry.state_changelog_topics),
        tuple(entry.repartition_sink_topics),
        _internal(entry.repartition_source_topics),
        tuple(
            CopartitionGroup(
                tuple(group.source_topics), tuple(group.source_topic_regex), tuple(group.repartition_source_topics)
            )
            for group in entry.copartition_groups
        ),
    )


def _internal(entries: Iterable[Any]) -> tuple[InternalTopic, ...]:
    return tuple(
        InternalTopic(
            entry.name,
            entry.partitions,
            entry.replication_factor,
            tuple((config.key, config.value) for config in entry.topic_configs or ()),
        )
        for entry in entries
    )
