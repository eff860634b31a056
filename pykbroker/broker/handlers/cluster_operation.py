"""Authorizes cluster-wide APIs. A handler module's CLUSTER_OPERATION names the operation required on the cluster.

Kafka: AuthHelper.authorizeClusterOperation. Every startup imports this module, so it imports authorization lazily.
"""

from collections.abc import Callable
from functools import wraps
from typing import Any

from pykbroker.broker.request import RequestContext

Handle = Callable[[Any, RequestContext, Any], Any]


def guarded(handler: Any) -> Handle:
    """Returns the handler module's handle(), wrapped to raise KafkaError(CLUSTER_AUTHORIZATION_FAILED) on denial."""
    operation: str | None = getattr(handler, "CLUSTER_OPERATION", None)
    handle: Handle = handler.handle
    if operation is None:
        return handle

    @wraps(handle)
    def handle_if_allowed(node: Any, ctx: RequestContext, request: Any) -> Any:
        if node.authorizer is not None:
            from pykbroker.broker.handlers.authorization import require_cluster
            from pykbroker.protocol.enums import AclOperation

            require_cluster(node, ctx, AclOperation[operation])
        return handle(node, ctx, request)

    return handle_if_allowed
