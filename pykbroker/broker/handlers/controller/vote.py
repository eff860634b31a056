"""Vote (52): a candidate requests a vote or a pre-vote (KIP-595, KIP-996)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.quorum import quorum_requests
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.vote import VoteRequest, VoteResponse

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(controller: Controller, ctx: RequestContext, request: VoteRequest) -> VoteResponse:
    return quorum_requests(controller, ctx).vote(request)
