"""ListGroups (16): the groups of this broker, by state and type. KIP-518, 848. Kafka: handleListGroupsRequest."""

from operator import attrgetter

from pykbroker.broker.handlers.authorization import split
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse

NEEDS = ("coordinator.services_loop",)


async def handle(broker: Services, ctx: RequestContext, request: ListGroupsRequest) -> ListGroupsResponse:
    """Lists all groups if the client may describe the cluster, otherwise only the groups that it may describe."""
    response = await broker.groups.list_groups(ctx, request)
    if broker.authorizer is None:
        return response
    response.groups, _ = await split(
        broker,
        ctx,
        AclOperation.DESCRIBE,
        ResourceType.GROUP,
        response.groups,
        attrgetter("group_id"),
        is_requested=False,
        or_cluster=AclOperation.DESCRIBE,
    )
    return response
