"""Builds the StreamsGroupDescribe entry from a group's committed state (StreamsGroup.asDescribedGroup)."""

from collections.abc import Iterable, Mapping

from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash
from pykbroker.broker.coordinator.group.streams.configured_topology import (
    ConfiguredInternalTopic,
    ConfiguredSubtopology,
    ConfiguredTopology,
)
from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
from pykbroker.broker.coordinator.group.streams.member import StreamsMember
from pykbroker.broker.coordinator.group.streams.task_offsets import Offsets, TaskOffsets
from pykbroker.broker.coordinator.group.streams.tasks import Tasks
from pykbroker.broker.coordinator.group.streams.topology import InternalTopic
from pykbroker.broker.coordinator.group.streams.topology import Subtopology as ToldSubtopology
from pykbroker.broker.coordinator.group.streams.topology import Topology as ToldTopology
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.streams_group_describe import (
    Assignment,
    DescribedGroup,
    Endpoint,
    KeyValue,
    Member,
    Subtopology,
    TaskIds,
    TaskOffset,
    TopicInfo,
    Topology,
)


def described_streams(group: StreamsGroup, assignor: str) -> DescribedGroup:
    """Describes the group. `assignor` is the name of its task assignor.

    Raises KafkaError UNKNOWN_SERVER_ERROR if the topology record is missing, as Kafka does.
    """
    epochs, members = group.committed_epochs, group.committed_members()
    return DescribedGroup(
        group_id=group.group_id,
        group_state=group.committed_state,
        group_epoch=epochs.group,
        assignment_epoch=epochs.assignment,
        topology=_topology(group),
        members=[_member(member, group) for member in members],
        assignor_name=assignor,
    )


def _topology(group: StreamsGroup) -> Topology:
    """Describes the topology, with resolved partition counts once all its topics exist."""
    configured = group.configured_topology()
    if configured is not None and configured.is_ready:
        return _configured(configured)
    topology = group.committed_topology
    if topology is None:
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)
    return _declared_topology(topology)


def _configured(topology: ConfiguredTopology) -> Topology:
    entries = topology.subtopologies or {}
    return Topology(
        epoch=topology.epoch, subtopologies=[_configured_subtopology(key, entry) for key, entry in entries.items()]
    )


def _configured_subtopology(key: str, entry: ConfiguredSubtopology) -> Subtopology:
    return Subtopology(
        subtopology_id=key,
        source_topics=sorted(entry.source_topics),
        repartition_sink_topics=sorted(entry.repartition_sinks),
        repartition_source_topics=_topics(entry.repartition_sources.values(), hashed=True),
        state_changelog_topics=_topics(entry.changelogs.values(), hashed=True),
    )


def _declared_topology(topology: ToldTopology) -> Topology:
    entries = topology.subtopologies
    return Topology(
        epoch=topology.epoch, subtopologies=[_declared_subtopology(entries[key]) for key in sorted(entries)]
    )


def _declared_subtopology(entry: ToldSubtopology) -> Subtopology:
    return Subtopology(
        subtopology_id=entry.subtopology_id,
        source_topics=sorted(entry.source_topics),
        repartition_sink_topics=sorted(entry.repartition_sinks),
        repartition_source_topics=_topics(entry.repartition_sources, hashed=False),
        state_changelog_topics=_topics(entry.changelogs, hashed=False),
    )


def _topics(topics: Iterable[InternalTopic | ConfiguredInternalTopic], *, hashed: bool) -> list[TopicInfo]:
    """Describes topics, sorted by name. With `hashed`, configs are in Java's HashMap order, else in request order."""
    return [
        TopicInfo(
            name=topic.name,
            partitions=topic.partitions,
            replication_factor=topic.replication_factor,
            topic_configs=_configs(topic.configs, hashed),
        )
        for topic in sorted(topics)
    ]


def _configs(configs: tuple[tuple[str, str], ...], hashed: bool) -> list[KeyValue]:
    values = dict(configs)
    keys = java_order(values, string_hash, grown_table(len(values))) if hashed else list(values)
    return [KeyValue(key=key, value=values[key]) for key in keys]


def _member(member: StreamsMember, group: StreamsGroup) -> Member:
    target = group.targets.committed_get(member.member_id)
    offsets = group.task_offsets.get(member.member_id) or TaskOffsets()
    endpoint = member.user_endpoint
    held = member.held
    tags = dict(member.client_tags)
    return Member(
        member_id=member.member_id,
        member_epoch=member.epoch,
        instance_id=member.instance_id,
        rack_id=member.rack_id,
        client_id=member.client_id,
        client_host=member.client_host,
        topology_epoch=member.topology_epoch,
        process_id=member.process_id,
        user_endpoint=None if endpoint is None else Endpoint(host=endpoint.host, port=endpoint.port),
        client_tags=[
            KeyValue(key=key, value=tags[key]) for key in java_order(tags, string_hash, grown_table(len(tags)))
        ],
        task_offsets=_offsets(offsets.current),
        task_end_offsets=_offsets(offsets.end),
        assignment=_assignment(held.active, held.standby, held.warmup),
        target_assignment=_assignment(*(target or Tasks())),
    )


def _offsets(offsets: Offsets) -> list[TaskOffset]:
    return [
        TaskOffset(subtopology_id=key, partition=partition, offset=offset)
        for key, entries in sorted(offsets.items())
        for partition, offset in sorted(entries.items())
    ]


def _assignment(
    active: Mapping[str, Iterable[int]], standby: Mapping[str, Iterable[int]], warmup: Mapping[str, Iterable[int]]
) -> Assignment:
    return Assignment(
        active_tasks=_task_entries(active), standby_tasks=_task_entries(standby), warmup_tasks=_task_entries(warmup)
    )


def _task_entries(tasks: Mapping[str, Iterable[int]]) -> list[TaskIds]:
    return [TaskIds(subtopology_id=key, partitions=sorted(tasks[key])) for key in sorted(tasks)]
