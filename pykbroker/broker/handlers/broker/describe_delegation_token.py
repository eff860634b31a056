"""DescribeDelegationToken (41): lists the delegation tokens that the client may see. KIP-48."""

from pykbroker.broker.handlers.delegation_tokens_view import describe_tokens
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.messages.describe_delegation_token import (
    DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse,
)


async def handle(
    broker: Services, ctx: RequestContext, request: DescribeDelegationTokenRequest
) -> DescribeDelegationTokenResponse:
    return await describe_tokens(broker, ctx, request)
