"""DescribeUserScramCredentials (50) on the controller's listener: lists the SCRAM mechanisms of users (KIP-554)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.scram_view import describe_credentials
from pykbroker.broker.handlers.scram_view import error_response as error_response
from pykbroker.broker.pending import NowOrLater
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.describe_user_scram_credentials import (
    DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
)

CLUSTER_OPERATION = "DESCRIBE"


def handle(
    controller: Controller, ctx: RequestContext, request: DescribeUserScramCredentialsRequest
) -> NowOrLater[DescribeUserScramCredentialsResponse]:
    return describe_credentials(controller.image, request)
