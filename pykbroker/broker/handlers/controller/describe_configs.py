"""DescribeConfigs (32) on the controller's listener, for `kafka-configs --bootstrap-controller` (KIP-919)."""

from pykbroker.broker.config.dynamic import DynamicBrokerConfig
from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.configs_view import KnownConfigs, describe_configs
from pykbroker.broker.handlers.configs_view import error_response as error_response
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse


async def handle(
    controller: Controller, ctx: RequestContext, request: DescribeConfigsRequest
) -> DescribeConfigsResponse:
    image = controller.image
    own = DynamicBrokerConfig(controller.config, controller.node_id, image)
    return await describe_configs(controller, ctx, request, KnownConfigs(controller.node_id, own, image))
