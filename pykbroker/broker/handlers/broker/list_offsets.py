"""ListOffsets (2): looks up the earliest or latest offset, or an offset by timestamp. KIP-79, KIP-734, KIP-1005."""

from pykbroker.broker.handlers.authorization import denied_names
from pykbroker.broker.pending import pause_after
from pykbroker.broker.replica.list_offsets import is_supported, offset_for, segment_offsets
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsPartitionResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)
from pykbroker.protocol.sentinels import LATEST, READ_COMMITTED

LEADER_EPOCH_FROM = 4
OFFSET_NOT_AVAILABLE_FROM = 5


async def handle(broker: Services, ctx: RequestContext, request: ListOffsetsRequest) -> ListOffsetsResponse:
    """Raises KafkaError for an unknown isolation level."""
    if not 0 <= request.isolation_level <= READ_COMMITTED:
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, f"Unknown isolation level {request.isolation_level}")
    if ctx.empty_fetches is not None:
        ctx.empty_fetches.on_offset_lookup()
    if ctx.history is not None:
        ctx.history.max_fetched = 0  # the client may be about to start with other partitions
    requested: dict[str, dict[int, ListOffsetsPartition]] = {}
    duplicates: set[tuple[str, int]] = set()
    count = 0
    for topic in request.topics:
        partitions = requested.setdefault(topic.name, {})
        for partition in topic.partitions:
            if partition.partition_index in partitions:
                duplicates.add((topic.name, partition.partition_index))
            partitions[partition.partition_index] = partition
            count += 1
            await pause_after(count)
    hidden = await denied_names(broker, ctx, AclOperation.DESCRIBE, ResourceType.TOPIC, requested)
    response = ListOffsetsResponse()
    for name, partitions in requested.items():
        topic_entry = ListOffsetsTopicResponse(name=name)
        response.topics.append(topic_entry)
        count += 1
        await pause_after(count)
        for index, partition in partitions.items():
            if name in hidden:
                entry = failed(index, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            elif ctx.api_version == 0:
                entry = list_segment_offsets(broker, request, name, partition)
            elif (name, index) in duplicates:
                entry = failed(index, ErrorCode.INVALID_REQUEST)
            else:
                entry = list_offset(broker, ctx, request, name, partition)
            if ctx.history is not None and partition.timestamp == LATEST and not entry.error_code:
                end = next(iter(entry.old_style_offsets), entry.offset)
                ctx.history.on_listed_end((name, index), end, ctx.received_at)
            topic_entry.partitions.append(entry)
            count += 1
            await pause_after(count)
    return response


def list_offset(
    broker: Services, ctx: RequestContext, request: ListOffsetsRequest, topic: str, requested: ListOffsetsPartition
) -> ListOffsetsPartitionResponse:
    index = requested.partition_index
    if not is_supported(requested.timestamp, ctx.api_version):
        return failed(index, ErrorCode.UNSUPPORTED_VERSION)
    try:
        result = offset_for(
            broker.replicas.partition(TopicPartition(topic, index)),
            requested.timestamp,
            isolation_level=request.isolation_level,
            replica_id=request.replica_id,
            current_leader_epoch=requested.current_leader_epoch,
        )
    except KafkaError as error:
        is_new_to_it = error.code == ErrorCode.OFFSET_NOT_AVAILABLE and ctx.api_version < OFFSET_NOT_AVAILABLE_FROM
        return failed(index, ErrorCode.LEADER_NOT_AVAILABLE if is_new_to_it else error.code)
    epoch = result.leader_epoch if ctx.api_version >= LEADER_EPOCH_FROM else -1
    return ListOffsetsPartitionResponse(
        partition_index=index, timestamp=result.timestamp, offset=result.offset, leader_epoch=epoch
    )


def list_segment_offsets(
    broker: Services, request: ListOffsetsRequest, topic: str, requested: ListOffsetsPartition
) -> ListOffsetsPartitionResponse:
    """Returns the entry of version 0, which has a list of offsets."""
    index = requested.partition_index
    try:
        offsets = segment_offsets(
            broker.replicas.partition(TopicPartition(topic, index)),
            requested.timestamp,
            limit=requested.max_num_offsets,
            replica_id=request.replica_id,
            now_ms=broker.clock.wall_ms(),
        )
    except KafkaError as error:
        return failed(index, error.code)
    return ListOffsetsPartitionResponse(partition_index=index, old_style_offsets=offsets)


def failed(index: int, code: int) -> ListOffsetsPartitionResponse:
    return ListOffsetsPartitionResponse(partition_index=index, error_code=code, timestamp=-1, offset=-1)


def error_response(request: ListOffsetsRequest, error: KafkaError, version: int) -> ListOffsetsResponse:
    """Sets the error on every partition (ListOffsetsRequest.getErrorResponse)."""
    return ListOffsetsResponse(
        topics=[
            ListOffsetsTopicResponse(
                name=topic.name, partitions=[failed(p.partition_index, error.code) for p in topic.partitions]
            )
            for topic in request.topics
        ]
    )
