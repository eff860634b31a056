"""ApiVersions (18) on the controller. Brokers use it to limit the versions that they advertise for forwarded APIs."""

from pykbroker.broker.controller.apis import SERVED_BY_CONTROLLER
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.dispatch.served import advertised
from pykbroker.broker.handlers.api_versions_view import api_versions, check_request
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse


async def handle(controller: Controller, ctx: RequestContext, request: ApiVersionsRequest) -> ApiVersionsResponse:
    check_request(request, ctx.api_version)
    entries = advertised(SERVED_BY_CONTROLLER, controller.config.unstable_api_versions_enable)
    image, kraft_version = controller.published_image, controller.kraft_version
    # As in Kafka, a controller's feature ranges here depend on the setting for unstable APIs.
    return api_versions(entries, image, kraft_version, controller.config.unstable_api_versions_enable, ctx.api_version)
