"""LeaveGroup (13): members leave, or are removed by an administrator. KIP-345, 800. Kafka: handleLeaveGroupRequest."""

from pykbroker.broker.coordinator.group.member_history import note_leave
from pykbroker.broker.handlers.authorization import require
from pykbroker.broker.handlers.large_messages import PIECE, with_entries
from pykbroker.broker.pending import give_way
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest, LeaveGroupResponse, MemberIdentity

NEEDS = ("coordinator.services_loop",)
FIRST_VERSION_WITH_MEMBERS = 3


async def handle_large(broker: Services, ctx: RequestContext, request: LeaveGroupRequest) -> LeaveGroupResponse:
    """Splits a large request into several smaller ones and yields to other tasks between them."""
    response = LeaveGroupResponse()
    for start in range(0, len(request.members) or 1, PIECE):
        piece = with_entries(request, members=request.members[start : start + PIECE])
        piece_response = await handle(broker, ctx, piece)
        if piece_response.error_code:
            return piece_response
        response.members += piece_response.members
        await give_way()
    return response


async def handle(broker: Services, ctx: RequestContext, request: LeaveGroupRequest) -> LeaveGroupResponse:
    """Raises KafkaError."""
    require(broker, ctx, AclOperation.READ, ResourceType.GROUP, request.group_id)
    if ctx.api_version >= FIRST_VERSION_WITH_MEMBERS:
        note_leave(ctx, request.group_id, request.members)
        return await broker.groups.leave_group(ctx, request)
    members = [MemberIdentity(member_id=request.member_id)]
    note_leave(ctx, request.group_id, members)
    response = await broker.groups.leave_group(ctx, LeaveGroupRequest(group_id=request.group_id, members=members))
    # Old versions have a single member, whose error becomes the top-level error.
    member_error = response.members[0].error_code if response.members else 0
    return LeaveGroupResponse(error_code=response.error_code or member_error)
