"""ShareGroupHeartbeat (76): a member of a share group joins, stays or leaves. KIP-932.

Kafka: KafkaApis.handleShareGroupHeartbeat.
"""

from pykbroker.broker.coordinator.group.member_history import note_heartbeat
from pykbroker.broker.coordinator.group.share.checks import is_member_id_valid
from pykbroker.broker.handlers.group_members import require_group, require_topics
from pykbroker.broker.handlers.share_protocol import require_share_protocol
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse

NEEDS = ("share.share_services_loop", "coordinator.group.share.heartbeat")


async def handle(
    broker: Services, ctx: RequestContext, request: ShareGroupHeartbeatRequest
) -> ShareGroupHeartbeatResponse:
    """Raises KafkaError."""
    require_share_protocol(broker)
    require_group(broker, ctx, request.group_id)
    # Skip the topic authorization if the member id is invalid, so that the client gets the error about its member id.
    if is_member_id_valid(request.member_id):
        await require_topics(broker, ctx, request.subscribed_topic_names or ())
    response = await broker.share_groups.heartbeat(ctx, request)
    note_heartbeat(ctx, request, response, broker.clock.monotonic())
    return response
