"""UpdateRaftVoter (82): a voter reports its listeners and the kraft.versions that it supports (KIP-853)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers import quorum
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.update_raft_voter import CurrentLeader, UpdateRaftVoterRequest, UpdateRaftVoterResponse

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    controller: Controller, ctx: RequestContext, request: UpdateRaftVoterRequest
) -> UpdateRaftVoterResponse:
    code: int = ErrorCode.NONE
    try:
        _update(controller, request)
    except KafkaError as error:  # the response names the leader even then
        code = error.code
    leader = controller.leader_state.leader(ctx.listener_name, (ctx.local_host, ctx.local_port))
    return UpdateRaftVoterResponse(
        error_code=code, current_leader=CurrentLeader(leader.id, leader.epoch, *leader.address)
    )


def _update(controller: Controller, request: UpdateRaftVoterRequest) -> None:
    quorum.check_is_leader(controller, request.cluster_id, request.current_leader_epoch)
    voter = quorum.voter_of("Update", request.voter_id, request.voter_directory_id, request.listeners)
    quorum.check_has_listener(controller, voter)
    if voter.id == controller.node_id:
        raise KafkaError(ErrorCode.INVALID_REQUEST)  # the leader knows its own listeners
    feature = request.kraft_version_feature
    versions = feature.min_supported_version, feature.max_supported_version
    quorum.voter_changes(controller).update(voter._replace(kraft_versions=versions))
    # Kafka's followers send no fetch while this request is in flight.
    controller.leader_state.heard_from(voter.id, voter.directory_id)
