"""DescribeDelegationToken (41) on the controller (KIP-48). Kafka's controller advertises it but returns an error."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.delegation_tokens_view import describe_tokens
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.describe_delegation_token import (
    DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse,
)


async def handle(
    controller: Controller, ctx: RequestContext, request: DescribeDelegationTokenRequest
) -> DescribeDelegationTokenResponse:
    return await describe_tokens(controller, ctx, request)
