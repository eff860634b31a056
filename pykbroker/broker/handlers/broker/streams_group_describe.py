"""StreamsGroupDescribe (89): state, topology, members and tasks of streams groups. KIP-1071, KIP-1331.

Kafka: KafkaApis.handleStreamsGroupDescribe.
"""

from collections.abc import Iterator
from typing import Final

from pykbroker.broker.handlers.authorization import split
from pykbroker.broker.handlers.group_members import hide_unauthorized_groups, set_authorized_operations
from pykbroker.broker.handlers.streams_protocol import require_streams_protocol
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.streams_group_describe import (
    DescribedGroup,
    StreamsGroupDescribeRequest,
    StreamsGroupDescribeResponse,
)

NEEDS = ("coordinator.services_loop",)
# The value of the topology description status for "no description is stored".
_NOT_STORED: Final = 1
_HIDDEN_TOPICS_MESSAGE: Final = "The described group uses topics that the client is not authorized to describe."


async def handle(
    broker: Services, ctx: RequestContext, request: StreamsGroupDescribeRequest
) -> StreamsGroupDescribeResponse:
    """Raises KafkaError."""
    require_streams_protocol(broker)
    allowed, rejected = await split(broker, ctx, AclOperation.DESCRIBE, ResourceType.GROUP, request.group_ids, str)
    groups = await broker.groups.describe_streams_groups(allowed)
    if request.include_authorized_operations:
        await set_authorized_operations(broker, ctx, groups)
    if request.include_topology_description:
        for group in groups:
            if not group.error_code:
                group.topology_description_status = _NOT_STORED
    groups = await hide_unauthorized_groups(broker, ctx, groups, _topics, _hidden_topics_error)
    return StreamsGroupDescribeResponse(groups=[*map(_error_entry, rejected), *groups])


def _error_entry(group_id: str) -> DescribedGroup:
    return DescribedGroup(group_id=group_id, error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED)


def _hidden_topics_error(group: DescribedGroup) -> DescribedGroup:
    """Returns the error entry that replaces a group if the client may not describe all topics of its topology."""
    return DescribedGroup(
        group_id=group.group_id, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED, error_message=_HIDDEN_TOPICS_MESSAGE
    )


def _topics(group: DescribedGroup) -> Iterator[str]:
    for entry in group.topology.subtopologies or () if group.topology is not None else ():
        yield from entry.source_topics
        yield from entry.repartition_sink_topics
        yield from (topic.name for topic in (*entry.repartition_source_topics, *entry.state_changelog_topics))


def error_response(
    request: StreamsGroupDescribeRequest, error: KafkaError, version: int
) -> StreamsGroupDescribeResponse:
    return StreamsGroupDescribeResponse(
        groups=[DescribedGroup(group_id=group_id, error_code=error.code) for group_id in request.group_ids]
    )
