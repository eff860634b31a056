"""CreateDelegationToken (38): creates a token for the requester (KIP-48) or for another user (KIP-373)."""

from functools import partial

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.delegation_token_control import create_token
from pykbroker.broker.handlers.delegation_tokens_view import creation_response, owner_of, why_not_created
from pykbroker.broker.request import RequestContext
from pykbroker.broker.security.delegation_tokens import token_hmac
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.create_delegation_token import (
    CreateDelegationTokenRequest,
    CreateDelegationTokenResponse,
)


async def handle(
    controller: Controller, ctx: RequestContext, request: CreateDelegationTokenRequest
) -> CreateDelegationTokenResponse:
    response = why_not_created(controller, ctx, request)
    if response is not None:
        return response
    decide = partial(
        create_token,
        config=controller.config,
        now=controller.clock.wall_ms(),
        owner=owner_of(ctx, request),
        requester=str(ctx.principal),
        renewers=[f"{renewer.principal_type}:{renewer.principal_name}" for renewer in request.renewers],
        max_lifetime=request.max_lifetime_ms,
    )
    response = creation_response(ctx, request, 0, 0)
    try:
        token = await controller.execute(decide)
    except KafkaError as error:
        response.error_code = error.code
        return response
    response.issue_timestamp_ms = token.issue_timestamp
    response.expiry_timestamp_ms = token.expiration_timestamp
    response.max_timestamp_ms = token.max_timestamp
    response.token_id = token.token_id
    response.hmac = token_hmac(controller.config.delegation_token_secret_key or "", token.token_id)
    return response
