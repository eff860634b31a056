"""SyncGroup (14): distributes the group leader's assignment to the members. KIP-345, 559. Kafka: handleSyncGroup."""

from pykbroker.broker.coordinator.group.member_history import note_sync
from pykbroker.broker.handlers.authorization import require
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse

NEEDS = ("coordinator.services_loop",)
FIRST_VERSION_WITH_PROTOCOL = 5


async def handle(broker: Services, ctx: RequestContext, request: SyncGroupRequest) -> SyncGroupResponse:
    """Raises KafkaError."""
    missing = request.protocol_type is None or request.protocol_name is None
    if missing and ctx.api_version >= FIRST_VERSION_WITH_PROTOCOL:
        raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    require(broker, ctx, AclOperation.READ, ResourceType.GROUP, request.group_id)
    response = await broker.groups.sync_group(ctx, request)
    note_sync(ctx, request, response, broker.clock.monotonic())
    return response
