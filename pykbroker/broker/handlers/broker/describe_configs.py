"""DescribeConfigs (32): values of configs and where they come from (KIP-133, KIP-226, KIP-569)."""

from pykbroker.broker.handlers.configs_view import KnownConfigs, describe_configs
from pykbroker.broker.handlers.configs_view import error_response as error_response
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse


async def handle(broker: Services, ctx: RequestContext, request: DescribeConfigsRequest) -> DescribeConfigsResponse:
    known = KnownConfigs(broker.node_id, broker.dynamic_config, broker.image)
    return await describe_configs(broker, ctx, request, known)
