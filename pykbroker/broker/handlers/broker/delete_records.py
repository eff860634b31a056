"""DeleteRecords (21): moves log start offsets. KIP-107. (KafkaApis.handleDeleteRecordsRequest)"""

from functools import partial

from pykbroker.broker.handlers.authorization import denied_names
from pykbroker.broker.log.housekeeping_loop import save_start_offsets
from pykbroker.broker.metadata.topic_names import INTERNAL_TOPICS
from pykbroker.broker.pending import Pending, compute, pause_after
from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.delete_records import (
    DeleteRecordsPartitionResult,
    DeleteRecordsRequest,
    DeleteRecordsResponse,
    DeleteRecordsTopicResult,
)


async def handle(broker: Services, ctx: RequestContext, request: DeleteRecordsRequest) -> DeleteRecordsResponse:
    """Responds once all replicas have deleted the records. For a duplicate partition, the last entry wins."""
    entry_count = sum(len(topic.partitions) + 1 for topic in request.topics)
    requested = await compute(partial(requested_offsets, request), entry_count)
    count = 0
    required: dict[Partition, tuple[DeleteRecordsPartitionResult, int]] = {}
    rejected = await denied_names(broker, ctx, AclOperation.DELETE, ResourceType.TOPIC, requested)
    response = DeleteRecordsResponse()
    for name, offsets in requested.items():
        result = DeleteRecordsTopicResult(name=name)
        response.topics.append(result)
        for index, offset in offsets.items():
            result.partitions.append(
                DeleteRecordsPartitionResult(index, low_watermark=-1, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED)
                if name in rejected
                else delete(broker, name, index, offset, required)
            )
            count += 1
            await pause_after(count)
    if required:
        await wait_for_replicas(required, ctx.received_at + request.timeout_ms / 1000)
    await save(broker, response)
    return response


async def save(broker: Services, response: DeleteRecordsResponse) -> None:
    """Stores the new log start offsets, so that a crash does not bring the records back. Kafka does that later."""
    deleted = {
        TopicPartition(topic.name, entry.partition_index): entry
        for topic in response.topics
        for entry in topic.partitions
        if not entry.error_code
    }
    await save_start_offsets(broker.logs, deleted)
    for tp, entry in deleted.items():
        if broker.logs.is_offline(tp):
            entry.error_code, entry.low_watermark = ErrorCode.KAFKA_STORAGE_ERROR, -1


def requested_offsets(request: DeleteRecordsRequest) -> dict[str, dict[int, int]]:
    """Returns the requested offsets by topic and partition."""
    requested: dict[str, dict[int, int]] = {}
    for topic in request.topics:
        requested.setdefault(topic.name, {}).update((p.partition_index, p.offset) for p in topic.partitions)
    return requested


def delete(
    broker: Services,
    topic: str,
    index: int,
    offset: int,
    required: dict[Partition, tuple[DeleteRecordsPartitionResult, int]],
) -> DeleteRecordsPartitionResult:
    """Deletes one partition's records. Adds the result to `required` if other replicas have yet to delete them."""
    try:
        if topic in INTERNAL_TOPICS and broker.replicas.knows(topic, index):
            raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"Cannot delete records of internal topic {topic}")
        partition = broker.replicas.partition(TopicPartition(topic, index))
        target = partition.delete_records_before(offset)
    except KafkaError as error:
        return DeleteRecordsPartitionResult(partition_index=index, low_watermark=-1, error_code=error.code)
    entry = DeleteRecordsPartitionResult(partition_index=index, low_watermark=partition.low_watermark())
    if entry.low_watermark < target:
        required[partition] = (entry, target)
    return entry


async def wait_for_replicas(
    required: dict[Partition, tuple[DeleteRecordsPartitionResult, int]], deadline: float
) -> None:
    from pykbroker.broker.replica.delayed_delete_records import DelayedDeleteRecords

    pending: Pending[None] = Pending()
    offsets = {partition: offset for partition, (_, offset) in required.items()}
    waiting = DelayedDeleteRecords(offsets, lambda: pending.try_complete(None))
    waiting.arm()
    try:
        await pending.wait_until(deadline)
    finally:
        waiting.disarm()
    for partition, (entry, _) in required.items():
        entry.error_code, entry.low_watermark = waiting.results[partition]


def error_response(request: DeleteRecordsRequest, error: KafkaError, version: int) -> DeleteRecordsResponse:
    """Sets the error on every partition (DeleteRecordsRequest.getErrorResponse)."""
    return DeleteRecordsResponse(
        topics=[
            DeleteRecordsTopicResult(
                name=topic.name,
                partitions=[
                    DeleteRecordsPartitionResult(p.partition_index, low_watermark=-1, error_code=error.code)
                    for p in topic.partitions
                ],
            )
            for topic in request.topics
        ]
    )
