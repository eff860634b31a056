"""AlterConfigs (33): replaces all configs of a resource. The broker validates, then forwards to the controller."""

from functools import partial

from pykbroker.broker.config.admin import ConfigAdmin
from pykbroker.broker.handlers.config_resources import left_over, note_removed_settings
from pykbroker.broker.pending import compute, in_turns, up_to_many
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.alter_configs import (
    AlterConfigsRequest,
    AlterConfigsResource,
    AlterConfigsResourceResponse,
    AlterConfigsResponse,
)


async def handle(broker: Services, ctx: RequestContext, request: AlterConfigsRequest) -> AlterConfigsResponse:
    await note_removed_settings(broker.config.definitions, ctx, request.resources)
    admin = ConfigAdmin(broker.node_id, broker.dynamic_config, broker.image)
    preprocess = partial(admin.preprocess_legacy, request.resources)
    done = await compute(preprocess, up_to_many(1 + len(entry.configs) for entry in request.resources))
    entries = await in_turns(
        _response_entry(resource, done.get(index)) for index, resource in enumerate(request.resources)
    )
    remaining, resources = await compute(partial(left_over, request.resources, done), len(entries))
    if remaining:
        forwarded = AlterConfigsRequest(resources=resources, validate_only=request.validate_only)
        response = await broker.controller.forward(ctx, forwarded)
        assert isinstance(response, AlterConfigsResponse)
        for index, entry in zip(remaining, response.responses, strict=True):
            entries[index] = entry
    return AlterConfigsResponse(responses=entries)


def error_response(request: AlterConfigsRequest, error: KafkaError, version: int) -> AlterConfigsResponse:
    """Sets the error on every resource (AlterConfigsRequest.getErrorResponse)."""
    return AlterConfigsResponse(responses=[_response_entry(resource, error) for resource in request.resources])


def _response_entry(resource: AlterConfigsResource, error: KafkaError | None) -> AlterConfigsResourceResponse:
    return AlterConfigsResourceResponse(
        error_code=error.code if error else 0,
        error_message=error.message if error else None,
        resource_type=resource.resource_type,
        resource_name=resource.resource_name,
    )
