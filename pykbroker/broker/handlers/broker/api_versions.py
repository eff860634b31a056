"""ApiVersions (18): returns the supported API versions and feature levels."""

from pykbroker.broker.dispatch.served import ALL_APIS, SERVED, advertised
from pykbroker.broker.handlers.api_versions_view import api_versions, check_request, intersect_forwardable_apis
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse


def basis(broker: Services) -> tuple[object, ...]:
    """Returns the state that a cached response depends on (see response_cache.py)."""
    link = broker.controller
    return broker.image, link.kraft_version, link.controller_versions


def handle(broker: Services, ctx: RequestContext, request: ApiVersionsRequest) -> ApiVersionsResponse:
    check_request(request, ctx.api_version)
    if request.cluster_id is not None and (request.cluster_id, request.node_id) != (broker.cluster_id, broker.node_id):
        # The client expected another broker at this address, so it must bootstrap again (KIP-1242).
        raise KafkaError(ErrorCode.REBOOTSTRAP_REQUIRED)
    served = ALL_APIS if broker.image.configs.client_metrics_subscriptions else SERVED
    entries = advertised(served, broker.config.unstable_api_versions_enable)
    link = broker.controller
    entries = intersect_forwardable_apis(entries, link.controller_versions)
    return api_versions(
        entries, broker.image, link.kraft_version, broker.config.unstable_feature_versions_enable, ctx.api_version
    )
