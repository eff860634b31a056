"""Builds the DescribeAcls response for brokers and controllers (AclApis, DescribeAclsResponse)."""

from collections.abc import Collection
from functools import partial

from pykbroker.broker.handlers.authorization import Guarded, require_acls
from pykbroker.broker.metadata.image import AclImage
from pykbroker.broker.pending import NowOrLater, compute_or_return
from pykbroker.broker.request import RequestContext
from pykbroker.broker.security.acl_filter import AclFilter
from pykbroker.protocol.enums import AclOperation
from pykbroker.protocol.messages.describe_acls import (
    AclDescription,
    DescribeAclsRequest,
    DescribeAclsResource,
    DescribeAclsResponse,
)


def describe_acls(
    node: Guarded, ctx: RequestContext, request: DescribeAclsRequest, acls: Collection[AclImage]
) -> NowOrLater[DescribeAclsResponse]:
    """Returns the ACLs that match the request's filter. Raises KafkaError."""
    require_acls(node, ctx, AclOperation.DESCRIBE)
    wanted = AclFilter.of(request)
    if (error := wanted.why_invalid()) is not None:
        raise error
    return compute_or_return(partial(_response, wanted, acls), len(acls))


def _response(wanted: AclFilter, acls: Collection[AclImage]) -> DescribeAclsResponse:
    resources: dict[tuple[int, str, int], DescribeAclsResource] = {}
    for acl in acls:
        if not wanted.matches(acl):
            continue
        key = acl.resource_type, acl.resource_name, acl.pattern_type
        if key not in resources:
            resources[key] = DescribeAclsResource(*key, acls=[])
        resources[key].acls.append(AclDescription(acl.principal, acl.host, acl.operation, acl.permission_type))
    return DescribeAclsResponse(resources=list(resources.values()))
