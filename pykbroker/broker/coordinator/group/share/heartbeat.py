"""Handles ShareGroupHeartbeat: members join, subscribe, receive assignments and leave (KIP-932).

Each heartbeat has four steps:
1. Update the member, and bump the group epoch if the subscription changed or partitions are unassigned.
2. Compute a target assignment for a new epoch.
3. Give the member its target immediately, because shared partitions need no revocation.
4. Request the initialization of new partitions in the share coordinator, which must precede their assignment.
Kafka: GroupMetadataManager.shareGroupHeartbeat.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pykbroker.broker.coordinator.group.consumer.target_assignment import topic_ids
from pykbroker.broker.coordinator.group.modern.member import LEAVE, Partitions
from pykbroker.broker.coordinator.group.modern.metadata_hash import MetadataHasher
from pykbroker.broker.coordinator.group.share.checks import check_share_epoch, check_share_room
from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.group.share.initialization import ShareInitialization
from pykbroker.broker.coordinator.group.share.member import ShareMember
from pykbroker.broker.coordinator.group.share.offsets import ShareOffsets
from pykbroker.broker.coordinator.group.share.records import (
    current_assignment_record,
    group_epoch_record,
    member_metadata_record,
    member_tombstones,
    target_epoch_record,
)
from pykbroker.broker.coordinator.group.share.settings import ShareSettings
from pykbroker.broker.coordinator.group.share.targets import SHARE_ASSIGNMENT, ShareTargets
from pykbroker.broker.coordinator.shard import TIMER_RETRY_MS, Outcome
from pykbroker.broker.coordinator.timeline import Timeline
from pykbroker.errors import KafkaError
from pykbroker.events.group_members import SessionExpired
from pykbroker.events.journal import note
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.request import RequestContext
    from pykbroker.clock import Clock
    from pykbroker.protocol.messages.initialize_share_group_state import InitializeShareGroupStateRequest
    from pykbroker.protocol.messages.share_group_heartbeat import (
        ShareGroupHeartbeatRequest,
        ShareGroupHeartbeatResponse,
    )

logger = get_logger(__name__)

SHARE_SESSION: Final = "share session"
# With this assignment timestamp, the next member gets an assignment without waiting for the assignment interval.
NEVER_ASSIGNED: Final = 0


class ShareHeartbeat(NamedTuple):
    """A heartbeat's result. `initialize` is sent to the persister once the records are committed."""

    response: ShareGroupHeartbeatResponse
    initialize: InitializeShareGroupStateRequest | None = None


