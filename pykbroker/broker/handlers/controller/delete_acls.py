"""DeleteAcls (31): deletes the ACLs that match any of the filters."""

from functools import partial

from pykbroker.broker.controller import acl_control
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.authorization import require_acls
from pykbroker.broker.metadata.image import AclImage
from pykbroker.broker.pending import compute
from pykbroker.broker.request import RequestContext
from pykbroker.broker.security.acl_filter import AclFilter
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation
from pykbroker.protocol.messages.delete_acls import (
    DeleteAclsFilterResult,
    DeleteAclsMatchingAcl,
    DeleteAclsRequest,
    DeleteAclsResponse,
)


async def handle(controller: Controller, ctx: RequestContext, request: DeleteAclsRequest) -> DeleteAclsResponse:
    require_acls(controller, ctx, AclOperation.ALTER)
    count = len(request.filters)
    valid, rejected = await compute(partial(_read, request), count)
    effort = count + len(controller.image.acls) // acl_control.ACLS_PER_WORK_ITEM
    deleted = await controller.execute_many(lambda image: acl_control.delete_acls(image, valid), effort)
    return await compute(partial(_response, rejected, deleted), count + sum(map(len, deleted)))


def _read(request: DeleteAclsRequest) -> tuple[list[AclFilter], list[KafkaError | None]]:
    """Returns the valid filters, and an error or None for each filter in the request."""
    filters = [AclFilter.of(each) for each in request.filters]
    rejected = [each.why_invalid() for each in filters]
    return [each for each, error in zip(filters, rejected, strict=True) if error is None], rejected


def _response(rejected: list[KafkaError | None], deleted: list[list[AclImage]]) -> DeleteAclsResponse:
    left = iter(deleted)
    return DeleteAclsResponse(
        filter_results=[_error_entry(error) if error else _deleted(next(left)) for error in rejected]
    )


def error_response(request: DeleteAclsRequest, error: KafkaError, version: int) -> DeleteAclsResponse:
    """Sets the error on every entry, because the response has no top-level error."""
    return DeleteAclsResponse(filter_results=[_error_entry(error) for _ in request.filters])


def _error_entry(error: KafkaError) -> DeleteAclsFilterResult:
    return DeleteAclsFilterResult(error_code=error.code, error_message=error.message)


def _deleted(acls: list[AclImage]) -> DeleteAclsFilterResult:
    entries = [
        DeleteAclsMatchingAcl(
            error_message=None,
            resource_type=acl.resource_type,
            resource_name=acl.resource_name,
            pattern_type=acl.pattern_type,
            principal=acl.principal,
            host=acl.host,
            operation=acl.operation,
            permission_type=acl.permission_type,
        )
        for acl in acls
    ]
    return DeleteAclsFilterResult(error_message=None, matching_acls=entries)
