"""ControllerRegistration (70): a standby controller reports its listeners and features (KIP-919)."""

from pykbroker.broker.controller.activation import controller_registration
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.features import allows_controller_registration
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.controller_registration import (
    ControllerRegistrationRequest,
    ControllerRegistrationResponse,
)

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    controller: Controller, ctx: RequestContext, request: ControllerRegistrationRequest
) -> ControllerRegistrationResponse:
    def decide(image: MetadataImage) -> ControllerResult[None]:
        if not allows_controller_registration(image.features.metadata_version):
            raise KafkaError(
                ErrorCode.UNSUPPORTED_VERSION,
                "The current MetadataVersion is too old to support controller registrations.",
            )
        listeners = [(each.name, each.host, each.port, each.security_protocol) for each in request.listeners]
        features = {each.name: (each.min_supported_version, each.max_supported_version) for each in request.features}
        record = controller_registration(request.controller_id, request.incarnation_id, listeners, features)
        return ControllerResult([record], None)

    await controller.execute_many(decide, len(request.listeners) + len(request.features))
    return ControllerRegistrationResponse(error_message=None)


def error_response(
    request: ControllerRegistrationRequest, error: KafkaError, version: int
) -> ControllerRegistrationResponse:
    return ControllerRegistrationResponse(error_code=error.code, error_message=error.message)
