"""WriteShareGroupState (85): stores a partition leader's changes to share partition state. KIP-932."""

from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.write_share_group_state import (
    PartitionResult,
    WriteShareGroupStateRequest,
    WriteShareGroupStateResponse,
    WriteStateResult,
)

NEEDS = ("share.share_services_loop",)

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    broker: Services, ctx: RequestContext, request: WriteShareGroupStateRequest
) -> WriteShareGroupStateResponse:
    return await broker.share_coordinator.write_state(request)


def error_response(
    request: WriteShareGroupStateRequest, error: KafkaError, version: int
) -> WriteShareGroupStateResponse:
    """Sets the error on every partition (WriteShareGroupStateRequest.getErrorResponse)."""
    return WriteShareGroupStateResponse(
        results=[
            WriteStateResult(
                topic.topic_id,
                [PartitionResult(partition.partition, error.code, error.message) for partition in topic.partitions],
            )
            for topic in request.topics
        ]
    )
