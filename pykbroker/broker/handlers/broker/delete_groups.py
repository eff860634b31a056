"""DeleteGroups (42): deletes empty groups and their offsets. KIP-229. Kafka: KafkaApis.handleDeleteGroupsRequest."""

from pykbroker.broker.handlers.authorization import split
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.delete_groups import DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse

NEEDS = ("share.share_services_loop", "coordinator.group.share.heartbeat")


async def handle(broker: Services, ctx: RequestContext, request: DeleteGroupsRequest) -> DeleteGroupsResponse:
    distinct = dict.fromkeys(request.groups_names)
    allowed, rejected = await split(broker, ctx, AclOperation.DELETE, ResourceType.GROUP, distinct, str)
    results = await broker.share_groups.delete_groups(ctx, allowed)
    code = ErrorCode.GROUP_AUTHORIZATION_FAILED
    results += [DeletableGroupResult(group_id=group_id, error_code=code) for group_id in rejected]
    return DeleteGroupsResponse(results=results)


def error_response(request: DeleteGroupsRequest, error: KafkaError, version: int) -> DeleteGroupsResponse:
    return DeleteGroupsResponse(
        results=[DeletableGroupResult(group_id=group_id, error_code=error.code) for group_id in request.groups_names]
    )
