"""Fetch (1) on the controller's listener: voters and brokers read the metadata log (KIP-595)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.raft.metadata_fetch import fetch
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.fetch import FetchRequest, FetchResponse

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(controller: Controller, ctx: RequestContext, request: FetchRequest) -> FetchResponse:
    """Returns metadata records, waiting up to max.wait for new ones."""
    state, clock = controller.leader_state, controller.clock
    deadline = clock.monotonic() + request.max_wait_ms / 1000
    while True:
        leader = state.leader(ctx.listener_name, (ctx.local_host, ctx.local_port))
        response = fetch(state, leader, request, ctx.api_version, clock.wall_ms())
        if not response.may_wait or clock.monotonic() >= deadline:
            return response.response
        pending = state.wait()
        try:
            if not await pending.wait_until(deadline):
                return response.response
        finally:
            state.forget(pending)
