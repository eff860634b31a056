"""OffsetForLeaderEpoch (23): returns the end offset of a leader epoch. KIP-101, KIP-320."""

from pykbroker.broker.handlers.authorization import denied_names
from pykbroker.broker.pending import pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.offset_for_leader_epoch import (
    EpochEndOffset,
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition,
    OffsetForLeaderTopicResult,
)


async def handle(
    broker: Services, ctx: RequestContext, request: OffsetForLeaderEpochRequest
) -> OffsetForLeaderEpochResponse:
    """Returns the end offsets. Requires DESCRIBE on each topic, or CLUSTER_ACTION on the cluster."""
    response = OffsetForLeaderEpochResponse()
    names = (topic.topic for topic in request.topics)
    hidden = await denied_names(
        broker, ctx, AclOperation.DESCRIBE, ResourceType.TOPIC, names, or_cluster=AclOperation.CLUSTER_ACTION
    )
    count = 0
    for topic in request.topics:
        result = OffsetForLeaderTopicResult(topic=topic.topic)
        response.topics.append(result)
        count += 1
        await pause_after(count)
        for requested in topic.partitions:
            result.partitions.append(
                EpochEndOffset(partition=requested.partition, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED)
                if topic.topic in hidden
                else end_offset(broker, topic.topic, requested)
            )
            count += 1
            await pause_after(count)
    return response


def end_offset(broker: Services, topic: str, requested: OffsetForLeaderPartition) -> EpochEndOffset:
    try:
        partition = broker.replicas.partition(TopicPartition(topic, requested.partition))
        epoch, offset = partition.last_offset_for_epoch(requested.current_leader_epoch, requested.leader_epoch)
    except KafkaError as error:
        return EpochEndOffset(partition=requested.partition, error_code=error.code)
    return EpochEndOffset(partition=requested.partition, leader_epoch=epoch, end_offset=offset)


def error_response(
    request: OffsetForLeaderEpochRequest, error: KafkaError, version: int
) -> OffsetForLeaderEpochResponse:
    """Sets the error on every partition (OffsetsForLeaderEpochRequest.getErrorResponse)."""
    return OffsetForLeaderEpochResponse(
        topics=[
            OffsetForLeaderTopicResult(
                topic=topic.topic,
                partitions=[EpochEndOffset(partition=p.partition, error_code=error.code) for p in topic.partitions],
            )
            for topic in request.topics
        ]
    )
