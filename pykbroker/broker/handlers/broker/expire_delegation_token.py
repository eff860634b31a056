"""ExpireDelegationToken (40): checks how the client authenticated, then forwards to the controller."""

from typing import TYPE_CHECKING

from pykbroker.broker.handlers.delegation_tokens_view import expiry_on_error, require_token_requests_allowed
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.expire_delegation_token import (
    ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse,
)

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message


async def handle(broker: Services, ctx: RequestContext, request: ExpireDelegationTokenRequest) -> Message:
    require_token_requests_allowed(ctx)
    return await broker.controller.forward(ctx, request)


def error_response(
    request: ExpireDelegationTokenRequest, error: KafkaError, version: int
) -> ExpireDelegationTokenResponse:
    return ExpireDelegationTokenResponse(error_code=error.code, expiry_timestamp_ms=expiry_on_error(error))
