"""RemoveRaftVoter (81): removes a voter from a dynamic quorum. A leader that removes itself resigns (KIP-853)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers import quorum
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.remove_raft_voter import RemoveRaftVoterRequest, RemoveRaftVoterResponse

CLUSTER_OPERATION = "ALTER"


async def handle(
    controller: Controller, ctx: RequestContext, request: RemoveRaftVoterRequest
) -> RemoveRaftVoterResponse:
    quorum.check_is_leader(controller, request.cluster_id)
    voter = quorum.voter_of("Remove", request.voter_id, request.voter_directory_id)
    quorum.check_is_dynamic(controller, "removing")
    await quorum.voter_changes(controller).remove(voter, controller.clock.monotonic()).wait()
    return RemoveRaftVoterResponse(error_message=None)


def error_response(request: RemoveRaftVoterRequest, error: KafkaError, version: int) -> RemoveRaftVoterResponse:
    return RemoveRaftVoterResponse(error_code=error.code, error_message=error.message)
