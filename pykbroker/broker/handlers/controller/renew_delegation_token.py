"""RenewDelegationToken (39): extends the validity of a token (KIP-48)."""

from functools import partial

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.delegation_token_control import HMACS_PER_WORK_ITEM, renew_token
from pykbroker.broker.handlers.delegation_tokens_view import expiry_on_error, require_token_requests_allowed
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.renew_delegation_token import (
    RenewDelegationTokenRequest,
    RenewDelegationTokenResponse,
)


async def handle(
    controller: Controller, ctx: RequestContext, request: RenewDelegationTokenRequest
) -> RenewDelegationTokenResponse:
    require_token_requests_allowed(ctx)
    decide = partial(
        renew_token,
        config=controller.config,
        now=controller.clock.wall_ms(),
        principal=ctx.principal,
        secret=bytes(request.hmac),
        period=request.renew_period_ms,
    )
    expiry = await controller.execute_many(decide, len(controller.image.delegation_tokens) // HMACS_PER_WORK_ITEM)
    return RenewDelegationTokenResponse(expiry_timestamp_ms=expiry)


def error_response(
    request: RenewDelegationTokenRequest, error: KafkaError, version: int
) -> RenewDelegationTokenResponse:
    return RenewDelegationTokenResponse(error_code=error.code, expiry_timestamp_ms=expiry_on_error(error))
