"""ReadShareGroupState (84): returns the state that a partition leader loads to serve a share group. KIP-932."""

from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.read_share_group_state import (
    PartitionResult,
    ReadShareGroupStateRequest,
    ReadShareGroupStateResponse,
    ReadStateResult,
)

NEEDS = ("share.share_services_loop",)

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    broker: Services, ctx: RequestContext, request: ReadShareGroupStateRequest
) -> ReadShareGroupStateResponse:
    return await broker.share_coordinator.read_state(request)


def error_response(request: ReadShareGroupStateRequest, error: KafkaError, version: int) -> ReadShareGroupStateResponse:
    """Sets the error on every partition (ReadShareGroupStateRequest.getErrorResponse)."""
    return ReadShareGroupStateResponse(
        results=[
            ReadStateResult(
                topic.topic_id,
                [PartitionResult(partition.partition, error.code, error.message) for partition in topic.partitions],
            )
            for topic in request.topics
        ]
    )
