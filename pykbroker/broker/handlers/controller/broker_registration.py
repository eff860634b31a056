"""BrokerRegistration (62): registers a broker each time that it starts (KIP-631, KIP-858)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.broker_registration import BrokerRegistrationRequest, BrokerRegistrationResponse

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    controller: Controller, ctx: RequestContext, request: BrokerRegistrationRequest
) -> BrokerRegistrationResponse:
    now = controller.clock.monotonic()

    def decide(image: MetadataImage) -> ControllerResult[int]:
        existing = image.brokers.get(request.broker_id)
        has_session = existing is not None and controller.heartbeats.has_valid_session(existing.id, existing.epoch, now)
        # When all nodes stop together, the last broker finds no controller. Its clean shutdown proves that it has
        # ended.
        if existing is not None and request.previous_broker_epoch == existing.epoch:
            has_session = has_session and controller.heartbeats.has_heard_from(existing.id)
        records, epoch = controller.cluster.register(request, controller.next_offset, has_session=has_session)
        controller.registered(request.broker_id, controller.next_offset + len(records) - 1)
        if existing is not None and epoch != existing.epoch and (elections := controller.longest_log) is not None:
            elections.registered(existing.id, has_crashed=request.previous_broker_epoch != existing.epoch)
        return ControllerResult(records, epoch)

    return BrokerRegistrationResponse(broker_epoch=await controller.execute(decide))
