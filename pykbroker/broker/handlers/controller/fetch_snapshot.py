"""FetchSnapshot (59): nodes that are new, or far behind, load a snapshot of the metadata (KIP-630)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.raft.snapshots.snapshot_fetch import fetch_snapshot
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.fetch_snapshot import FetchSnapshotRequest, FetchSnapshotResponse

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(controller: Controller, ctx: RequestContext, request: FetchSnapshotRequest) -> FetchSnapshotResponse:
    leader = controller.leader_state.leader(ctx.listener_name, (ctx.local_host, ctx.local_port))
    return fetch_snapshot(controller.leader_state, leader, request, ctx.api_version)