class ShareGroups:
    """The share groups of one shard. `TIMERS` holds the prefixes of the timer keys that this class handles."""

    TIMERS = frozenset((SHARE_SESSION, SHARE_ASSIGNMENT))

    def __init__(
        self,
        settings: ShareSettings,
        clock: Clock,
        timers: Timers,
        groups: Groups,
        image: Callable[[], MetadataImage],
    ) -> None:
        self._clock = clock
        self._timers = timers
        self._groups = groups
        self._image = image
        self.settings = settings
        self.hasher = MetadataHasher(image)
        self.initialization = ShareInitialization(clock, groups, image, self.settings)
        self.offsets = ShareOffsets(clock, groups, image, self.initialization)
        self.targets = ShareTargets(settings, clock, timers, groups, image)
        self.assignments = self.targets.delayed

    # -- ShareGroupHeartbeat

    def heartbeat(
        self, ctx: RequestContext, request: ShareGroupHeartbeatRequest, topics: frozenset[str] | None = None
    ) -> Outcome[ShareHeartbeat]:
        """Handles a heartbeat. `topics` is the subscription, if already converted to a set.

        Raises KafkaError GROUP_ID_NOT_FOUND, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, GROUP_MAX_SIZE_REACHED.
        """
        if request.member_epoch == LEAVE:
            return self._leave(request)
        out: Outcome[ShareHeartbeat] = Outcome()
        joins = request.member_epoch == 0
        group = self._group(request.group_id, create=joins)
        check_share_room(group, request.member_id, self.settings.max_size)
        member = self._member(group, request.member_id, create=joins)
        check_share_epoch(member, request.member_epoch)
        updated = _updated_member(member, ctx, request, topics)
        changed, epoch = self._change(group, member, updated, out)
        target_epoch, target = self.targets.update(group, updated, epoch, out)
        updated = self._step(group, updated, target_epoch, target, changed=changed, out=out)
        self._restart_session(group.group_id, updated.member_id)
        initialize = self.initialization.begin(group, epoch, group.topics_with(updated), out)
        interval_ms = self.settings.next_heartbeat_ms(group, self._clock.wall_ms(), is_converging=bool(out.records))
        out.response = ShareHeartbeat(self._response(request, member, updated, interval_ms), initialize)
        return out

    def _response(
        self, request: ShareGroupHeartbeatRequest, old: ShareMember, new: ShareMember, interval_ms: int
    ) -> ShareGroupHeartbeatResponse:
        """Builds the response. Includes the assignment if it changed, or if the request has a subscription."""
        from pykbroker.protocol.messages.share_group_heartbeat import (
            Assignment,
            ShareGroupHeartbeatResponse,
            TopicPartitions,
        )

        response = ShareGroupHeartbeatResponse(
            member_id=new.member_id, member_epoch=new.epoch, heartbeat_interval_ms=interval_ms
        )
        if request.subscribed_topic_names is not None or old.assigned != new.assigned:
            entries = [
                TopicPartitions(topic_id=key, partitions=sorted(entries)) for key, entries in new.assigned.items()
            ]
            response.assignment = Assignment(topic_partitions=entries)
        return response

    def _group(self, group_id: str, *, create: bool) -> ShareGroup:
        """Returns the share group. A new group is added to the shard only when its records are replayed."""
        existing = self._groups.get(group_id)
        if isinstance(existing, ShareGroup):
            return existing
        if existing is not None:
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a share group.")
        if not create:
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Share group {group_id} not found.")
        return ShareGroup(group_id, Timeline())

    def _member(self, group: ShareGroup, member_id: str, *, create: bool) -> ShareMember:
        if not create:
            return group.member(member_id)
        logger.info("Member %s joins share group %s", member_id, group.group_id)
        return group.members.get(member_id) or ShareMember(member_id)

    def _change(self, group: ShareGroup, old: ShareMember, new: ShareMember, out: Outcome[Any]) -> tuple[bool, int]:
        """Writes the member's changes. Returns (whether the group epoch was bumped, the resulting group epoch)."""
        if new != old:
            out.records.append(member_metadata_record(group.group_id, new))
        epochs = group.epochs
        bump = new.topics != old.topics
        if epochs.assignment >= epochs.group:
            bump = bump or self.initialization.awaits_assignment(group)
        topics = self._image().topics
        seen = group.refreshed_for
        if not bump and seen is not None and seen[0] is topics and seen[1] <= epochs.group:
            return False, epochs.group
        metadata_hash = self.hasher.group_hash(group.topics_with(new))
        bump = bump or metadata_hash != epochs.metadata_hash
        epoch = epochs.group + bump
        if bump:
            out.records.append(group_epoch_record(group.group_id, epoch, metadata_hash))
            logger.info("Bumped epoch of share group %s to %d, metadata hash %d", group.group_id, epoch, metadata_hash)
        group.refreshed_for = topics, epoch
        return bump, epoch

    def _step(
        self,
        group: ShareGroup,
        member: ShareMember,
        target_epoch: int,
        target: Partitions,
        *,
        changed: bool,
        out: Outcome[Any],
    ) -> ShareMember:
        """Returns the member with its target assigned, limited to subscribed topics (ShareGroupAssignmentBuilder)."""
        if not changed and member.is_reconciled_to(target_epoch):
            return member
        subscribed = topic_ids(member.topics, self._image().topics)
        assigned = {topic_id: entries for topic_id, entries in target.items() if topic_id in subscribed}
        if target_epoch != member.epoch:
            moved = member.moved_to(target_epoch, assigned)
        else:
            moved = member._replace(assigned=assigned) if changed else member
        if moved != member:
            out.records.append(current_assignment_record(group.group_id, moved))
        return moved

    # -- leaving

    def _leave(self, request: ShareGroupHeartbeatRequest) -> Outcome[ShareHeartbeat]:
        from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatResponse

        group = self._groups.require(request.group_id)
        if not isinstance(group, ShareGroup):
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {request.group_id} is not a share group.")
        response = ShareGroupHeartbeatResponse(member_id=request.member_id, member_epoch=request.member_epoch)
        out = Outcome(ShareHeartbeat(response))
        self._fence(group, group.member(request.member_id), out)
        return out

    def _fence(self, group: ShareGroup, member: ShareMember, out: Outcome[Any], *, is_timed_out: bool = False) -> None:
        """Removes the member. If the write fails, restarts its session timer so that it is removed later."""
        group_id = group.group_id
        out.records.extend(member_tombstones(group_id, member.member_id))
        metadata_hash = self.hasher.group_hash(group.topics_without(member.member_id))
        epoch = group.epochs.group + 1
        out.records.append(group_epoch_record(group_id, epoch, metadata_hash))
        # The last member is leaving, so advance the assignment epoch here, because no heartbeat will do so.
        if len(group.members) == 1:
            out.records.append(target_epoch_record(group_id, epoch, NEVER_ASSIGNED))
        self._timers.cancel((SHARE_SESSION, group_id, member.member_id))
        timeout = TIMER_RETRY_MS if is_timed_out else self.settings.session_timeout_ms(group_id)
        out.when_failed(partial(self._restart_session, group_id, member.member_id, timeout))
        logger.info("Bumped epoch of share group %s to %d after removing %s", group_id, epoch, member.member_id)

    # -- deadlines and loading

    def on_deadline(self, key: tuple[str, ...], out: Outcome[Any]) -> None:
        """Removes a member whose session expired, or starts a background assignment."""
        if key[0] == SHARE_ASSIGNMENT:
            self.targets.on_deadline(key[1], out)
            return
        _, group_id, member_id = key
        group = self._groups.get(group_id)
        member = group.members.get(member_id) if isinstance(group, ShareGroup) else None
        if isinstance(group, ShareGroup) and member is not None:
            log_args = group_id, member_id, member.client_id, member.client_host
            timeout = self.settings.session_timeout_ms(group_id) / 1000
            note(SessionExpired(*log_args, timeout, "group.share.session.timeout.ms", is_awaited=False))
            self._fence(group, member, out, is_timed_out=True)

    def on_loaded(self) -> None:
        """Starts the session timers of loaded members."""
        for group in self._groups:
            if isinstance(group, ShareGroup):
                for member_id in group.members:
                    self._restart_session(group.group_id, member_id)

    def _restart_session(self, group_id: str, member_id: str, timeout_ms: int | None = None) -> None:
        """Restarts the member's session timer. `timeout_ms` defaults to the group's session timeout."""
        timeout = self.settings.session_timeout_ms(group_id) if timeout_ms is None else timeout_ms
        self._timers.schedule((SHARE_SESSION, group_id, member_id), self._clock.monotonic() + timeout / 1000)


def _updated_member(
    member: ShareMember, ctx: RequestContext, request: ShareGroupHeartbeatRequest, topics: frozenset[str] | None
) -> ShareMember:
    """Returns the member updated from the request. Fields that the request omits keep their values."""
    names = request.subscribed_topic_names
    if topics is None:
        topics = member.topics if names is None else frozenset(names)
    return member._replace(
        rack_id=member.rack_id if request.rack_id is None else request.rack_id,
        topics=topics,
        client_id=ctx.client_id or "",
        client_host="/" + ctx.client_host,
    )
