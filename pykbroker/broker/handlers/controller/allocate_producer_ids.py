"""AllocateProducerIds (67): a block of producer ids for a broker (KIP-730)."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.allocate_producer_ids import AllocateProducerIdsRequest, AllocateProducerIdsResponse

CLUSTER_OPERATION = "CLUSTER_ACTION"


async def handle(
    controller: Controller, ctx: RequestContext, request: AllocateProducerIdsRequest
) -> AllocateProducerIdsResponse:
    block = await controller.allocate_producer_ids(request.broker_id, request.broker_epoch)
    return AllocateProducerIdsResponse(producer_id_start=block.first, producer_id_len=block.size)
