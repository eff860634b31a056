"""UnregisterController (94): removes a decommissioned controller from the cluster metadata (KIP-1312)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.unregister_controller import UnregisterControllerRequest, UnregisterControllerResponse

CLUSTER_OPERATION = "ALTER"


async def handle(
    controller: Controller, ctx: RequestContext, request: UnregisterControllerRequest
) -> UnregisterControllerResponse:
    if request.controller_id == controller.node_id:
        raise KafkaError(ErrorCode.INVALID_REQUEST, "Controller cannot unregister itself while it is active.")

    def decide(image: MetadataImage) -> ControllerResult[None]:
        return ControllerResult(controller.cluster.unregister_controller(request.controller_id), None)

    await controller.execute(decide)
    return UnregisterControllerResponse()


def error_response(
    request: UnregisterControllerRequest, error: KafkaError, version: int
) -> UnregisterControllerResponse:
    return UnregisterControllerResponse(error_code=error.code, error_message=error.message)
