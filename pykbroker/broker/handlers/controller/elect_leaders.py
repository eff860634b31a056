"""ElectLeaders (43): preferred and unclean elections on demand (KIP-183, KIP-460)."""

from functools import partial

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.election.elections import Outcome, elect_leaders
from pykbroker.broker.controller.result import Deciding
from pykbroker.broker.handlers.large_messages import free_gradually
from pykbroker.broker.handlers.shared import require_time
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.pending import compute
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import ElectionType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.elect_leaders import (
    ElectLeadersRequest,
    ElectLeadersResponse,
    PartitionResult,
    ReplicaElectionResult,
)

CLUSTER_OPERATION = "ALTER"


async def handle(controller: Controller, ctx: RequestContext, request: ElectLeadersRequest) -> ElectLeadersResponse:
    wanted = None
    if request.topic_partitions is not None:
        wanted = [(topic.topic, topic.partitions) for topic in request.topic_partitions]
        if not wanted:
            return ElectLeadersResponse()
    require_time(request.timeout_ms, controller.config.release)

    def decide(image: MetadataImage) -> Deciding[Outcome]:
        return elect_leaders(image, controller.config, _election_type(request.election_type), wanted)

    outcome = await controller.execute_in_turns(decide)
    return await compute(partial(_response, outcome), sum(len(entries) for _, entries in outcome))


def _response(outcome: Outcome) -> ElectLeadersResponse:
    """Builds the response. Empties `outcome` gradually, because freeing it at once would stall the event loop."""
    response = ElectLeadersResponse(
        replica_election_results=[
            ReplicaElectionResult(topic=topic, partition_result=[PartitionResult(*entry) for entry in entries])
            for topic, entries in outcome
        ]
    )
    free_gradually(outcome)
    return response


def _election_type(number: int) -> ElectionType:
    try:
        return ElectionType(number)
    except ValueError:
        raise KafkaError(ErrorCode.INVALID_REQUEST, f"Unknown election type {number}") from None


def error_response(request: ElectLeadersRequest, error: KafkaError, version: int) -> ElectLeadersResponse:
    """Sets the error on every requested partition (ElectLeadersRequest.getErrorResponse)."""
    return ElectLeadersResponse(
        error_code=error.code if version else 0,
        replica_election_results=[
            ReplicaElectionResult(
                topic=topic.topic,
                partition_result=[PartitionResult(index, error.code, error.message) for index in topic.partitions],
            )
            for topic in request.topic_partitions or ()
        ],
    )
