"""DescribeAcls (29): returns the ACLs that match a filter."""

from pykbroker.broker.handlers.acls_view import describe_acls
from pykbroker.broker.pending import NowOrLater
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse


def handle(broker: Services, ctx: RequestContext, request: DescribeAclsRequest) -> NowOrLater[DescribeAclsResponse]:
    return describe_acls(broker, ctx, request, broker.image.acls.values())
