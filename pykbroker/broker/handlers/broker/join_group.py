"""JoinGroup (11): a member joins or rejoins a classic group. KIP-345, 394, 559, 814. Kafka: handleJoinGroupRequest."""

from pykbroker.broker.coordinator.group.member_history import note_join
from pykbroker.broker.handlers.authorization import require
from pykbroker.broker.handlers.coordinator_start import wait_for_group_coordinator
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupResponse

NEEDS = ("coordinator.services_loop",)
FIRST_VERSION_WITH_NULL_PROTOCOL = 7


async def handle(broker: Services, ctx: RequestContext, request: JoinGroupRequest) -> JoinGroupResponse:
    """Raises KafkaError."""
    require(broker, ctx, AclOperation.READ, ResourceType.GROUP, request.group_id)
    note_join(ctx, request, request.member_id)
    await wait_for_group_coordinator(broker, request.group_id)
    response = await broker.groups.join_group(ctx, request)
    note_join(ctx, request, response.member_id)
    return _in_version(response, ctx.api_version)


def error_response(request: JoinGroupRequest, error: KafkaError, version: int) -> JoinGroupResponse:
    return _in_version(JoinGroupResponse(error_code=error.code), version)


def _in_version(response: JoinGroupResponse, version: int) -> JoinGroupResponse:
    """Encodes a missing protocol name as null in newer versions and as an empty string in older ones."""
    response.protocol_name = response.protocol_name or (None if version >= FIRST_VERSION_WITH_NULL_PROTOCOL else "")
    return response
