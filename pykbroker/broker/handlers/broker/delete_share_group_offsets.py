"""DeleteShareGroupOffsets (92): deletes an empty share group's offsets for the given topics. KIP-932.

Kafka: KafkaApis.handleDeleteShareGroupOffsetsRequest.
"""

from operator import attrgetter

from pykbroker.broker.coordinator.group.share.errors import message_for
from pykbroker.broker.handlers.authorization import refusal, require, split
from pykbroker.broker.handlers.share_protocol import require_share_protocol
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.messages.delete_share_group_offsets import (
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse,
    DeleteShareGroupOffsetsResponseTopic,
)

NEEDS = ("share.share_services_loop", "coordinator.group.share.heartbeat")


async def handle(
    broker: Services, ctx: RequestContext, request: DeleteShareGroupOffsetsRequest
) -> DeleteShareGroupOffsetsResponse:
    """Raises KafkaError."""
    require_share_protocol(broker)
    require(broker, ctx, AclOperation.DELETE, ResourceType.GROUP, request.group_id)
    allowed, rejected = await split(
        broker, ctx, AclOperation.READ, ResourceType.TOPIC, request.topics, attrgetter("topic_name")
    )
    request.topics = allowed
    deleted = await broker.share_groups.delete_offsets(request)
    error = refusal(ResourceType.TOPIC)
    hidden = [
        DeleteShareGroupOffsetsResponseTopic(
            topic_name=topic.topic_name, error_code=error.code, error_message=error.message
        )
        for topic in rejected
    ]
    return DeleteShareGroupOffsetsResponse(responses=[*hidden, *deleted])


def error_response(
    request: DeleteShareGroupOffsetsRequest, error: KafkaError, version: int
) -> DeleteShareGroupOffsetsResponse:
    return DeleteShareGroupOffsetsResponse(
        error_code=error.code, error_message=error.message or message_for(error.code)
    )
