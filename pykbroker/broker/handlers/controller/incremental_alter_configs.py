"""IncrementalAlterConfigs (44) in the controller: turns the requested changes into metadata records (KIP-339)."""

from functools import partial

from pykbroker.broker.controller.configuration_control import ConfigurationControl, Operation, Resource
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.handlers.config_resources import distinct, without_denied
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.pending import compute, in_turns, up_to_many
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterConfigsResourceResponse,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)


async def handle(
    controller: Controller, ctx: RequestContext, request: IncrementalAlterConfigsRequest
) -> IncrementalAlterConfigsResponse:
    resources, rejected = await compute(partial(distinct, request.resources), len(request.resources))
    resources = await without_denied(controller, ctx, resources, rejected)

    def decide(image: MetadataImage) -> ControllerResult[dict[Resource, KafkaError | None]]:
        changes = {
            key: [Operation(config.name, config.config_operation, config.value) for config in resource.configs]
            for key, resource in resources.items()
        }
        control = ConfigurationControl(image, controller.config, controller.node_id, ctx)
        result = control.incremental_alter(changes)
        return ControllerResult([], result.response) if request.validate_only else result

    results = await controller.execute_many(
        decide, up_to_many(1 + len(resource_entry.configs) for resource_entry in resources.values())
    )
    entries = await in_turns(_response_entry(*each) for each in (*rejected, *results.items()))
    return IncrementalAlterConfigsResponse(responses=entries)


def error_response(
    request: IncrementalAlterConfigsRequest, error: KafkaError, version: int
) -> IncrementalAlterConfigsResponse:
    """Sets the error on every resource (IncrementalAlterConfigsRequest.getErrorResponse)."""
    entries = [_response_entry((each.resource_type, each.resource_name), error) for each in request.resources]
    return IncrementalAlterConfigsResponse(responses=entries)


def _response_entry(resource: Resource, error: KafkaError | None) -> AlterConfigsResourceResponse:
    return AlterConfigsResourceResponse(
        error_code=error.code if error else 0,
        error_message=error.message if error else None,
        resource_type=resource[0],
        resource_name=resource[1],
    )
