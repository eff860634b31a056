"""InitializeShareGroupState (83): creates or resets the state of share partitions at a start offset. KIP-932."""

from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.initialize_share_group_state import (
    InitializeShareGroupStateRequest,
    InitializeShareGroupStateResponse,
    InitializeStateResult,
    PartitionResult,
)

NEEDS = ("share.share_services_loop",)

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    broker: Services, ctx: RequestContext, request: InitializeShareGroupStateRequest
) -> InitializeShareGroupStateResponse:
    return await broker.share_coordinator.initialize_state(request)


def error_response(
    request: InitializeShareGroupStateRequest, error: KafkaError, version: int
) -> InitializeShareGroupStateResponse:
    """Sets the error on every partition (InitializeShareGroupStateRequest.getErrorResponse)."""
    return InitializeShareGroupStateResponse(
        results=[
            InitializeStateResult(
                topic.topic_id,
                [PartitionResult(partition.partition, error.code, error.message) for partition in topic.partitions],
            )
            for topic in request.topics
        ]
    )
