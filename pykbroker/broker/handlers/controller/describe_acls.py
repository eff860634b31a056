"""DescribeAcls (29) on the controller's listener: returns the ACLs that match a filter."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.acls_view import describe_acls
from pykbroker.broker.pending import NowOrLater
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse


def handle(
    controller: Controller, ctx: RequestContext, request: DescribeAclsRequest
) -> NowOrLater[DescribeAclsResponse]:
    return describe_acls(controller, ctx, request, controller.image.acls.values())
