"""AddRaftVoter (80): makes a controller that has caught up as an observer a voter (KIP-853)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers import quorum
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.add_raft_voter import AddRaftVoterRequest, AddRaftVoterResponse

CLUSTER_OPERATION = "ALTER"


async def handle(controller: Controller, ctx: RequestContext, request: AddRaftVoterRequest) -> AddRaftVoterResponse:
    quorum.check_is_leader(controller, request.cluster_id)
    voter = quorum.voter_of("Add", request.voter_id, request.voter_directory_id, request.listeners)
    quorum.check_is_dynamic(controller, "adding")
    quorum.check_has_listener(controller, voter)
    if controller.voter is None and voter.id != controller.node_id:
        controller.start_elections()
    changes, now = quorum.voter_changes(controller), controller.clock.monotonic()
    await changes.add(voter, now, ack_when_committed=request.ack_when_committed).wait()
    return AddRaftVoterResponse(error_message=None)


def error_response(request: AddRaftVoterRequest, error: KafkaError, version: int) -> AddRaftVoterResponse:
    return AddRaftVoterResponse(error_code=error.code, error_message=error.message)
