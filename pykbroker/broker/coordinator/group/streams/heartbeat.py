"""Handles StreamsGroupHeartbeat: members send their topology, report and receive tasks, and leave (KIP-1071).

Each heartbeat has four steps:
1. Update the member.
2. Check the topology's topics, and bump the group epoch if anything changed.
3. Compute a target assignment for a new epoch, subject to the initial delay and the assignment interval.
4. Reconcile the member towards its target assignment.

As in Kafka 4.4, active tasks move without a warm-up, although members can hold warm-up tasks.
Kafka: GroupMetadataManager.streamsGroupHeartbeat.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.classic.records import classic_group_tombstone
from pykbroker.broker.coordinator.group.modern.member import LEAVE, LEAVE_STATIC
from pykbroker.broker.coordinator.group.modern.metadata_hash import MetadataHasher
from pykbroker.broker.coordinator.group.modern.static_members import check_released, known_static_member
from pykbroker.broker.coordinator.group.streams.checks import check_epoch, check_room, check_tasks
from pykbroker.broker.coordinator.group.streams.configured_topology import (
    ConfiguredInternalTopic,
    Status,
)
from pykbroker.broker.coordinator.group.streams.group import STABLE, Configured, StreamsGroup
from pykbroker.broker.coordinator.group.streams.internal_topics import configure_topics
from pykbroker.broker.coordinator.group.streams.member import Endpoint, MemberState, StreamsMember
from pykbroker.broker.coordinator.group.streams.reconciliation import Step, reconcile
from pykbroker.broker.coordinator.group.streams.records import (
    current_assignment_record,
    group_epoch_record,
    member_metadata_record,
    member_tombstones,
    target_assignment_record,
    target_epoch_record,
    topology_value_record,
)
from pykbroker.broker.coordinator.group.streams.settings import StreamsSettings
from pykbroker.broker.coordinator.group.streams.targets import STREAMS_ASSIGNMENT, StreamsTargets
from pykbroker.broker.coordinator.group.streams.task_offsets import TaskOffsets
from pykbroker.broker.coordinator.group.streams.tasks import Tasks, task_set
from pykbroker.broker.coordinator.group.streams.timers import INITIAL, REBALANCE, STREAMS_TIMERS, StreamsTimers
from pykbroker.broker.coordinator.group.streams.topology import Topology, topology_from
from pykbroker.broker.coordinator.shard import TIMER_RETRY_MS, Outcome
from pykbroker.broker.coordinator.timeline import Timeline
from pykbroker.errors import KafkaError
from pykbroker.events.group_members import SessionExpired
from pykbroker.events.journal import note
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.group.streams.response import Statuses
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.request import RequestContext
    from pykbroker.clock import Clock
    from pykbroker.protocol.messages.streams_group_heartbeat import (
        StreamsGroupHeartbeatRequest,
        StreamsGroupHeartbeatResponse,
    )
    from pykbroker.protocol.messages.streams_group_heartbeat import Topology as HeartbeatTopology

logger = get_logger(__name__)


class HeartbeatResult(NamedTuple):
    """The response, and the internal topics that the broker should create (StreamsGroupHeartbeatResult).

    A failed creation is reported for `retry_ms`, which is two configured heartbeat intervals, and then retried.
    """

    response: StreamsGroupHeartbeatResponse
    to_create: Mapping[str, ConfiguredInternalTopic]
    retry_ms: int = 0


class StreamsGroups:
    """The streams groups of one shard. `TIMERS` holds the prefixes of the timer keys that this class handles."""

    TIMERS = frozenset((*STREAMS_TIMERS, STREAMS_ASSIGNMENT))

    def __init__(
        self,
        settings: StreamsSettings,
        clock: Clock,
        timers: Timers,
        groups: Groups,
        image: Callable[[], MetadataImage],
    ) -> None:
        self._clock = clock
        self._groups = groups
        self._image = image
        self.settings = settings
        self.timers = StreamsTimers(clock, timers)
        self.targets = StreamsTargets(settings, clock, timers, self.timers, groups)
        self.assignments = self.targets.delayed
        self.hasher = MetadataHasher(image)

    # -- StreamsGroupHeartbeat

    def configured(self, group_id: str, requested: HeartbeatTopology) -> Configured:
        """Resolves a request's topology against the current topics. May run in a thread. Raises KafkaError."""
        topology = topology_from(requested)
        group = self._groups.get(group_id)
        known = group.configured if isinstance(group, StreamsGroup) else None
        if known is not None and known.topics is self._image().topics and known.topology == topology:
            return known
        return self._with_topics(topology)

    def heartbeat(
        self, ctx: RequestContext, request: StreamsGroupHeartbeatRequest, prechecked: Configured | None = None
    ) -> Outcome[HeartbeatResult]:
        """Handles a validated heartbeat. Raises KafkaError.

        `prechecked` is the request's topology, if the method `configured` has already resolved it against the topics.
        """
        from pykbroker.broker.coordinator.group.streams.response import heartbeat_response, status_entries

        if request.member_epoch in (LEAVE, LEAVE_STATIC):
            return self._leave(request)
        out: Outcome[HeartbeatResult] = Outcome()
        statuses: Statuses = []
        group = self._group(request, out)
        member = self._member(group, request, out)
        updated = _updated_member(member, ctx, request)
        if updated != member:
            out.records.append(member_metadata_record(group.group_id, updated))
        topology = self._topology(group, request, prechecked, out)
        if group.topology is not None and updated.topology_epoch < group.topology.epoch:
            statuses.append((Status.STALE_TOPOLOGY, _stale(updated.topology_epoch, group.topology.epoch)))
        configured = self._configure(group, topology, prechecked)
        if configured.result.is_ready:
            check_tasks(configured.result, request)
        _take_offsets(group, request)
        epochs = self._refresh(
            group, configured, updated, changed=_needs_new_assignment(member, updated, request), out=out
        )
        if group.is_empty and (delay := self.settings.initial_rebalance_delay_ms(group.group_id)) > 0:
            self.timers.await_members(group.group_id, delay)
        target_epoch, target = self.targets.update(group, updated, epochs, configured.result, statuses, out)
        updated = self._step(group, updated, Step(target_epoch, target, _reported_tasks(request)), out)
        self.timers.restart_session(group.group_id, updated.member_id, self.settings.session_timeout_ms(group.group_id))
        if request.shutdown_application:
            _request_shutdown(group, updated.member_id)
        response = heartbeat_response(group, request, member, updated, configured, self.settings)
        is_converging = bool(out.records) or not updated.is_reconciled_to(target_epoch)
        response.heartbeat_interval_ms = self.settings.next_heartbeat_ms(
            group, self._clock.wall_ms(), is_converging=is_converging
        )
        if group.group_id in self._groups:
            response.endpoint_information_epoch = group.endpoints_epoch
        tags = self.settings.rack_aware_tags(group.group_id)
        response.status = status_entries(statuses, group, configured.result, updated, tags, ctx.api_version)
        retry_ms = 2 * self.settings.heartbeat_interval_ms(group.group_id)
        out.response = HeartbeatResult(response, configured.result.to_create, retry_ms)
        return out

    def _group(self, request: StreamsGroupHeartbeatRequest, out: Outcome[Any]) -> StreamsGroup:
        """Returns the streams group. A new group is added to the shard only when its records are replayed.

        Raises KafkaError GROUP_ID_NOT_FOUND, GROUP_MAX_SIZE_REACHED.
        """
        group_id, joins = request.group_id, request.member_epoch == 0
        existing = self._groups.get(group_id)
        if joins and (existing is None or (isinstance(existing, ClassicGroup) and existing.is_empty)):
            if existing is not None:
                # Replaying the tombstone removes the classic group but keeps its offsets.
                out.records.append(classic_group_tombstone(group_id))
            existing = StreamsGroup(group_id, Timeline())
        if existing is None:
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Streams group {group_id} not found.")
        if not isinstance(existing, StreamsGroup):
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a streams group.")
        if joins:
            check_room(existing, request, self.settings.max_size)
        return existing

    # -- the member

    def _member(self, group: StreamsGroup, request: StreamsGroupHeartbeatRequest, out: Outcome[Any]) -> StreamsMember:
        """Returns the member as it was before this heartbeat, or a new one if it is joining. Raises KafkaError."""
        member_id, instance_id = request.member_id, request.instance_id
        if request.member_epoch == 0:
            existing = group.static_member(instance_id)
            if existing is not None and instance_id is not None:
                check_released(existing, member_id, instance_id)
                return self._take_place(group, existing, member_id, out)
            return group.members.get(member_id) or StreamsMember(member_id)
        member = group.member(member_id) if instance_id is None else known_static_member(group, instance_id, member_id)
        check_epoch(member, request)
        return member

    def _take_place(
        self, group: StreamsGroup, existing: StreamsMember, member_id: str, out: Outcome[Any]
    ) -> StreamsMember:
        """Replaces a returning static member, which keeps its tasks under the new member id.

        The old member's timers are kept, because this write may fail. If it succeeds, the timers fire without effect.
        """
        member = existing._replace(member_id=member_id, epoch=0, previous_epoch=0)
        out.records.extend(member_tombstones(group.group_id, existing.member_id))
        out.records.append(member_metadata_record(group.group_id, member))
        out.records.append(target_assignment_record(group.group_id, member_id, group.target(existing) or Tasks()))
        out.records.append(current_assignment_record(group.group_id, member))
        return member

    # -- the topology and the epoch of the group

    def _topology(
        self,
        group: StreamsGroup,
        request: StreamsGroupHeartbeatRequest,
        configured: Configured | None,
        out: Outcome[Any],
    ) -> Topology:
        """Returns the group's topology, which its first member sets.

        Raises KafkaError INVALID_REQUEST if the request tries to update the topology.
        """
        known = group.topology
        if request.topology is None:
            if known is None:
                raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)
            return known
        requested = topology_from(request.topology) if configured is None else configured.topology
        if known is None:
            out.records.append(topology_value_record(group.group_id, requested))
            return requested
        if known.epoch <= requested.epoch and known != requested:
            raise KafkaError(ErrorCode.INVALID_REQUEST, "Topology updates are not supported yet.")
        return known

    def _configure(self, group: StreamsGroup, topology: Topology, prechecked: Configured | None) -> Configured:
        """Returns the topology resolved against the current topics. The result is cached until either changes."""
        topics = self._image().topics
        for known in (group.configured, prechecked):
            if known is not None and known.topics is topics and known.topology == topology:
                break
        else:
            known = self._with_topics(topology)
        group.configured = known
        return known

    def _with_topics(self, topology: Topology) -> Configured:
        topics = self._image().topics
        metadata_hash = self.hasher.group_hash(topology.required_topics)
        return Configured(topics, topology, metadata_hash, configure_topics(topology, topics))

    def _refresh(
        self,
        group: StreamsGroup,
        configured: Configured,
        member: StreamsMember,
        *,
        changed: bool,
        out: Outcome[Any],
    ) -> tuple[int, int]:
        """Bumps the group epoch if a member, topic, topology or config changed.

        Returns (group epoch, assignment epoch).
        """
        old = group.epochs
        new = old._replace(
            metadata_hash=configured.metadata_hash,
            validated=configured.topology.epoch if configured.result.is_ready else -1,
            configs=self.settings.assignment_configs(group.group_id),
        )
        changed = changed or new != old
        if not changed and not _has_other_tasks(group, member):
            return old.group, old.assignment
        epoch = old.group + 1
        out.records.append(group_epoch_record(group.group_id, new._replace(group=epoch)))
        logger.info(
            "Bumped epoch of streams group %s to %d with metadata hash %d and validated topology epoch %d",
            *(group.group_id, epoch, new.metadata_hash, new.validated),
        )
        if changed:
            return epoch, old.assignment
        out.records.append(target_epoch_record(group.group_id, epoch, old.assigned_at))
        return epoch, epoch

    # -- reconciliation

    def _step(self, group: StreamsGroup, member: StreamsMember, step: Step, out: Outcome[Any]) -> StreamsMember:
        """Returns the member after one reconciliation step. Raises KafkaError FENCED_MEMBER_EPOCH."""
        if member.is_reconciled_to(step.target_epoch):
            return member
        moved = reconcile(member, step, group)
        if moved != member:
            out.records.append(current_assignment_record(group.group_id, moved))
            self.timers.after_step(group.group_id, moved)
        return moved

    # -- leaving

    def _leave(self, request: StreamsGroupHeartbeatRequest) -> Outcome[HeartbeatResult]:
        from pykbroker.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatResponse

        group = self._groups.require(request.group_id)
        if not isinstance(group, StreamsGroup):
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {request.group_id} is not a streams group.")
        if request.shutdown_application:
            _request_shutdown(group, request.member_id)
        response = StreamsGroupHeartbeatResponse(
            member_id=request.member_id, member_epoch=request.member_epoch, status=[]
        )
        out: Outcome[HeartbeatResult] = Outcome(HeartbeatResult(response, {}))
        if request.instance_id is None:
            member = group.member(request.member_id)
        else:
            member = known_static_member(group, request.instance_id, request.member_id)
        if request.member_epoch == LEAVE:
            self._fence(group, member, out)
        else:
            out.records.append(current_assignment_record(group.group_id, member.away()))
        return out

    def _fence(
        self, group: StreamsGroup, member: StreamsMember, out: Outcome[Any], *, is_timed_out: bool = False
    ) -> None:
        """Removes the member. If the write fails, restarts its session timer so that it is removed later."""
        epochs = group.epochs
        out.records.extend(member_tombstones(group.group_id, member.member_id))
        out.records.append(group_epoch_record(group.group_id, epochs._replace(group=epochs.group + 1)))
        if len(group.members) == 1:
            # The last member is leaving, so advance the assignment epoch here, because no heartbeat will do so.
            out.records.append(target_epoch_record(group.group_id, epochs.group + 1, 0))
        self.timers.forget(group.group_id, member.member_id)
        timeout = TIMER_RETRY_MS if is_timed_out else self.settings.session_timeout_ms(group.group_id)
        out.when_failed(partial(self.timers.restart_session, group.group_id, member.member_id, timeout))
        logger.info(
            "Bumped epoch of streams group %s to %d after removing %s",
            group.group_id,
            epochs.group + 1,
            member.member_id,
        )

    # -- deadlines and loading

    def on_deadline(self, key: tuple[str, ...], out: Outcome[Any]) -> None:
        if key[0] == INITIAL:
            self.targets.first(key[1], out)
            return
        if key[0] == STREAMS_ASSIGNMENT:
            self.targets.on_deadline(key[1], out)
            return
        name, group_id, member_id = key
        expected = self.timers.rebalance_epoch(group_id, member_id) if name == REBALANCE else None
        group = self._groups.get(group_id)
        member = group.members.get(member_id) if isinstance(group, StreamsGroup) else None
        if not isinstance(group, StreamsGroup) or not isinstance(member, StreamsMember):
            return
        if name != REBALANCE or member.epoch == expected:
            if name == REBALANCE:
                logger.info("Member %s of group %s is fenced: its %s timed out", member_id, group_id, name)
            else:
                log_args = group_id, member_id, member.client_id, member.client_host
                timeout = self.settings.session_timeout_ms(group_id) / 1000
                setting, is_static = "group.streams.session.timeout.ms", member.instance_id is not None
                note(SessionExpired(*log_args, timeout, setting, is_awaited=True, is_static=is_static))
            self._fence(group, member, out, is_timed_out=True)

    def on_loaded(self) -> None:
        """Starts the session and rebalance timers of loaded members."""
        for group in self._groups:
            if not isinstance(group, StreamsGroup):
                continue
            timeout = self.settings.session_timeout_ms(group.group_id)
            for _, member in group.members.items():
                self.timers.restart_session(group.group_id, member.member_id, timeout)
                if member.state == MemberState.UNREVOKED_TASKS:
                    self.timers.after_step(group.group_id, member)


