"""The streams protocol can be disabled by streams.version or by group.coordinator.rebalance.protocols."""

from types import SimpleNamespace
from typing import Any

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.handlers.broker import (
    streams_group_describe,
    streams_group_heartbeat,
    streams_group_topology_description_update,
)
from pykbroker.broker.handlers.streams_protocol import require_streams_protocol
from pykbroker.broker.metadata.image import FeaturesImage, MetadataImage
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.streams_group_describe import StreamsGroupDescribeRequest
from pykbroker.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest
from pykbroker.protocol.messages.streams_group_topology_description_update import (
    StreamsGroupTopologyDescriptionUpdateRequest,
)


def broker(level: int = 1, protocols: tuple[str, ...] = ("classic", "streams")) -> Any:
    config = BrokerConfig()
    config.group_coordinator_rebalance_protocols = list(protocols)
    features = {"streams.version": level} if level else {}
    return SimpleNamespace(config=config, image=MetadataImage.empty()._replace(features=FeaturesImage(features)))


def test_an_enabled_streams_protocol_is_accepted() -> None:
    require_streams_protocol(broker())


@pytest.mark.parametrize("where", [broker(level=0), broker(protocols=("classic",))])
async def test_a_disabled_streams_protocol_returns_unsupported_version(where: Any) -> None:
    with pytest.raises(KafkaError) as caught:
        await streams_group_heartbeat.handle(where, RequestContext(88, 0), StreamsGroupHeartbeatRequest())
    assert caught.value.code == E.UNSUPPORTED_VERSION
    with pytest.raises(KafkaError) as caught:
        await streams_group_topology_description_update.handle(
            where, RequestContext(93, 0), StreamsGroupTopologyDescriptionUpdateRequest()
        )
    assert (caught.value.code, caught.value.message) == (E.UNSUPPORTED_VERSION, None)
    request = StreamsGroupDescribeRequest(group_ids=["g", "h"])
    with pytest.raises(KafkaError) as caught:
        await streams_group_describe.handle(where, RequestContext(89, 0), request)
    answer = streams_group_describe.error_response(request, caught.value, 0)
    assert [(row.group_id, row.error_code) for row in answer.groups] == [
        ("g", E.UNSUPPORTED_VERSION),
        ("h", E.UNSUPPORTED_VERSION),
    ]
