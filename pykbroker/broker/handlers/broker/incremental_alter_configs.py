"""IncrementalAlterConfigs (44): changes individual configs (KIP-339) or log levels (KIP-412)."""

from functools import partial

from pykbroker.broker.config.admin import ConfigAdmin
from pykbroker.broker.handlers.authorization import may_cluster
from pykbroker.broker.handlers.config_resources import left_over, note_removed_settings
from pykbroker.broker.pending import compute, in_turns, up_to_many
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ConfigResourceType
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterConfigsResource,
    AlterConfigsResourceResponse,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)


async def handle(
    broker: Services, ctx: RequestContext, request: IncrementalAlterConfigsRequest
) -> IncrementalAlterConfigsResponse:
    await note_removed_settings(broker.config.definitions, ctx, request.resources)
    admin = ConfigAdmin(broker.node_id, broker.dynamic_config, broker.image)
    preprocess = partial(
        admin.preprocess_incremental,
        request.resources,
        validate_only=request.validate_only,
        may_alter_loggers=_may_alter_loggers(broker, ctx, request),
    )
    done = await compute(preprocess, up_to_many(1 + len(entry.configs) for entry in request.resources))
    entries = await in_turns(
        _response_entry(resource, done.get(index)) for index, resource in enumerate(request.resources)
    )
    remaining, resources = await compute(partial(left_over, request.resources, done), len(entries))
    if remaining:
        forwarded = IncrementalAlterConfigsRequest(resources=resources, validate_only=request.validate_only)
        response = await broker.controller.forward(ctx, forwarded)
        assert isinstance(response, IncrementalAlterConfigsResponse)
        for index, entry in zip(remaining, response.responses, strict=True):
            entries[index] = entry
    return IncrementalAlterConfigsResponse(responses=entries)


def _may_alter_loggers(broker: Services, ctx: RequestContext, request: IncrementalAlterConfigsRequest) -> bool:
    if broker.authorizer is None or all(r.resource_type != ConfigResourceType.BROKER_LOGGER for r in request.resources):
        return True
    return may_cluster(broker, ctx, AclOperation.ALTER_CONFIGS, is_requested=True)


def error_response(
    request: IncrementalAlterConfigsRequest, error: KafkaError, version: int
) -> IncrementalAlterConfigsResponse:
    """Sets the error on every resource (IncrementalAlterConfigsRequest.getErrorResponse)."""
    return IncrementalAlterConfigsResponse(
        responses=[_response_entry(resource, error) for resource in request.resources]
    )


def _response_entry(resource: AlterConfigsResource, error: KafkaError | None) -> AlterConfigsResourceResponse:
    return AlterConfigsResourceResponse(
        error_code=error.code if error else 0,
        error_message=error.message if error else None,
        resource_type=resource.resource_type,
        resource_name=resource.resource_name,
    )