def _updated_member(
    member: StreamsMember, ctx: RequestContext, request: StreamsGroupHeartbeatRequest
) -> StreamsMember:
    """Returns the member updated from the request.

    Fields that the request omits keep their values, except that a join without an endpoint clears the endpoint.
    """
    topology, endpoint, tags = request.topology, request.user_endpoint, request.client_tags
    if tags is not None and len({entry.key for entry in tags}) < len(tags):
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)  # Kafka's error for duplicate tag keys
    if request.member_epoch != 0 and endpoint is None:
        user_endpoint = member.user_endpoint
    else:
        user_endpoint = None if endpoint is None else Endpoint(endpoint.host, endpoint.port)
    return member._replace(
        instance_id=member.instance_id if request.instance_id is None else request.instance_id,
        rack_id=member.rack_id if request.rack_id is None else request.rack_id,
        rebalance_timeout_ms=member.rebalance_timeout_ms
        if request.rebalance_timeout_ms == -1
        else request.rebalance_timeout_ms,
        topology_epoch=member.topology_epoch if topology is None else topology.epoch,
        client_id=ctx.client_id or "",
        client_host="/" + ctx.client_host,
        process_id=member.process_id if request.process_id is None else request.process_id,
        user_endpoint=user_endpoint,
        client_tags=member.client_tags if tags is None else tuple(sorted((entry.key, entry.value) for entry in tags)),
    )


