"""AlterShareGroupOffsets (91): sets the start offsets of an empty share group. KIP-932.

Kafka: KafkaApis.handleAlterShareGroupOffsetsRequest.
"""

from functools import partial
from operator import attrgetter

from pykbroker.broker.coordinator.group.share.errors import message_for
from pykbroker.broker.handlers.authorization import require, split
from pykbroker.broker.handlers.share_protocol import require_share_protocol
from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.broker.pending import compute, up_to_many
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.alter_share_group_offsets import (
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsRequestTopic,
    AlterShareGroupOffsetsResponse,
    AlterShareGroupOffsetsResponsePartition,
    AlterShareGroupOffsetsResponseTopic,
)

Topics = list[AlterShareGroupOffsetsRequestTopic]
NEEDS = ("share.share_services_loop", "coordinator.group.share.heartbeat")


async def handle(
    broker: Services, ctx: RequestContext, request: AlterShareGroupOffsetsRequest
) -> AlterShareGroupOffsetsResponse:
    """Raises KafkaError."""
    require_share_protocol(broker)
    require(broker, ctx, AclOperation.READ, ResourceType.GROUP, request.group_id)
    allowed, hidden = await split(
        broker, ctx, AclOperation.READ, ResourceType.TOPIC, request.topics, attrgetter("topic_name")
    )
    known, rejected = await compute(
        partial(_known_and_rejected, broker.image.topics, allowed, hidden),
        up_to_many(len(topic.partitions) + 1 for topic in request.topics),
    )
    rejected += await broker.share_groups.alter_offsets(
        AlterShareGroupOffsetsRequest(group_id=request.group_id, topics=known)
    )
    return AlterShareGroupOffsetsResponse(responses=rejected)


def _known_and_rejected(
    topics: TopicsImage, allowed: Topics, hidden: Topics
) -> tuple[Topics, list[AlterShareGroupOffsetsResponseTopic]]:
    """Returns the topics to alter, and error entries for the unknown and denied topics."""
    known = [topic for topic in allowed if topic.topic_name in topics]
    rejected = [_error_entry(topics, topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED) for topic in hidden]
    rejected += [
        _error_entry(topics, topic, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        for topic in allowed
        if topic.topic_name not in topics
    ]
    return known, rejected


def _error_entry(
    topics: TopicsImage, topic: AlterShareGroupOffsetsRequestTopic, code: ErrorCode
) -> AlterShareGroupOffsetsResponseTopic:
    """Returns the topic's error entry. As in Kafka, it includes the topic id even if the client is not authorized."""
    known = topics.get(topic.topic_name)
    return AlterShareGroupOffsetsResponseTopic(
        topic_name=topic.topic_name,
        topic_id=ZERO_UUID if known is None else known.id,
        partitions=[
            AlterShareGroupOffsetsResponsePartition(
                partition_index=partition.partition_index, error_code=code, error_message=message_for(code)
            )
            for partition in topic.partitions
        ],
    )


def error_response(
    request: AlterShareGroupOffsetsRequest, error: KafkaError, version: int
) -> AlterShareGroupOffsetsResponse:
    return AlterShareGroupOffsetsResponse(error_code=error.code, error_message=error.message or message_for(error.code))
