"""ConsumerGroupDescribe (69): state, members and assignments of consumer groups. KIP-848.

Kafka: KafkaApis.handleConsumerGroupDescribe.
"""

from collections.abc import Iterator

from pykbroker.broker.handlers.authorization import split
from pykbroker.broker.handlers.consumer_protocol import require_consumer_protocol
from pykbroker.broker.handlers.group_members import (
    HIDDEN_TOPICS_MESSAGE,
    hide_unauthorized_groups,
    set_authorized_operations,
)
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.consumer_group_describe import (
    ConsumerGroupDescribeRequest,
    ConsumerGroupDescribeResponse,
    DescribedGroup,
)

NEEDS = ("coordinator.services_loop",)


async def handle(
    broker: Services, ctx: RequestContext, request: ConsumerGroupDescribeRequest
) -> ConsumerGroupDescribeResponse:
    """Raises KafkaError."""
    require_consumer_protocol(broker)
    allowed, rejected = await split(broker, ctx, AclOperation.DESCRIBE, ResourceType.GROUP, request.group_ids, str)
    groups = await broker.groups.describe_consumer_groups(allowed)
    if request.include_authorized_operations:
        await set_authorized_operations(broker, ctx, groups)
    groups = await hide_unauthorized_groups(broker, ctx, groups, _topics, _hidden_topics_error)
    return ConsumerGroupDescribeResponse(groups=[*map(_error_entry, rejected), *groups])


def _error_entry(group_id: str) -> DescribedGroup:
    return DescribedGroup(group_id=group_id, error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED)


def _hidden_topics_error(group: DescribedGroup) -> DescribedGroup:
    """Returns the error entry that replaces a group if the client may not describe all its assigned topics."""
    return DescribedGroup(
        group_id=group.group_id, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED, error_message=HIDDEN_TOPICS_MESSAGE
    )


def _topics(group: DescribedGroup) -> Iterator[str]:
    for member in group.members:
        for assignment in (member.assignment, member.target_assignment):
            yield from (entry.topic_name for entry in assignment.topic_partitions)


def error_response(
    request: ConsumerGroupDescribeRequest, error: KafkaError, version: int
) -> ConsumerGroupDescribeResponse:
    return ConsumerGroupDescribeResponse(
        groups=[DescribedGroup(group_id=group_id, error_code=error.code) for group_id in request.group_ids]
    )
