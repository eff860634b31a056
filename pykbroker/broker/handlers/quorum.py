"""Shared code for the handlers of the quorum's APIs (KIP-595, KIP-853)."""

from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from pykbroker.broker.raft.quorum.quorum_requests import QuorumRequests
from pykbroker.broker.raft.quorum.voter_changes import VoterChanges
from pykbroker.broker.raft.quorum.voter_set import Listener, VoterNode
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import error_of

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller

# A voter has one listener for each name in controller.listener.names.
MAX_LISTENERS = 100


def quorum_requests(controller: Controller, ctx: RequestContext) -> QuorumRequests:
    state = controller.leader_state
    leader = partial(state.leader, ctx.listener_name, (ctx.local_host, ctx.local_port))
    return QuorumRequests(state, controller.voter, leader, ctx.api_version, controller.clock.monotonic())


def check_is_leader(controller: Controller, cluster_id: str | None, epoch: int | None = None) -> None:
    """Raises KafkaError unless this node leads the named cluster in `epoch` (default: its current epoch)."""
    state = controller.leader_state
    if not state.is_this_cluster(cluster_id):
        raise KafkaError(
            ErrorCode.INCONSISTENT_CLUSTER_ID,
            f'The given id "{cluster_id}" doesn\'t match the cluster id "{state.cluster_id}"',
        )
    if error := state.error_of_epoch(state.epoch if epoch is None else epoch):
        raise KafkaError(error_of(error))


def voter_of(action: str, voter_id: int, directory_id: Uuid, listeners: Iterable[Any] = ()) -> VoterNode:
    """Returns the voter that a request names. Raises KafkaError(INVALID_REQUEST)."""
    given = list(listeners)
    if voter_id < 0 or directory_id == ZERO_UUID or len(given) > MAX_LISTENERS:
        raise KafkaError(ErrorCode.INVALID_REQUEST, f"{action} voter request didn't include a valid voter")
    return VoterNode(voter_id, Uuid(directory_id), tuple(Listener(each.name, each.host, each.port) for each in given))


def check_is_dynamic(controller: Controller, action: str) -> None:
    if not (level := controller.leader_state.log.quorum.kraft_version):
        raise KafkaError(
            ErrorCode.UNSUPPORTED_VERSION,
            f"Cluster doesn't support {action} voter because the kraft.version feature is {level}",
        )


def check_has_listener(controller: Controller, voter: VoterNode) -> None:
    """Raises KafkaError(INVALID_REQUEST) if the voter lacks the listener on which voters reach each other."""
    listener = next(iter(controller.config.controller_listener_names), "").upper()
    if voter.address(listener) is None:
        raise KafkaError(
            ErrorCode.INVALID_REQUEST, f"The request didn't include the endpoint for the default listener {listener}"
        )


def voter_changes(controller: Controller) -> VoterChanges:
    """Returns the voter changes of the leader. For the only voter, they serve to reject a removal or an update."""
    if controller.voter is None:
        return VoterChanges(controller.leader_state, controller.local_voter, 0)
    assert controller.voter.changes is not None
    return controller.voter.changes
