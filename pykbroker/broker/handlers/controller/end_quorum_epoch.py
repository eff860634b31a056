"""EndQuorumEpoch (54): the leader resigns, and names its preferred successors (KIP-595)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.quorum import quorum_requests
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.end_quorum_epoch import EndQuorumEpochRequest, EndQuorumEpochResponse

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(controller: Controller, ctx: RequestContext, request: EndQuorumEpochRequest) -> EndQuorumEpochResponse:
    return quorum_requests(controller, ctx).end_epoch(request)
