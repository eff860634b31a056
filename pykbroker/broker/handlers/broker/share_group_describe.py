"""ShareGroupDescribe (77): state, members and assignments of share groups. KIP-932.

Kafka: KafkaApis.handleShareGroupDescribe.
"""

from collections.abc import Iterator

from pykbroker.broker.handlers.authorization import split
from pykbroker.broker.handlers.group_members import (
    HIDDEN_TOPICS_MESSAGE,
    hide_unauthorized_groups,
    set_authorized_operations,
)
from pykbroker.broker.handlers.share_protocol import require_share_protocol
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.share_group_describe import (
    DescribedGroup,
    ShareGroupDescribeRequest,
    ShareGroupDescribeResponse,
)

NEEDS = ("share.share_services_loop", "coordinator.group.share.describe")


async def handle(
    broker: Services, ctx: RequestContext, request: ShareGroupDescribeRequest
) -> ShareGroupDescribeResponse:
    """Raises KafkaError."""
    require_share_protocol(broker)
    allowed, rejected = await split(broker, ctx, AclOperation.DESCRIBE, ResourceType.GROUP, request.group_ids, str)
    groups = await broker.share_groups.describe(allowed)
    if request.include_authorized_operations:
        await set_authorized_operations(broker, ctx, groups)
    groups = await hide_unauthorized_groups(broker, ctx, groups, _topics, _hidden_topics_error)
    return ShareGroupDescribeResponse(groups=[*map(_error_entry, rejected), *groups])


def _error_entry(group_id: str) -> DescribedGroup:
    return DescribedGroup(group_id=group_id, error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED)


def _hidden_topics_error(group: DescribedGroup) -> DescribedGroup:
    """Returns the error entry that replaces a group if the client may not describe all its assigned topics."""
    return DescribedGroup(
        group_id=group.group_id, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED, error_message=HIDDEN_TOPICS_MESSAGE
    )


def _topics(group: DescribedGroup) -> Iterator[str]:
    for member in group.members:
        yield from (entry.topic_name for entry in member.assignment.topic_partitions)


def error_response(request: ShareGroupDescribeRequest, error: KafkaError, version: int) -> ShareGroupDescribeResponse:
    return ShareGroupDescribeResponse(
        groups=[DescribedGroup(group_id=group_id, error_code=error.code) for group_id in request.group_ids]
    )
