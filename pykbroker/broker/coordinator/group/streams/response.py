"""Builds the StreamsGroupHeartbeat response: member epoch, tasks, endpoints and statuses.

Kafka: the second half of GroupMetadataManager.streamsGroupHeartbeat.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from pykbroker.broker.coordinator.group.streams.configured_topology import ConfiguredTopology, Status
from pykbroker.broker.coordinator.group.streams.endpoints import endpoint_partitions
from pykbroker.broker.coordinator.group.streams.group import Configured, StreamsGroup
from pykbroker.broker.coordinator.group.streams.member import StreamsMember
from pykbroker.broker.coordinator.group.streams.tasks import in_heartbeat_order
from pykbroker.protocol.messages.streams_group_heartbeat import Status as StatusRow
from pykbroker.protocol.messages.streams_group_heartbeat import (
    StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse,
    TaskIds,
)

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.streams.settings import StreamsSettings

Statuses = list[tuple[Status, str]]

_FIRST_VERSION_WITH_MISSING_TAGS: Final = 1


def heartbeat_response(
    group: StreamsGroup,
    request: StreamsGroupHeartbeatRequest,
    old: StreamsMember,
    new: StreamsMember,
    configured: Configured,
    settings: StreamsSettings,
) -> StreamsGroupHeartbeatResponse:
    """Builds the response. Includes tasks if they changed, and endpoints if the member's copy is outdated.

    `old` is the member before this heartbeat. Raises KafkaError.
    """
    group_id = group.group_id
    response = StreamsGroupHeartbeatResponse(
        member_id=new.member_id,
        member_epoch=new.epoch,
        acceptable_recovery_lag=settings.acceptable_recovery_lag(group_id),
        task_offset_interval_ms=settings.task_offset_interval_ms(group_id),
    )
    tasks_changed = old.held != new.held
    if request.member_epoch == 0 or tasks_changed:
        held = new.held.without_epochs()
        response.active_tasks = _task_entries(held.active)
        response.standby_tasks = _task_entries(held.standby)
        response.warmup_tasks = _task_entries(held.warmup)
    if old.user_endpoint != new.user_endpoint or (tasks_changed and new.user_endpoint is not None):
        group.endpoints_epoch += 1
    if group.endpoints_epoch != request.endpoint_information_epoch:
        entries = endpoint_partitions(group, new, configured.result, configured.topics)
        response.partitions_by_user_endpoint = entries
    return response


def _task_entries(tasks: Mapping[str, frozenset[int]]) -> list[TaskIds]:
    return [TaskIds(subtopology_id=key, partitions=sorted(tasks[key])) for key in in_heartbeat_order(tasks)]


def status_entries(
    statuses: Statuses,
    group: StreamsGroup,
    topology: ConfiguredTopology,
    member: StreamsMember,
    wanted_tags: list[str],
    version: int,
) -> list[StatusRow]:
    """Returns `statuses` for the response, plus any status about the topology, a shutdown or missing tags."""
    if topology.problem is not None:
        statuses.append(topology.problem)
    if group.shutdown_requested_by is not None:
        statuses.append(
            (
                Status.SHUTDOWN_APPLICATION,
                f"Streams group member {group.shutdown_requested_by} encountered a fatal error and requested a "
                "shutdown for the entire application.",
            )
        )
    if version >= _FIRST_VERSION_WITH_MISSING_TAGS:
        has = dict(member.client_tags)
        missing = [tag for tag in wanted_tags if tag not in has]
        if missing:
            statuses.append(
                (
                    Status.MISSING_CLIENT_TAGS,
                    f"Missing required client tags for rack-aware standby assignment: [{', '.join(missing)}]. "
                    "Configure them via 'client.tag.<tagKey>' in your Streams config.",
                )
            )
    return [StatusRow(status_code=status, status_detail=detail) for status, detail in statuses]