def _reported_tasks(request: StreamsGroupHeartbeatRequest) -> Tasks | None:
    """Returns the tasks that the member reports, or None. Raises KafkaError for a duplicate subtopology."""
    kinds = (request.active_tasks, request.standby_tasks, request.warmup_tasks)
    if request.active_tasks is None or request.standby_tasks is None or request.warmup_tasks is None:
        return None
    if any(len({entry.subtopology_id for entry in entries}) < len(entries) for entries in kinds if entries is not None):
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)
    return Tasks(task_set(request.active_tasks), task_set(request.standby_tasks), task_set(request.warmup_tasks))


def _needs_new_assignment(old: StreamsMember, new: StreamsMember, request: StreamsGroupHeartbeatRequest) -> bool:
    """Returns whether the member's change requires a new assignment.

    A static member's change of address does not require one.
    """
    if request.instance_id is None:
        return new != old
    fields = ("topology_epoch", "rack_id", "client_tags", "process_id")
    return any(getattr(old, field) != getattr(new, field) for field in fields)


def _has_other_tasks(group: StreamsGroup, member: StreamsMember) -> bool:
    """Returns whether a member of a stable group holds other tasks than its target assignment.

    For example, a newer Kafka version may have given it warm-up tasks.
    """
    target = group.target(member) or Tasks()
    return member.held.without_epochs() != target and group.state == STABLE


def _take_offsets(group: StreamsGroup, request: StreamsGroupHeartbeatRequest) -> None:
    """Stores the task offsets that the member reports. Raises KafkaError INVALID_REQUEST."""
    if request.task_offsets is not None or request.task_end_offsets is not None:
        known = group.task_offsets.get(request.member_id) or TaskOffsets()
        group.task_offsets[request.member_id] = known.updated(request)


def _request_shutdown(group: StreamsGroup, member_id: str) -> None:
    if group.shutdown_requested_by is None:
        logger.info("Member %s of group %s requested an application shutdown", member_id, group.group_id)
        group.shutdown_requested_by = member_id


def _stale(member_epoch: int, group_epoch: int) -> str:
    return f"The member's topology epoch {member_epoch} is behind the group's topology epoch {group_epoch}."
