"""DeleteShareGroupState (86): deletes the state of share partitions. KIP-932."""

from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.delete_share_group_state import (
    DeleteShareGroupStateRequest,
    DeleteShareGroupStateResponse,
    DeleteStateResult,
    PartitionResult,
)

NEEDS = ("share.share_services_loop",)

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    broker: Services, ctx: RequestContext, request: DeleteShareGroupStateRequest
) -> DeleteShareGroupStateResponse:
    return await broker.share_coordinator.delete_state(request)


def error_response(
    request: DeleteShareGroupStateRequest, error: KafkaError, version: int
) -> DeleteShareGroupStateResponse:
    """Sets the error on every partition (DeleteShareGroupStateRequest.getErrorResponse)."""
    return DeleteShareGroupStateResponse(
        results=[
            DeleteStateResult(
                topic.topic_id,
                [PartitionResult(partition.partition, error.code, error.message) for partition in topic.partitions],
            )
            for topic in request.topics
        ]
    )
