"""A topology resolved against the existing topics: its task counts and missing topics (ConfiguredTopology)."""

from collections.abc import Mapping
from enum import IntEnum
from typing import NamedTuple


class Status(IntEnum):
    """The status codes in a heartbeat response (StreamsGroupHeartbeatResponse.Status)."""

    STALE_TOPOLOGY = 0
    MISSING_SOURCE_TOPICS = 1
    INCORRECTLY_PARTITIONED_TOPICS = 2
    MISSING_INTERNAL_TOPICS = 3
    SHUTDOWN_APPLICATION = 4
    ASSIGNMENT_DELAYED = 5
    MISSING_CLIENT_TAGS = 6  # since API version 1


class ConfiguredInternalTopic(NamedTuple):
    """An internal topic with its partition count resolved. A `replication_factor` of 0 means the broker's default."""

    name: str
    partitions: int
    replication_factor: int
    configs: tuple[tuple[str, str], ...]


class ConfiguredSubtopology(NamedTuple):
    tasks: int
    source_topics: frozenset[str]
    repartition_sources: Mapping[str, ConfiguredInternalTopic]
    repartition_sinks: frozenset[str]
    changelogs: Mapping[str, ConfiguredInternalTopic]

    @property
    def internal_topics(self) -> list[ConfiguredInternalTopic]:
        return [*self.repartition_sources.values(), *self.changelogs.values()]


class ConfiguredTopology(NamedTuple):
    """A resolved topology. `problem` explains why no task can run yet.

    `subtopologies` is sorted by id, or None if source topics are missing or topics are incorrectly partitioned.
    """

    epoch: int
    subtopologies: Mapping[str, ConfiguredSubtopology] | None
    to_create: Mapping[str, ConfiguredInternalTopic]
    problem: tuple[Status, str] | None

    @property
    def is_ready(self) -> bool:
        return self.problem is None
