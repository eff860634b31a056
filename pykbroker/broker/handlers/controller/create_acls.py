"""CreateAcls (30): adds ACLs for literal or prefixed resource names (KIP-140, KIP-290)."""

from functools import partial

from pykbroker.broker.controller import acl_control
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.authorization import require_acls
from pykbroker.broker.metadata.image import AclImage
from pykbroker.broker.pending import compute
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation
from pykbroker.protocol.messages.create_acls import AclCreationResult, CreateAclsRequest, CreateAclsResponse


async def handle(controller: Controller, ctx: RequestContext, request: CreateAclsRequest) -> CreateAclsResponse:
    require_acls(controller, ctx, AclOperation.ALTER)
    count = len(request.creations)
    acls = await compute(partial(_wanted, request), count)
    effort = count + len(controller.image.acls) // acl_control.ACLS_PER_WORK_ITEM
    errors = await controller.execute_many(lambda image: acl_control.create_acls(image, acls), effort)
    return await compute(partial(_response, errors), count)


def _wanted(request: CreateAclsRequest) -> list[AclImage]:
    return [
        AclImage(
            creation.resource_type,
            creation.resource_name,
            creation.resource_pattern_type,
            creation.principal,
            creation.host,
            creation.operation,
            creation.permission_type,
        )
        for creation in request.creations
    ]


def _response(errors: list[KafkaError | None]) -> CreateAclsResponse:
    return CreateAclsResponse(results=[_response_entry(error) for error in errors])


def error_response(request: CreateAclsRequest, error: KafkaError, version: int) -> CreateAclsResponse:
    """Sets the error on every entry, because the response has no top-level error."""
    return CreateAclsResponse(results=[_response_entry(error) for _ in request.creations])


def _response_entry(error: KafkaError | None) -> AclCreationResult:
    return (
        AclCreationResult() if error is None else AclCreationResult(error_code=error.code, error_message=error.message)
    )
