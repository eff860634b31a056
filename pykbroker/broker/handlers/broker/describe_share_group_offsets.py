"""DescribeShareGroupOffsets (90): returns the start offset and lag of share partitions. KIP-932, KIP-1226.

Kafka: KafkaApis.handleDescribeShareGroupOffsetsRequest.
"""

from operator import attrgetter

from pykbroker.broker.coordinator.errors import client_error
from pykbroker.broker.coordinator.group.share.errors import message_for
from pykbroker.broker.handlers.authorization import may, refusal, split
from pykbroker.broker.handlers.share_protocol import require_share_protocol
from pykbroker.broker.pending import SLICE, give_way
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsRequestTopic,
    DescribeShareGroupOffsetsResponse,
    DescribeShareGroupOffsetsResponseGroup,
    DescribeShareGroupOffsetsResponsePartition,
    DescribeShareGroupOffsetsResponseTopic,
)

NEEDS = ("share.share_services_loop", "coordinator.group.share.heartbeat")


async def handle(
    broker: Services, ctx: RequestContext, request: DescribeShareGroupOffsetsRequest
) -> DescribeShareGroupOffsetsResponse:
    """Raises KafkaError."""
    require_share_protocol(broker)
    response = DescribeShareGroupOffsetsResponse()
    entry_count = 0
    for group in request.groups:
        response.groups.append(await _describe(broker, ctx, group))
        # When estimating the work between yields, count a topic as four entries, because it needs a coordinator lookup.
        entry_count += 4 * (1 + len(group.topics or ()))
        if entry_count >= SLICE:
            entry_count = 0
            await give_way()
    return response


async def _describe(
    broker: Services, ctx: RequestContext, group: DescribeShareGroupOffsetsRequestGroup
) -> DescribeShareGroupOffsetsResponseGroup:
    response = DescribeShareGroupOffsetsResponseGroup(group_id=group.group_id)
    if not may(broker, ctx, AclOperation.DESCRIBE, ResourceType.GROUP, group.group_id):
        response.error_code = ErrorCode.GROUP_AUTHORIZATION_FAILED
        return response
    try:
        response.topics = await _topics(broker, ctx, group)
    except KafkaError as error:
        response.error_code = client_error(error.code)
        response.error_message = message_for(response.error_code)
    return response


async def _topics(
    broker: Services, ctx: RequestContext, group: DescribeShareGroupOffsetsRequestGroup
) -> list[DescribeShareGroupOffsetsResponseTopic]:
    """Describes the group's topics. Denied topics get an error if requested by name, and are omitted otherwise.

    Raises KafkaError.
    """
    operation, kind, name_of = AclOperation.DESCRIBE, ResourceType.TOPIC, attrgetter("topic_name")
    if group.topics is None:
        topics = await broker.share_groups.describe_offsets(group.group_id, None)
        return (await split(broker, ctx, operation, kind, topics, name_of))[0]
    allowed, rejected = await split(broker, ctx, operation, kind, group.topics, name_of)
    topics = await broker.share_groups.describe_offsets(group.group_id, allowed)
    return [*topics, *map(_error_entry, rejected)]


def _error_entry(topic: DescribeShareGroupOffsetsRequestTopic) -> DescribeShareGroupOffsetsResponseTopic:
    error = refusal(ResourceType.TOPIC)
    entries = [
        DescribeShareGroupOffsetsResponsePartition(
            partition_index=index, start_offset=-1, lag=-1, error_code=error.code, error_message=error.message
        )
        for index in topic.partitions
    ]
    return DescribeShareGroupOffsetsResponseTopic(topic_name=topic.topic_name, partitions=entries)


def error_response(
    request: DescribeShareGroupOffsetsRequest, error: KafkaError, version: int
) -> DescribeShareGroupOffsetsResponse:
    return DescribeShareGroupOffsetsResponse(
        groups=[
            DescribeShareGroupOffsetsResponseGroup(group_id=group.group_id, error_code=error.code)
            for group in request.groups
        ]
    )
