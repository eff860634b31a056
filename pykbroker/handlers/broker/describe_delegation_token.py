"""DescribeDelegationToken (41): lists the delegation tokens that the client may see. KIP-48."""

from pykbroker.handlers.delegation_tokens_view import describe_tokens
from pykbroker.protocol.messages.describe_delegation_token import (
    DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse,
)
from pykbroker.request import RequestContext
from pykbroker.services import Services


async def handle(
    broker: Services, ctx: RequestContext, request: DescribeDelegationTokenRequest
) -> DescribeDelegationTokenResponse:
    return await describe_tokens(broker, ctx, request)
