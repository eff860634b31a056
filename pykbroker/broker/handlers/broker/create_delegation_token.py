"""CreateDelegationToken (38): checks how the client authenticated, then forwards to the controller."""

from typing import TYPE_CHECKING

from pykbroker.broker.handlers.delegation_tokens_view import why_not_created
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.messages.create_delegation_token import CreateDelegationTokenRequest

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message


async def handle(broker: Services, ctx: RequestContext, request: CreateDelegationTokenRequest) -> Message:
    return why_not_created(broker, ctx, request) or await broker.controller.forward(ctx, request)
