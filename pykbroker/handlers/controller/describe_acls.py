"""DescribeAcls (29) on the controller's listener: returns the ACLs that match a filter."""

from pykbroker.controller.controller import Controller
from pykbroker.handlers.acls_view import describe_acls
from pykbroker.pending import NowOrLater
from pykbroker.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse
from pykbroker.request import RequestContext


def handle(
    controller: Controller, ctx: RequestContext, request: DescribeAclsRequest
) -> NowOrLater[DescribeAclsResponse]:
    return describe_acls(controller, ctx, request, controller.image.acls.values())
