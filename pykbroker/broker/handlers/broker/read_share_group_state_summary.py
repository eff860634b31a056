"""ReadShareGroupStateSummary (87): start offset and epochs of a share partition, without its batches. KIP-932."""

from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.read_share_group_state_summary import (
    PartitionResult,
    ReadShareGroupStateSummaryRequest,
    ReadShareGroupStateSummaryResponse,
    ReadStateSummaryResult,
)

NEEDS = ("share.share_services_loop",)

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    broker: Services, ctx: RequestContext, request: ReadShareGroupStateSummaryRequest
) -> ReadShareGroupStateSummaryResponse:
    return await broker.share_coordinator.read_summary(request)


def error_response(
    request: ReadShareGroupStateSummaryRequest, error: KafkaError, version: int
) -> ReadShareGroupStateSummaryResponse:
    """Sets the error on every partition (ReadShareGroupStateSummaryRequest.getErrorResponse)."""
    return ReadShareGroupStateSummaryResponse(
        results=[
            ReadStateSummaryResult(
                topic.topic_id,
                [PartitionResult(partition.partition, error.code, error.message) for partition in topic.partitions],
            )
            for topic in request.topics
        ]
    )
