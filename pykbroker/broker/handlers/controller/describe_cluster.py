"""DescribeCluster (60) on the controller's listener: for tools with --bootstrap-controller (KIP-919)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.authorization import cluster_operations
from pykbroker.broker.metadata.features import allows_controller_registration
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_cluster import (
    DescribeClusterBroker,
    DescribeClusterRequest,
    DescribeClusterResponse,
)

CLUSTER_OPERATION = "ALTER"

BROKERS, CONTROLLERS = 1, 2


async def handle(
    controller: Controller, ctx: RequestContext, request: DescribeClusterRequest
) -> DescribeClusterResponse:
    # A voter responds even before the first election, because new nodes learn the cluster id from it.
    # For the same reason, so does a controller that only acts as an older release.
    level = controller.image.features.metadata_version
    if level and not allows_controller_registration(level) and controller.config.release is None:
        raise KafkaError(
            ErrorCode.UNSUPPORTED_VERSION,
            "Direct-to-controller communication is not supported with the current MetadataVersion.",
        )
    if request.endpoint_type == BROKERS:
        raise KafkaError(
            ErrorCode.MISMATCHED_ENDPOINT_TYPE if ctx.api_version else ErrorCode.INVALID_REQUEST,
            "The request was sent to an endpoint of type CONTROLLER, but we wanted an endpoint of type BROKER",
        )
    if request.endpoint_type != CONTROLLERS:
        raise KafkaError(ErrorCode.UNSUPPORTED_ENDPOINT_TYPE, f"Unsupported endpoint type {request.endpoint_type}")
    leader = controller.leader_state.leader(ctx.listener_name, (ctx.local_host, ctx.local_port))
    response = DescribeClusterResponse(
        endpoint_type=CONTROLLERS,
        cluster_id=controller.image.cluster_id,
        controller_id=leader.id,
        brokers=[DescribeClusterBroker(number, *address) for number, address in _controllers(controller, ctx).items()],
    )
    if request.include_cluster_authorized_operations:
        response.cluster_authorized_operations = cluster_operations(controller, ctx)
    return response


def _controllers(controller: Controller, ctx: RequestContext) -> dict[int, tuple[str, int]]:
    """Returns the addresses of the registered controllers and the voters, on the listener of the request."""
    state, listener = controller.leader_state, ctx.listener_name
    addresses = {number: address for number, voter in state.voters.items() if (address := voter.address(listener))}
    if controller.voter is not None:
        for registered in controller.image.controllers.values():
            for endpoint in registered.endpoints:
                if endpoint.listener == listener:
                    addresses.setdefault(registered.id, (endpoint.host, endpoint.port))
    addresses[controller.node_id] = state.own_address(listener, (ctx.local_host, ctx.local_port))
    return dict(sorted(addresses.items()))


def error_response(request: DescribeClusterRequest, error: KafkaError, version: int) -> DescribeClusterResponse:
    # Version 0 has no endpoint type, so the field keeps its default.
    return DescribeClusterResponse(error_code=error.code, error_message=error.message)
