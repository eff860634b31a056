"""PushTelemetry (72): receives a client's metrics in OpenTelemetry format, usually compressed. KIP-714."""

from functools import partial

from pykbroker.broker.handlers.client_information import client_information
from pykbroker.broker.pending import NowOrLater, give_way, in_thread
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.broker.telemetry.client_metrics_manager import unpack
from pykbroker.ids import Uuid
from pykbroker.protocol.messages.push_telemetry import PushTelemetryRequest, PushTelemetryResponse


def handle(broker: Services, ctx: RequestContext, request: PushTelemetryRequest) -> NowOrLater[PushTelemetryResponse]:
    """Accepts metrics at the subscription's push interval. Needs no authorization. Raises KafkaError."""
    broker.client_metrics.push(client_information(ctx), request, broker.clock.monotonic() * 1000)
    if not request.metrics:
        return PushTelemetryResponse()
    return _accept_payload(broker, request.client_instance_id, request.compression_type, bytes(request.metrics))


async def _accept_payload(broker: Services, instance_id: Uuid, codec: int, payload: bytes) -> PushTelemetryResponse:
    """Unpacks the payload in a thread, because its uncompressed size is unknown, and stores it. Raises KafkaError."""
    manager = broker.client_metrics
    metrics = await in_thread(partial(unpack, codec, payload, manager.max_bytes))
    for _ in manager.take(instance_id, metrics, broker.clock.wall_ms()):
        await give_way()
    return PushTelemetryResponse()
