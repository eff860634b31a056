"""Which partitions the processes of an application serve, for interactive queries (EndpointToPartitionsManager)."""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash
from pykbroker.broker.coordinator.group.streams.configured_topology import ConfiguredSubtopology, ConfiguredTopology
from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
from pykbroker.broker.coordinator.group.streams.member import StreamsMember
from pykbroker.broker.coordinator.group.streams.tasks import in_heartbeat_order
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.streams_group_heartbeat import Endpoint, EndpointToPartitions, TopicPartition

if TYPE_CHECKING:
    from pykbroker.broker.metadata.topics import TopicsImage


def endpoint_partitions(
    group: StreamsGroup, updated: StreamsMember, topology: ConfiguredTopology, topics: TopicsImage
) -> list[EndpointToPartitions]:
    """Returns the partitions that each member with an endpoint serves. The member `updated` comes last.

    Several members may have the same endpoint. None serves partitions while topics are missing. Raises KafkaError.
    """
    members = group.with_member(updated)
    del members[updated.member_id]
    return [
        _endpoint_entry(member, topology, topics)
        for member in (*members.values(), updated)
        if member.user_endpoint is not None
    ]


def _endpoint_entry(member: StreamsMember, topology: ConfiguredTopology, topics: TopicsImage) -> EndpointToPartitions:
    endpoint = member.user_endpoint
    assert endpoint is not None
    address = Endpoint(host=endpoint.host, port=endpoint.port)
    if topology.subtopologies is None:  # Kafka 4.4 fails with UNKNOWN_SERVER_ERROR
        return EndpointToPartitions(user_endpoint=address)
    held = member.held
    replicas = {
        key: held.standby.get(key, frozenset()) | held.warmup.get(key, frozenset())
        for key in held.standby.keys() | held.warmup.keys()
    }
    return EndpointToPartitions(
        user_endpoint=address,
        active_partitions=_partitions(held.active, topology.subtopologies, topics),
        standby_partitions=_partitions(replicas, topology.subtopologies, topics),
    )


def _partitions(
    tasks: Mapping[str, Iterable[int]], subtopologies: Mapping[str, ConfiguredSubtopology], topics: TopicsImage
) -> list[TopicPartition]:
    entries = []
    for key in in_heartbeat_order(tasks):
        subtopology = subtopologies.get(key)
        if subtopology is None:
            raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)
        names = subtopology.source_topics | subtopology.repartition_sources.keys()
        for name in java_order(names, string_hash, grown_table(len(names))):
            topic = topics.get(name)
            if topic is None:
                raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)
            # A topic may have fewer partitions than there are tasks.
            partitions = sorted(partition for partition in tasks[key] if partition < len(topic.partitions))
            if partitions:
                entries.append(TopicPartition(topic=name, partitions=partitions))
    return entries
