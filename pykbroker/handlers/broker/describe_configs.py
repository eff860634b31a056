"""DescribeConfigs (32): values of configs and where they come from (KIP-133, KIP-226, KIP-569)."""

from pykbroker.handlers.configs_view import KnownConfigs, describe_configs
from pykbroker.handlers.configs_view import error_response as error_response
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse
from pykbroker.request import RequestContext
from pykbroker.services import Services


async def handle(broker: Services, ctx: RequestContext, request: DescribeConfigsRequest) -> DescribeConfigsResponse:
    known = KnownConfigs(broker.node_id, broker.dynamic_config, broker.image)
    return await describe_configs(broker, ctx, request, known)
