"""DescribeTopicPartitions (75): describes partitions and their ELR in pages, sorted by topic name. KIP-966."""

from functools import partial

from pykbroker.broker.handlers.authorization import authorized_operations, may
from pykbroker.broker.handlers.cluster_view import leader_of, offline_replicas
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topic_names import is_internal, why_invalid
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.broker.pending import compute, pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import REMOVAL_CLIENT_ID
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_topic_partitions import (
    Cursor,
    DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
)


async def handle(
    broker: Services, ctx: RequestContext, request: DescribeTopicPartitionsRequest
) -> DescribeTopicPartitionsResponse:
    """Raises KafkaError."""
    image = broker.image
    names, first = await compute(partial(requested_topics, image, request), len(request.topics))
    remaining = max(min(broker.config.max_request_partition_size_limit, request.response_partition_limit), 1)
    response = DescribeTopicPartitionsResponse()
    hidden: list[DescribeTopicPartitionsResponseTopic] = []
    for number, name in enumerate(names, 1):
        await pause_after(number)
        if not may(broker, ctx, AclOperation.DESCRIBE, ResourceType.TOPIC, name, is_requested=bool(request.topics)):
            if request.topics:
                hidden.append(hidden_topic(name))
            continue
        if not remaining:
            response.next_cursor = Cursor(topic_name=name, partition_index=0)
            break
        topic = image.topics.get(name)
        if topic is None:
            response.topics.append(unknown_topic(broker, ctx, name))
            continue
        start = first if request.cursor is not None and name == request.cursor.topic_name else 0
        end = min(len(topic.partitions), start + remaining)
        response.topics.append(topic_entry(broker, ctx, image, topic, start, end))
        if end < len(topic.partitions):
            response.next_cursor = Cursor(topic_name=name, partition_index=end)
            break
        remaining -= max(end - start, 0)
    response.topics += hidden
    return response


def requested_topics(image: MetadataImage, request: DescribeTopicPartitionsRequest) -> tuple[list[str], int]:
    """Returns the sorted topic names from the cursor onwards, and the cursor's partition. Raises KafkaError."""
    names = {topic.name for topic in request.topics} if request.topics else set(image.topics.by_name)
    cursor = request.cursor
    if cursor is None:
        return sorted(names), 0
    names = {name for name in names if name >= cursor.topic_name}
    if request.topics and cursor.topic_name not in names:
        raise KafkaError(
            ErrorCode.INVALID_REQUEST,
            f"DescribeTopicPartitionsRequest topic list should contain the cursor topic: {cursor.topic_name}",
        )
    if cursor.partition_index < 0:
        raise KafkaError(
            ErrorCode.INVALID_REQUEST,
            f"DescribeTopicPartitionsRequest cursor partition must be valid: {cursor}",
        )
    return sorted(names), cursor.partition_index


def unknown_topic(broker: Services, ctx: RequestContext, name: str) -> DescribeTopicPartitionsResponseTopic:
    return DescribeTopicPartitionsResponseTopic(
        error_code=ErrorCode.INVALID_TOPIC_EXCEPTION if why_invalid(name) else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        name=name,
        is_internal=is_internal(name),
        topic_authorized_operations=authorized_operations(broker, ctx, ResourceType.TOPIC, name),
    )


def hidden_topic(name: str) -> DescribeTopicPartitionsResponseTopic:
    """Returns the entry for a denied topic. It does not reveal whether the topic exists."""
    return DescribeTopicPartitionsResponseTopic(error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED, name=name)


def topic_entry(
    broker: Services, ctx: RequestContext, image: MetadataImage, topic: TopicImage, start: int, end: int
) -> DescribeTopicPartitionsResponseTopic:
    return DescribeTopicPartitionsResponseTopic(
        name=topic.name,
        topic_id=topic.id,
        is_internal=is_internal(topic.name),
        partitions=[partition_entry(ctx, image, topic, index) for index in range(start, end)],
        topic_authorized_operations=authorized_operations(broker, ctx, ResourceType.TOPIC, topic.name),
    )


def partition_entry(
    ctx: RequestContext, image: MetadataImage, topic: TopicImage, index: int
) -> DescribeTopicPartitionsResponsePartition:
    partition = topic.partitions[index]
    last_known = list(partition.last_known_elr)
    if ctx.client_id == REMOVAL_CLIENT_ID:  # Kafka forgets the last leader at the next election
        last_known = sorted({*last_known, *image.topics.passed_over.get((topic.id, index), ())})
    return DescribeTopicPartitionsResponsePartition(
        partition_index=index,
        leader_id=leader_of(ctx, image, partition),
        leader_epoch=partition.leader_epoch,
        replica_nodes=list(partition.replicas),
        isr_nodes=list(partition.isr),
        eligible_leader_replicas=list(partition.elr),
        last_known_elr=last_known,
        offline_replicas=offline_replicas(ctx, image, partition),
    )


def error_response(
    request: DescribeTopicPartitionsRequest, error: KafkaError, version: int
) -> DescribeTopicPartitionsResponse:
    """Sets the error on every topic (DescribeTopicPartitionsRequest.getErrorResponse)."""
    return DescribeTopicPartitionsResponse(
        topics=[
            DescribeTopicPartitionsResponseTopic(error_code=error.code, name=topic.name) for topic in request.topics
        ]
    )
