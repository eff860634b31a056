"""AlterPartitionReassignments (45): begins and cancels reassignments (KIP-455, KIP-860)."""

from functools import partial

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.reassignment import Errors, Wanted, alter_reassignments
from pykbroker.broker.controller.result import Deciding
from pykbroker.broker.handlers.large_messages import free_gradually
from pykbroker.broker.handlers.shared import require_time
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.pending import compute, in_turns
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.alter_partition_reassignments import (
    AlterPartitionReassignmentsRequest,
    AlterPartitionReassignmentsResponse,
    ReassignablePartitionResponse,
    ReassignableTopicResponse,
)

CLUSTER_OPERATION = "ALTER"


async def handle(
    controller: Controller, ctx: RequestContext, request: AlterPartitionReassignmentsRequest
) -> AlterPartitionReassignmentsResponse:
    if not request.topics:
        return AlterPartitionReassignmentsResponse()
    require_time(request.timeout_ms, controller.config.release)
    wanted = await in_turns(
        Wanted(topic.name, partition.partition_index, partition.replicas)
        for topic in request.topics
        for partition in topic.partitions
    )
    may_change_factor = request.allow_replication_factor_change

    def decide(image: MetadataImage) -> Deciding[Errors]:
        return alter_reassignments(image, controller.config, wanted, may_change_factor=may_change_factor)

    errors = await controller.execute_in_turns(decide)
    return await compute(partial(_response, request, wanted, errors), len(errors))


def _response(
    request: AlterPartitionReassignmentsRequest, wanted: list[Wanted], errors: Errors
) -> AlterPartitionReassignmentsResponse:
    """Builds the response. Empties its arguments gradually, because freeing them at once would stall the event loop."""
    left = iter(errors)
    response = AlterPartitionReassignmentsResponse(
        allow_replication_factor_change=request.allow_replication_factor_change,
        error_message=None,
        responses=[
            ReassignableTopicResponse(
                topic.name, [_response_entry(partition.partition_index, next(left)) for partition in topic.partitions]
            )
            for topic in request.topics
        ],
    )
    free_gradually(wanted)
    free_gradually(errors)
    return response


def error_response(
    request: AlterPartitionReassignmentsRequest, error: KafkaError, version: int
) -> AlterPartitionReassignmentsResponse:
    """Sets the error at the top level and on every partition (AlterPartitionReassignmentsRequest.getErrorResponse)."""
    return AlterPartitionReassignmentsResponse(
        error_code=error.code,
        error_message=error.message,
        responses=[
            ReassignableTopicResponse(
                topic.name, [_response_entry(partition.partition_index, error) for partition in topic.partitions]
            )
            for topic in request.topics
        ],
    )


def _response_entry(partition: int, error: KafkaError | None) -> ReassignablePartitionResponse:
    return ReassignablePartitionResponse(partition, error.code if error else 0, error.message if error else None)
