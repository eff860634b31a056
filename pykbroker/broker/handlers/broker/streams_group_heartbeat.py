"""StreamsGroupHeartbeat (88): a member of a streams group joins, stays or leaves; its internal topics are created.

KIP-1071. Kafka: KafkaApis.handleStreamsGroupHeartbeat.
"""

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Final

from pykbroker.broker.coordinator.group.member_history import note_heartbeat
from pykbroker.broker.coordinator.group.streams import configured_topology
from pykbroker.broker.coordinator.group.streams.configured_topology import ConfiguredInternalTopic
from pykbroker.broker.coordinator.group.streams.topology import named_topics, sizes
from pykbroker.broker.handlers.authorization import denied_names
from pykbroker.broker.handlers.group_members import require_group, require_topics
from pykbroker.broker.handlers.streams_protocol import require_streams_protocol
from pykbroker.broker.metadata.topic_names import is_internal, why_invalid
from pykbroker.broker.pending import compute, up_to_many
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.streams_group_heartbeat import (
    Status,
    StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse,
    Topology,
)

NEEDS = ("coordinator.services_loop", "coordinator.group.streams.checks", "coordinator.group.streams.heartbeat")

_ERRORS_IN_A_LINE: Final = 3
MISSING_INTERNAL_TOPICS: Final = configured_topology.Status.MISSING_INTERNAL_TOPICS


async def handle(
    broker: Services, ctx: RequestContext, request: StreamsGroupHeartbeatRequest
) -> StreamsGroupHeartbeatResponse:
    """Raises KafkaError."""
    require_streams_protocol(broker)
    require_group(broker, ctx, request.group_id)
    if request.topology is not None:
        names = await compute(partial(_checked_names, request.topology), up_to_many(sizes(request.topology)))
        if broker.authorizer is not None:
            await require_topics(broker, ctx, names)
    result = await broker.groups.streams_group_heartbeat(ctx, request)
    note_heartbeat(ctx, request, result.response, broker.clock.monotonic())
    if result.to_create and await _may_create(broker, ctx, result.to_create, result.response):
        broker.streams_topics.create(ctx, result.to_create, result.retry_ms)
        _add_errors(broker, result.to_create, result.response)
    return result.response


async def _may_create(
    broker: Services, ctx: RequestContext, topics: Iterable[str], response: StreamsGroupHeartbeatResponse
) -> bool:
    """Returns whether the client may create the topics. If not, adds the reason to the response's status."""
    create = AclOperation.CREATE
    rejected = await denied_names(broker, ctx, create, ResourceType.TOPIC, topics, or_cluster=create)
    if not rejected:
        return True
    problem = f"Unauthorized to CREATE on topics {', '.join(name for name in topics if name in rejected)}."
    missing = _missing_topics(response)
    if missing is None:
        response.status = [*(response.status or ()), Status(MISSING_INTERNAL_TOPICS, problem)]
    else:
        missing.status_detail += f"; {problem}"
    return False


def _missing_topics(response: StreamsGroupHeartbeatResponse) -> Status | None:
    return next((entry for entry in response.status or () if entry.status_code == MISSING_INTERNAL_TOPICS), None)


def _checked_names(topology: Topology) -> list[str]:
    """Validates and returns all topic names in the topology. Raises KafkaError(STREAMS_INVALID_TOPOLOGY)."""
    names = named_topics(topology)
    prohibited = [name for name in names if is_internal(name)]
    if prohibited:
        raise _invalid(
            f"Use of Kafka internal topics {','.join(prohibited)} in a Kafka Streams topology is prohibited."
        )
    illegal = [name for name in names if why_invalid(name) is not None]
    if illegal:
        raise _invalid(f"Topic names {','.join(illegal)} are not valid topic names.")
    return names


def _invalid(message: str) -> KafkaError:
    return KafkaError(ErrorCode.STREAMS_INVALID_TOPOLOGY, message)


def _add_errors(
    broker: Services, topics: Mapping[str, ConfiguredInternalTopic], response: StreamsGroupHeartbeatResponse
) -> None:
    errors = broker.streams_topics.errors(topics)
    missing = _missing_topics(response)
    if not errors or missing is None:
        return
    shown = ", ".join(f"{name} ({message})" for name, message in list(errors.items())[:_ERRORS_IN_A_LINE])
    if len(errors) > _ERRORS_IN_A_LINE:
        shown += f" and {len(errors) - _ERRORS_IN_A_LINE} more"
    missing.status_detail += f"; Creation failed: {shown}."
