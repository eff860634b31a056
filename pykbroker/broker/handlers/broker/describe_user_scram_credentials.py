"""DescribeUserScramCredentials (50): lists the SCRAM mechanisms and iteration counts of users. KIP-554."""

from pykbroker.broker.handlers.scram_view import describe_credentials
from pykbroker.broker.handlers.scram_view import error_response as error_response
from pykbroker.broker.pending import NowOrLater
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.messages.describe_user_scram_credentials import (
    DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
)

CLUSTER_OPERATION = "DESCRIBE"


def handle(
    broker: Services, ctx: RequestContext, request: DescribeUserScramCredentialsRequest
) -> NowOrLater[DescribeUserScramCredentialsResponse]:
    return describe_credentials(broker.image, request)
