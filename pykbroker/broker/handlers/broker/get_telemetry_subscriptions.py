"""GetTelemetrySubscriptions (71): returns which metrics a client should push, and how often. KIP-714."""

from pykbroker.broker.handlers.client_information import client_information
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.broker.telemetry.client_metrics_manager import ACCEPTED_CODECS
from pykbroker.protocol.messages.get_telemetry_subscriptions import (
    GetTelemetrySubscriptionsRequest,
    GetTelemetrySubscriptionsResponse,
)


def handle(
    broker: Services, ctx: RequestContext, request: GetTelemetrySubscriptionsRequest
) -> GetTelemetrySubscriptionsResponse:
    """Returns the client's subscription. Needs no authorization. Raises KafkaError."""
    manager = broker.client_metrics
    now_ms = broker.clock.monotonic() * 1000
    subscription = manager.subscribe(client_information(ctx), request.client_instance_id, now_ms)
    return GetTelemetrySubscriptionsResponse(
        client_instance_id=subscription.instance_id,
        subscription_id=subscription.id,
        accepted_compression_types=list(ACCEPTED_CODECS),
        push_interval_ms=subscription.push_interval_ms,
        telemetry_max_bytes=manager.max_bytes,
        delta_temporality=True,
        requested_metrics=subscription.metrics,
    )
