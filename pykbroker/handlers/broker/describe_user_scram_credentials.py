"""DescribeUserScramCredentials (50): lists the SCRAM mechanisms and iteration counts of users. KIP-554."""

from pykbroker.handlers.scram_view import describe_credentials
from pykbroker.handlers.scram_view import error_response as error_response
from pykbroker.pending import NowOrLater
from pykbroker.protocol.messages.describe_user_scram_credentials import (
    DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
)
from pykbroker.request import RequestContext
from pykbroker.services import Services

CLUSTER_OPERATION = "DESCRIBE"


def handle(
    broker: Services, ctx: RequestContext, request: DescribeUserScramCredentialsRequest
) -> NowOrLater[DescribeUserScramCredentialsResponse]:
    return describe_credentials(broker.image, request)
