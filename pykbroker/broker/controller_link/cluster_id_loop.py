"""Fetches the cluster id from the controllers, for a node with empty directories (DescribeCluster, KIP-919)."""

from collections.abc import Sequence
from math import inf
from typing import TYPE_CHECKING, Final, cast

import trio

from pykbroker.broker.request import NodeClientId
from pykbroker.errors import KafkaError, MalformedFrame, NodeUnreachable
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import error_of
from pykbroker.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse

if TYPE_CHECKING:
    from pykbroker.broker.channel import Connect

LOG = get_logger("pykbroker.broker")
RETRY_PAUSE: Final = 0.2
REQUEST_TIMEOUT: Final = 2.0
# Seconds without a response before a warning is logged.
WARN_AFTER_SECONDS: Final = 2.0
CONTROLLERS: Final = 2  # DescribeClusterRequest.EndpointType


async def cluster_id_of(
    controllers: Sequence[tuple[str, int]], connect: Connect, client_id: NodeClientId, timeout: float
) -> str:
    """Returns the cluster id from the first controller that responds.

    Raises KafkaError(REQUEST_TIMED_OUT) after `timeout` seconds.
    """
    reason = "no controller was contacted"
    silent_until = trio.current_time() + WARN_AFTER_SECONDS
    with trio.move_on_after(timeout):
        while True:
            for where in controllers:
                try:
                    return await _request_cluster_id(where, connect, client_id)
                except (NodeUnreachable, MalformedFrame) as error:
                    reason = str(error)
            if trio.current_time() >= silent_until:
                silent_until = inf
                LOG.warning("Waiting up to %g s for a controller; last error: %s", timeout, reason)
            await trio.sleep(RETRY_PAUSE)
    raise KafkaError(
        ErrorCode.REQUEST_TIMED_OUT,
        f"no controller returned the cluster.id within {timeout:g} s; the last attempt: {reason}. Is it running, and "
        "do controller.quorum.bootstrap.servers or controller.quorum.voters name its controller listener?",
    )


async def _request_cluster_id(where: tuple[str, int], connect: Connect, client_id: NodeClientId) -> str:
    response = await describe_cluster(where, connect, client_id)
    if response.error_code or not response.cluster_id:
        detail = response.error_message or (
            error_of(response.error_code).name if response.error_code else "it has none"
        )
        raise NodeUnreachable(f"{where[0]}:{where[1]} did not return the cluster.id: {detail}")
    LOG.info("Joining cluster %s, as reported by the controller at %s:%d", response.cluster_id, *where)
    return response.cluster_id


async def describe_cluster(
    where: tuple[str, int], connect: Connect, client_id: NodeClientId
) -> DescribeClusterResponse:
    """Asks one controller on a new connection. Raises NodeUnreachable, MalformedFrame."""
    channel = connect(where, client_id)
    try:
        versions = await channel.api_versions(timeout=REQUEST_TIMEOUT)
        highest = versions.get(ApiKey.DESCRIBE_CLUSTER, (0, -1))[1]
        if highest < 1:
            raise NodeUnreachable(f"{where[0]}:{where[1]} cannot return the cluster.id: format this node's directories")
        request = DescribeClusterRequest(endpoint_type=CONTROLLERS)
        response = await channel.send(ApiKey.DESCRIBE_CLUSTER, min(highest, 2), request, timeout=REQUEST_TIMEOUT)
        return cast(DescribeClusterResponse, response)
    finally:
        channel.close()
