"""Authorization and responses of the delegation token APIs, for brokers and controllers (KIP-48)."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final, Protocol

from pykbroker.broker.handlers.authorization import Guarded, may
from pykbroker.broker.metadata.image import DelegationTokenImage, MetadataImage
from pykbroker.broker.pending import in_turns
from pykbroker.broker.request import ANONYMOUS, RequestContext
from pykbroker.broker.security.delegation_tokens import token_hmac
from pykbroker.errors import KafkaError
from pykbroker.ids import TokenPrincipal
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_delegation_token import (
    CreateDelegationTokenRequest,
    CreateDelegationTokenResponse,
)
from pykbroker.protocol.messages.describe_delegation_token import (
    DescribedDelegationToken,
    DescribedDelegationTokenRenewer,
    DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse,
)

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

NEVER: Final = -1  # the value of each timestamp field in a response without a token
_USER: Final = "User"
_FIRST_VERSION_WITH_REQUESTER: Final = 3  # first version whose response names the requester


class Node(Guarded, Protocol):
    @property
    def config(self) -> BrokerConfig: ...
    @property
    def image(self) -> MetadataImage: ...


def may_ask(ctx: RequestContext) -> bool:
    """Returns whether the client has authenticated by some means other than a delegation token.

    For a forwarded request, the forwarding broker has already checked this.
    """
    if isinstance(ctx.principal, TokenPrincipal) or ctx.security_protocol == "PLAINTEXT":
        return False
    return ctx.security_protocol != "SSL" or ctx.principal != ANONYMOUS


def require_token_requests_allowed(ctx: RequestContext) -> None:
    """Raises KafkaError unless the client may use the delegation token APIs."""
    if not may_ask(ctx):
        raise KafkaError(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)


def expiry_on_error(error: KafkaError) -> int:
    """Returns the expiry timestamp for a failed RenewDelegationToken or ExpireDelegationToken response."""
    return NEVER if error.code == ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED else 0


def owner_of(ctx: RequestContext, request: CreateDelegationTokenRequest) -> str:
    """Returns the owner of the requested token, by default the requester."""
    if not request.owner_principal_name:
        return str(ctx.principal)
    return f"{request.owner_principal_type}:{request.owner_principal_name}"


def why_not_created(
    node: Guarded, ctx: RequestContext, request: CreateDelegationTokenRequest
) -> CreateDelegationTokenResponse | None:
    owner = owner_of(ctx, request)
    if not may_ask(ctx):
        code = ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    elif owner != ctx.principal and not may(node, ctx, AclOperation.CREATE_TOKENS, ResourceType.USER, owner):
        code = ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED
    elif any(renewer.principal_type != _USER for renewer in request.renewers):
        code = ErrorCode.INVALID_PRINCIPAL_TYPE
    else:
        return None
    return creation_response(ctx, request, code, NEVER)


def creation_response(
    ctx: RequestContext, request: CreateDelegationTokenRequest, code: int, times: int
) -> CreateDelegationTokenResponse:
    """Returns a response without a token, with all timestamps set to `times`."""
    response = CreateDelegationTokenResponse(
        error_code=code, issue_timestamp_ms=times, expiry_timestamp_ms=times, max_timestamp_ms=times
    )
    response.principal_type, _, response.principal_name = owner_of(ctx, request).partition(":")
    if ctx.api_version >= _FIRST_VERSION_WITH_REQUESTER:
        requester_type, _, requester = ctx.principal.partition(":")
        response.token_requester_principal_type, response.token_requester_principal_name = requester_type, requester
    return response


async def describe_tokens(
    node: Node, ctx: RequestContext, request: DescribeDelegationTokenRequest
) -> DescribeDelegationTokenResponse:
    """Describes the tokens that the client may see, filtered by the requested owners. Raises KafkaError."""
    require_token_requests_allowed(ctx)
    secret_key = node.config.delegation_token_secret_key
    if not secret_key:
        raise KafkaError(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED)
    owners = None
    if request.owners is not None:
        owners = {f"{owner.principal_type}:{owner.principal_name}" for owner in request.owners}
    includes_requester = ctx.api_version >= _FIRST_VERSION_WITH_REQUESTER
    entries = (
        _response_entry(token, secret_key, includes_requester=includes_requester)
        for token in _visible(node, ctx, owners)
    )
    return DescribeDelegationTokenResponse(tokens=await in_turns(entries))


def _visible(node: Node, ctx: RequestContext, owners: set[str] | None) -> Iterator[DelegationTokenImage]:
    for token in node.image.delegation_tokens.values():
        known = {token.owner, token.requester, *token.renewers}
        if owners is not None and owners.isdisjoint(known):
            continue
        if (
            ctx.principal in known
            or may(node, ctx, AclOperation.DESCRIBE, ResourceType.DELEGATION_TOKEN, token.token_id, is_needed=False)
            or may(node, ctx, AclOperation.DESCRIBE_TOKENS, ResourceType.USER, token.owner, is_needed=False)
        ):
            yield token


def _response_entry(
    token: DelegationTokenImage, secret_key: str, *, includes_requester: bool
) -> DescribedDelegationToken:
    owner_type, _, owner = token.owner.partition(":")
    requester_type, _, requester = token.requester.partition(":") if includes_requester else ("", "", "")
    renewers = [renewer.partition(":") for renewer in token.renewers]
    return DescribedDelegationToken(
        principal_type=owner_type,
        principal_name=owner,
        token_requester_principal_type=requester_type,
        token_requester_principal_name=requester,
        issue_timestamp=token.issue_timestamp,
        expiry_timestamp=token.expiration_timestamp,
        max_timestamp=token.max_timestamp,
        token_id=token.token_id,
        hmac=token_hmac(secret_key, token.token_id),
        renewers=[DescribedDelegationTokenRenewer(kind, name) for kind, _, name in renewers],
    )
