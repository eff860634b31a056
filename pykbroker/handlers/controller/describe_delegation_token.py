"""DescribeDelegationToken (41) on the controller (KIP-48). Kafka's controller advertises it but returns an error."""

from pykbroker.controller.controller import Controller
from pykbroker.handlers.delegation_tokens_view import describe_tokens
from pykbroker.protocol.messages.describe_delegation_token import (
    DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse,
)
from pykbroker.request import RequestContext


async def handle(
    controller: Controller, ctx: RequestContext, request: DescribeDelegationTokenRequest
) -> DescribeDelegationTokenResponse:
    return await describe_tokens(controller, ctx, request)
