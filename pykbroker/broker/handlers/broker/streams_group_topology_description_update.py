"""StreamsGroupTopologyDescriptionUpdate (93): sends a topology description to a broker plugin. KIP-1331.

pykbroker has no plugins, so it responds like a Kafka broker without one and never requests descriptions.
Kafka: KafkaApis.handleStreamsGroupTopologyDescriptionUpdate.
"""

from typing import NoReturn

from pykbroker.broker.handlers.group_members import require_group
from pykbroker.broker.handlers.streams_protocol import require_streams_protocol
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.streams_group_topology_description_update import (
    StreamsGroupTopologyDescriptionUpdateRequest,
)


async def handle(
    broker: Services, ctx: RequestContext, request: StreamsGroupTopologyDescriptionUpdateRequest
) -> NoReturn:
    """Raises KafkaError."""
    require_streams_protocol(broker)
    require_group(broker, ctx, request.group_id)
    raise KafkaError(
        ErrorCode.UNSUPPORTED_VERSION, "The broker has no streams group topology description plugin configured."
    )
