"""Heartbeat (12): keeps a classic group member's session alive. KIP-62, 345. Kafka: handleHeartbeatRequest."""

from pykbroker.handlers.authorization import require
from pykbroker.pending import NowOrLater
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pykbroker.request import RequestContext
from pykbroker.services import Services


def handle(broker: Services, ctx: RequestContext, request: HeartbeatRequest) -> NowOrLater[HeartbeatResponse]:
    """Raises KafkaError."""
    if broker.authorizer is not None:
        require(broker, ctx, AclOperation.READ, ResourceType.GROUP, request.group_id)
    return broker.groups.heartbeat(ctx, request)
