"""DescribeGroups (15): state and members of classic groups. KIP-345, 430, 1043. Kafka: handleDescribeGroupsRequest."""

from pykbroker.broker.handlers.authorization import split
from pykbroker.broker.handlers.group_members import set_authorized_operations
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_groups import DescribedGroup, DescribeGroupsRequest, DescribeGroupsResponse

NEEDS = ("coordinator.services_loop",)
FIRST_VERSION_WITH_OPERATIONS = 3
_CONFIG_OPERATIONS = 1 << AclOperation.DESCRIBE_CONFIGS | 1 << AclOperation.ALTER_CONFIGS


async def handle(broker: Services, ctx: RequestContext, request: DescribeGroupsRequest) -> DescribeGroupsResponse:
    allowed, rejected = await split(broker, ctx, AclOperation.DESCRIBE, ResourceType.GROUP, request.groups, str)
    groups = await broker.groups.describe_groups(ctx, allowed)
    behaviours = broker.config.release.behaviours if broker.config.release is not None else frozenset()
    if "hidden_assignments" in behaviours:
        for member in (member for group in groups if group.group_state != "Stable" for member in group.members):
            member.member_assignment = b""
    if request.include_authorized_operations and ctx.api_version >= FIRST_VERSION_WITH_OPERATIONS:
        await set_authorized_operations(broker, ctx, groups)
        if "old_group_coordinator" in behaviours:
            for group in groups:
                group.authorized_operations &= ~_CONFIG_OPERATIONS
    return DescribeGroupsResponse(groups=[*map(_error_entry, rejected), *groups])


def _error_entry(group_id: str) -> DescribedGroup:
    return DescribedGroup(group_id=group_id, error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED)


def error_response(request: DescribeGroupsRequest, error: KafkaError, version: int) -> DescribeGroupsResponse:
    return DescribeGroupsResponse(
        groups=[DescribedGroup(group_id=group_id, error_code=error.code) for group_id in request.groups]
    )
