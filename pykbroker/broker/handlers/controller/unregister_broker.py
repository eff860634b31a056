"""UnregisterBroker (64): removes a decommissioned broker from the cluster metadata (KIP-500)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.messages.unregister_broker import UnregisterBrokerRequest, UnregisterBrokerResponse

CLUSTER_OPERATION = "ALTER"


async def handle(
    controller: Controller, ctx: RequestContext, request: UnregisterBrokerRequest
) -> UnregisterBrokerResponse:
    def decide(image: MetadataImage) -> ControllerResult[None]:
        return ControllerResult(controller.cluster.unregister(request.broker_id), None)

    await controller.execute(decide)
    controller.heartbeats.remove(request.broker_id)
    return UnregisterBrokerResponse()


def error_response(request: UnregisterBrokerRequest, error: KafkaError, version: int) -> UnregisterBrokerResponse:
    return UnregisterBrokerResponse(error_code=error.code, error_message=error.message)
