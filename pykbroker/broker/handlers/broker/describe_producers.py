"""DescribeProducers (61): lists a partition's producers with epoch, sequence and open transaction. KIP-664."""

from pykbroker.broker.handlers.authorization import may, refusal
from pykbroker.broker.log.producer.entry import ProducerEntry
from pykbroker.broker.metadata.topic_names import why_invalid
from pykbroker.broker.pending import pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_producers import (
    DescribeProducersRequest,
    DescribeProducersResponse,
    PartitionResponse,
    ProducerState,
    TopicResponse,
)

UNKNOWN = "This server does not host this topic-partition."


async def handle(broker: Services, ctx: RequestContext, request: DescribeProducersRequest) -> DescribeProducersResponse:
    response = DescribeProducersResponse()
    count = 0
    for topic in request.topics:
        topic_response = TopicResponse(name=topic.name)
        response.topics.append(topic_response)
        error = _topic_error(broker, ctx, topic.name)
        count += 1
        await pause_after(count)
        for index in topic.partition_indexes:
            topic_response.partitions.append(
                PartitionResponse(index, error.code, error.message)
                if error
                else _partition(broker, TopicPartition(topic.name, index))
            )
            count += 1
            await pause_after(count)
    return response


def error_response(request: DescribeProducersRequest, error: KafkaError, version: int) -> DescribeProducersResponse:
    return DescribeProducersResponse(
        topics=[
            TopicResponse(
                name=topic.name,
                partitions=[
                    PartitionResponse(partition_index=index, error_code=error.code) for index in topic.partition_indexes
                ],
            )
            for topic in request.topics
        ]
    )


def _topic_error(broker: Services, ctx: RequestContext, name: str) -> KafkaError | None:
    """Returns the error that applies to all partitions of the topic, or None."""
    why = why_invalid(name)
    if why is not None:
        return KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, why)
    if not may(broker, ctx, AclOperation.READ, ResourceType.TOPIC, name):
        return refusal(ResourceType.TOPIC)
    if name not in broker.image.topics:
        return KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN)
    return None


def _partition(broker: Services, tp: TopicPartition) -> PartitionResponse:
    item = PartitionResponse(partition_index=tp.partition)
    try:
        partition = broker.replicas.partition(tp)  # a follower responds too, from its own log
    except KafkaError as error:
        item.error_code = error.code
    else:
        item.active_producers = [_producer(entry) for entry in partition.log.producer_state.active()]
    return item


def _producer(entry: ProducerEntry) -> ProducerState:
    return ProducerState(
        producer_id=entry.producer_id,
        producer_epoch=entry.epoch,
        last_sequence=entry.last_sequence,
        last_timestamp=entry.last_timestamp,
        coordinator_epoch=entry.coordinator_epoch,
        current_txn_start_offset=entry.first_offset,
    )
