"""Authorization checks for handlers, on one resource or many. Without an authorizer everything is allowed.

In a test kit, the checks are also recorded for `acls_needed`.

Kafka: AuthHelper.
"""

from collections.abc import Callable, Iterable, Set
from functools import cache
from typing import TYPE_CHECKING, Final, Protocol

from pykbroker.broker.metadata.image import CLUSTER_NAME
from pykbroker.broker.pending import in_turns
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import ACL_SUPPORTED_OPERATIONS, AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.security.authorizer import StandardAuthorizer

_DENIALS: Final = {
    ResourceType.TOPIC: (ErrorCode.TOPIC_AUTHORIZATION_FAILED, "Topic authorization failed."),
    ResourceType.GROUP: (ErrorCode.GROUP_AUTHORIZATION_FAILED, "Group authorization failed."),
    ResourceType.CLUSTER: (ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed."),
    ResourceType.TRANSACTIONAL_ID: (
        ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        "Transactional Id authorization failed.",
    ),
}


class Guarded(Protocol):
    """A broker or a controller, as far as authorization checks use it."""

    @property
    def authorizer(self) -> StandardAuthorizer | None: ...


def may(
    node: Guarded,
    ctx: RequestContext,
    operation: AclOperation,
    resource_type: ResourceType,
    name: str,
    *,
    is_requested: bool = True,
    is_needed: bool | None = None,
    or_cluster: AclOperation | None = None,
) -> bool:
    """Returns whether the operation is allowed, or else the operation `or_cluster` on the cluster.

    Pass `is_requested` as true if the request names the resource. Only then is a denial logged. `is_needed` says
    whether `acls_needed` lists the permission (default: `is_requested`). It never lists `or_cluster`, which is wider.
    """
    authorizer = node.authorizer
    if authorizer is None:
        return True
    if authorizer.access_log is not None:
        is_needed = is_requested if is_needed is None else is_needed
        authorizer.access_log.record(ctx, operation, resource_type, name, is_needed=is_needed)
    if or_cluster is not None and may_cluster(node, ctx, or_cluster):
        return True
    return authorizer.authorize(ctx, operation, resource_type, name, is_requested=is_requested)


def is_unrestricted(
    node: Guarded, ctx: RequestContext, operation: AclOperation, resource_type: ResourceType, name: str
) -> bool:
    """Returns whether a fast path, which cannot respond with a denial, may perform the operation.

    That is the case if no authorizer is configured. The operation is then recorded as may() records it.
    """
    authorizer = node.authorizer
    return authorizer is None or (not authorizer.is_configured and may(node, ctx, operation, resource_type, name))


def require(
    node: Guarded, ctx: RequestContext, operation: AclOperation, resource_type: ResourceType, name: str
) -> None:
    """Raises the resource type's authorization error, as a KafkaError, if the operation is denied."""
    if not may(node, ctx, operation, resource_type, name):
        raise refusal(resource_type)


def refusal(resource_type: ResourceType) -> KafkaError:
    return KafkaError(*_DENIALS[resource_type])


def may_cluster(node: Guarded, ctx: RequestContext, operation: AclOperation, *, is_requested: bool = False) -> bool:
    """Returns whether the operation is allowed on the cluster.

    By default a denial is not logged, and `acls_needed` does not list the operation, because most callers have an
    alternative.
    """
    return may(node, ctx, operation, ResourceType.CLUSTER, CLUSTER_NAME, is_requested=is_requested)


def require_cluster(node: Guarded, ctx: RequestContext, operation: AclOperation) -> None:
    """Raises KafkaError(CLUSTER_AUTHORIZATION_FAILED) unless the operation is allowed on the cluster."""
    if not may_cluster(node, ctx, operation, is_requested=True):
        if ctx.usage is not None:
            ctx.usage.is_denied = True
        raise refusal(ResourceType.CLUSTER)


def require_acls(node: Guarded, ctx: RequestContext, operation: AclOperation) -> StandardAuthorizer:
    """Authorizes a request that reads or changes ACLs. Raises KafkaError, also if no authorizer is configured."""
    require_cluster(node, ctx, operation)
    if node.authorizer is None or not node.authorizer.is_configured:
        raise KafkaError(ErrorCode.SECURITY_DISABLED, "No Authorizer is configured.")
    return node.authorizer


async def split[T](
    node: Guarded,
    ctx: RequestContext,
    operation: AclOperation,
    resource_type: ResourceType,
    entries: Iterable[T],
    name_of: Callable[[T], str],
    *,
    is_requested: bool = True,
    or_cluster: AclOperation | None = None,
) -> tuple[list[T], list[T]]:
    """Splits a request's entries into (allowed, denied), keeping their order.

    Yields to other tasks if there are many.
    """
    entries = list(entries)
    hidden = await denied_names(
        node, ctx, operation, resource_type, map(name_of, entries), is_requested=is_requested, or_cluster=or_cluster
    )
    if not hidden:
        return entries, []
    return [entry for entry in entries if name_of(entry) not in hidden], [
        entry for entry in entries if name_of(entry) in hidden
    ]


async def denied_names(
    node: Guarded,
    ctx: RequestContext,
    operation: AclOperation,
    resource_type: ResourceType,
    names: Iterable[str],
    *,
    is_requested: bool = True,
    or_cluster: AclOperation | None = None,
) -> Set[str]:
    """Returns the names on which the operation is denied. Yields to other tasks if there are many."""
    if node.authorizer is None:
        return frozenset()
    distinct = dict.fromkeys(names)
    verdicts = await in_turns(
        may(node, ctx, operation, resource_type, name, is_requested=is_requested, or_cluster=or_cluster)
        for name in distinct
    )
    return {name for name, is_allowed in zip(distinct, verdicts, strict=True) if not is_allowed}


def cluster_operations(node: Guarded, ctx: RequestContext) -> int:
    """Returns the operations that the client may perform on the cluster, as a bit field of AclOperation.

    Returns 0 if the client may not describe the cluster.
    """
    if not may(node, ctx, AclOperation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME, is_needed=False):
        return 0
    return authorized_operations(node, ctx, ResourceType.CLUSTER, CLUSTER_NAME)


def authorized_operations(node: Guarded, ctx: RequestContext, resource_type: ResourceType, name: str) -> int:
    """Returns the operations that the client may perform on the resource, as a bit field of AclOperation."""
    if node.authorizer is None:
        return _all_operations(resource_type)
    return sum(
        1 << operation
        for operation in ACL_SUPPORTED_OPERATIONS[resource_type]
        if may(node, ctx, operation, resource_type, name, is_requested=False)
    )


@cache
def _all_operations(resource_type: ResourceType) -> int:
    return sum(1 << operation for operation in ACL_SUPPORTED_OPERATIONS[resource_type])
