"""BeginQuorumEpoch (53): a new leader announces itself (KIP-595)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.quorum import quorum_requests
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.begin_quorum_epoch import BeginQuorumEpochRequest, BeginQuorumEpochResponse

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    controller: Controller, ctx: RequestContext, request: BeginQuorumEpochRequest
) -> BeginQuorumEpochResponse:
    return quorum_requests(controller, ctx).begin_epoch(request)
