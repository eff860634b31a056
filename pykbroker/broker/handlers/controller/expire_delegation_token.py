"""ExpireDelegationToken (40): changes a token's expiry time, or removes the token (KIP-48)."""

from functools import partial

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.delegation_token_control import HMACS_PER_WORK_ITEM, expire_token
from pykbroker.broker.handlers.delegation_tokens_view import expiry_on_error, require_token_requests_allowed
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.expire_delegation_token import (
    ExpireDelegationTokenRequest,
    ExpireDelegationTokenResponse,
)


async def handle(
    controller: Controller, ctx: RequestContext, request: ExpireDelegationTokenRequest
) -> ExpireDelegationTokenResponse:
    require_token_requests_allowed(ctx)
    decide = partial(
        expire_token,
        config=controller.config,
        now=controller.clock.wall_ms(),
        principal=ctx.principal,
        secret=bytes(request.hmac),
        period=request.expiry_time_period_ms,
    )
    expiry = await controller.execute_many(decide, len(controller.image.delegation_tokens) // HMACS_PER_WORK_ITEM)
    return ExpireDelegationTokenResponse(expiry_timestamp_ms=expiry)


def error_response(
    request: ExpireDelegationTokenRequest, error: KafkaError, version: int
) -> ExpireDelegationTokenResponse:
    return ExpireDelegationTokenResponse(error_code=error.code, expiry_timestamp_ms=expiry_on_error(error))
