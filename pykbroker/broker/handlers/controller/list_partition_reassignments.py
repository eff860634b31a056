"""ListPartitionReassignments (46): lists the ongoing reassignments (KIP-455)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.reassignment import Ongoing, ongoing
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.pending import up_to_many
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.list_partition_reassignments import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse,
    OngoingPartitionReassignment,
    OngoingTopicReassignment,
)

CLUSTER_OPERATION = "DESCRIBE"


async def handle(
    controller: Controller, ctx: RequestContext, request: ListPartitionReassignmentsRequest
) -> ListPartitionReassignmentsResponse:
    if request.topics is None:
        count = up_to_many(len(topic.partitions) for topic in controller.image.topics)
    else:
        count = up_to_many(1 + len(topic.partition_indexes) for topic in request.topics)

    def decide(image: MetadataImage) -> ControllerResult[list[tuple[str, list[Ongoing]]]]:
        topics = None
        if request.topics is not None:
            topics = ((topic.name, topic.partition_indexes) for topic in request.topics)
        return ControllerResult([], ongoing(image, topics))

    reassignments = await controller.execute_many(decide, count)
    return ListPartitionReassignmentsResponse(
        error_message=None,
        topics=[
            OngoingTopicReassignment(topic, [_response_entry(entry) for entry in entries])
            for topic, entries in reassignments
        ],
    )


def _response_entry(entry: Ongoing) -> OngoingPartitionReassignment:
    return OngoingPartitionReassignment(
        partition_index=entry.partition,
        replicas=list(entry.replicas),
        adding_replicas=list(entry.adding),
        removing_replicas=list(entry.removing),
    )


def error_response(
    request: ListPartitionReassignmentsRequest, error: KafkaError, version: int
) -> ListPartitionReassignmentsResponse:
    topics = [
        OngoingTopicReassignment(topic.name, [OngoingPartitionReassignment(index) for index in topic.partition_indexes])
        for topic in request.topics or ()
    ]
    return ListPartitionReassignmentsResponse(error_code=error.code, error_message=error.message, topics=topics)
