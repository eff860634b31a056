"""DescribeCluster (60): id, controller and brokers. KIP-700, KIP-919, KIP-1073 (fenced brokers)."""

from typing import Final

from pykbroker.broker.handlers.authorization import cluster_operations
from pykbroker.broker.handlers.cluster_view import advertised_controller, nodes
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_cluster import (
    DescribeClusterBroker,
    DescribeClusterRequest,
    DescribeClusterResponse,
)

BROKERS: Final = 1
CONTROLLERS: Final = 2


async def handle(broker: Services, ctx: RequestContext, request: DescribeClusterRequest) -> DescribeClusterResponse:
    if request.endpoint_type != BROKERS:
        return endpoint_type_error(request.endpoint_type)
    image = broker.image
    entries = [
        DescribeClusterBroker(node.id, node.host, node.port, node.rack, node.is_fenced)
        for node in nodes(broker, ctx, image)
        if request.include_fenced_brokers or not node.is_fenced
    ]
    controller = advertised_controller(broker, image)
    response = DescribeClusterResponse(
        cluster_id=broker.cluster_id,
        # Report the controller id only if that broker is listed, because clients look up its address.
        controller_id=controller if any(entry.broker_id == controller for entry in entries) else -1,
        brokers=entries,
    )
    if request.include_cluster_authorized_operations:
        response.cluster_authorized_operations = cluster_operations(broker, ctx)
    return response


def endpoint_type_error(endpoint_type: int) -> DescribeClusterResponse:
    """Returns the error for an endpoint type other than BROKER. Version 0 has no endpoint type and never gets here."""
    if endpoint_type == CONTROLLERS:
        return DescribeClusterResponse(
            error_code=ErrorCode.MISMATCHED_ENDPOINT_TYPE,
            error_message="The request was sent to an endpoint of type BROKER, "
            "but we wanted an endpoint of type CONTROLLER",
        )
    return DescribeClusterResponse(
        error_code=ErrorCode.UNSUPPORTED_ENDPOINT_TYPE, error_message=f"Unsupported endpoint type {endpoint_type}"
    )
