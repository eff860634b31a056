"""DescribeAcls (29): returns the ACLs that match a filter."""

from pykbroker.handlers.acls_view import describe_acls
from pykbroker.pending import NowOrLater
from pykbroker.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse
from pykbroker.request import RequestContext
from pykbroker.services import Services


def handle(broker: Services, ctx: RequestContext, request: DescribeAclsRequest) -> NowOrLater[DescribeAclsResponse]:
    return describe_acls(broker, ctx, request, broker.image.acls.values())
