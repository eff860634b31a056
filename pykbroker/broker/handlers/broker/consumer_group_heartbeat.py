"""ConsumerGroupHeartbeat (68): a member of a consumer group joins, stays or leaves. KIP-848.

Kafka: KafkaApis.handleConsumerGroupHeartbeat.
"""

from pykbroker.broker.coordinator.group.member_history import note_heartbeat
from pykbroker.broker.handlers.consumer_protocol import require_consumer_protocol
from pykbroker.broker.handlers.group_members import require_group, require_topics
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)

NEEDS = ("coordinator.services_loop", "coordinator.group.consumer.checks", "coordinator.group.consumer.heartbeat")


async def handle(
    broker: Services, ctx: RequestContext, request: ConsumerGroupHeartbeatRequest
) -> ConsumerGroupHeartbeatResponse:
    """Raises KafkaError."""
    require_consumer_protocol(broker)
    require_group(broker, ctx, request.group_id)
    await require_topics(broker, ctx, request.subscribed_topic_names or ())
    response = await broker.groups.consumer_group_heartbeat(ctx, request, has_fault=broker.has_fault(ctx.api_key))
    note_heartbeat(ctx, request, response, broker.clock.monotonic())
    return response
