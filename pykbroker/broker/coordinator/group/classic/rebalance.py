"""The rebalance of a classic group: prepare, wait for members, complete (GroupMetadataManager, classic part).

Deadlines are stored in `timers` under the keys below. `out` collects records and replies.
"""

from collections.abc import Callable, Hashable, Iterable
from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.coordinator.group.classic.adaptive_delay import (
    KAFKAS_DELAY_MS,
    METADATA_REFRESH_MS,
    AdaptiveDelay,
)
from pykbroker.broker.coordinator.group.classic.group import (
    COMPLETING_REBALANCE,
    EMPTY,
    PREPARING_REBALANCE,
    STABLE,
    ClassicGroup,
)
from pykbroker.broker.coordinator.group.classic.lookups import Lookups
from pykbroker.broker.coordinator.group.classic.member import ClassicMember, heartbeat_timer
from pykbroker.broker.coordinator.group.classic.records import classic_group_record
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.events.group_members import MemberLeft, SessionExpired
from pykbroker.events.journal import note
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.join_group import JoinGroupResponse, JoinGroupResponseMember
from pykbroker.protocol.messages.sync_group import SyncGroupResponse

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.clock import Clock

logger = get_logger(__name__)

# How long a new member, which has no session yet, may wait for the join phase to complete.
NEW_MEMBER_JOIN_TIMEOUT_MS: Final = 5 * 60 * 1000


def join_timer(group_id: str) -> tuple[str, str]:
    return ("join", group_id)


def initial_join_timer(group_id: str) -> tuple[str, str]:
    return ("initial", group_id)


def sync_timer(group_id: str) -> tuple[str, str]:
    return ("sync", group_id)


def join_error(member_id: str, code: int) -> JoinGroupResponse:
    return JoinGroupResponse(member_id=member_id, error_code=code)


def joined(group: ClassicGroup, member_id: str, *, with_members: bool) -> JoinGroupResponse:
    """Builds the JoinGroup response for the current generation. `with_members` adds the member list for the leader."""
    return JoinGroupResponse(
        member_id=member_id,
        generation_id=group.generation_id,
        protocol_type=group.protocol_type,
        protocol_name=group.protocol_name,
        leader=group.leader_id or "",
        members=_member_list(group) if with_members else [],
    )


def _member_list(group: ClassicGroup) -> list[JoinGroupResponseMember]:
    return [
        JoinGroupResponseMember(
            member_id=member.member_id,
            group_instance_id=member.instance_id,
            metadata=member.metadata(group.protocol_name) or b"",
        )
        for member in group.members.values()
    ]


class Rebalancer:
    """Moves classic groups through their states. There is one per shard.

    If `initial_delay_ms` is None, the initial rebalance delay is adaptive.
    """

    __slots__ = ("_clock", "_fixed_delay_ms", "_image", "_is_adaptive", "_timers", "lookups")

    def __init__(
        self, clock: Clock, timers: Timers, initial_delay_ms: int | None, image: Callable[[], MetadataImage]
    ) -> None:
        self._clock = clock
        self._image = image
        self.lookups = Lookups()
        self._timers = timers
        self._is_adaptive = initial_delay_ms is None
        self._fixed_delay_ms = KAFKAS_DELAY_MS if initial_delay_ms is None else initial_delay_ms

    # -- replies

    def reply_join(
        self, group: ClassicGroup, member: ClassicMember, response: JoinGroupResponse, out: Outcome[Any]
    ) -> bool:
        """Responds to the member's waiting JoinGroup. Returns False if there is none."""
        if member.awaiting_join is None:
            return False
        out.reply(member.awaiting_join, response)
        member.awaiting_join = None
        group.waiting -= 1
        return True

    def reply_sync(self, member: ClassicMember, response: SyncGroupResponse, out: Outcome[Any]) -> bool:
        """Responds to the member's waiting SyncGroup. Returns False if there is none."""
        if member.awaiting_sync is None:
            return False
        out.reply(member.awaiting_sync, response)
        member.awaiting_sync = None
        return True

    def propagate_assignment(self, group: ClassicGroup, out: Outcome[Any]) -> None:
        """Responds to every waiting SyncGroup with that member's assignment."""
        for member in group.members.values():
            response = SyncGroupResponse(
                protocol_type=group.protocol_type, protocol_name=group.protocol_name, assignment=member.assignment
            )
            # Restart the session, because its expiry was ignored while the member was waiting.
            if self.reply_sync(member, response, out):
                self.restart_session(member)

    def reset_assignment(self, group: ClassicGroup, code: int, out: Outcome[Any]) -> None:
        """Clears all assignments and fails every waiting SyncGroup with `code`."""
        for member in group.members.values():
            member.assignment = b""
            if self.reply_sync(member, SyncGroupResponse(error_code=code), out):
                self.restart_session(member)

    # -- sessions

    def restart_session(self, member: ClassicMember, timeout_ms: int | None = None) -> None:
        timeout_ms = member.session_timeout_ms if timeout_ms is None else timeout_ms
        self._timers.schedule(member.timer, self._clock.monotonic() + timeout_ms / 1000)

    def end_session(self, group: ClassicGroup, member_id: str) -> None:
        self._timers.cancel(heartbeat_timer(group.group_id, member_id))

    def forget(self, group: ClassicGroup) -> None:
        """Cancels all timers of a deleted group."""
        for member_id in (*group.members, *group.pending_join):
            self.end_session(group, member_id)
        for key in (join_timer, initial_join_timer, sync_timer):
            self._timers.cancel(key(group.group_id))

    # -- preparing

    def maybe_prepare(self, group: ClassicGroup, reason: str, out: Outcome[Any]) -> None:
        if group.can_rebalance:
            self.prepare(group, reason, out)
        else:
            self.maybe_complete(group, out)

    def prepare(self, group: ClassicGroup, reason: str, out: Outcome[Any]) -> None:
        """Starts a rebalance. The first rebalance of an empty group is delayed, to wait for more members."""
        if group.state == COMPLETING_REBALANCE:
            self.reset_assignment(group, ErrorCode.REBALANCE_IN_PROGRESS, out)
        group.pending_sync.clear()
        self._timers.cancel(sync_timer(group.group_id))
        self._timers.cancel(initial_join_timer(group.group_id))
        initial = group.state == EMPTY
        group.transition(PREPARING_REBALANCE, self._clock.wall_ms())
        logger.info("Preparing to rebalance group %s, generation %d: %s", group.group_id, group.generation_id, reason)
        if initial:
            self._start_initial_delay(group)
        elif group.all_joined:
            self.complete(group, out)
        else:
            self._schedule(join_timer(group.group_id), group.rebalance_timeout_ms)

    # -- the initial rebalance delay

    def _start_initial_delay(self, group: ClassicGroup) -> None:
        if self._is_adaptive:
            group.adaptive_start = self._clock.monotonic()
            group.adaptive_delay = AdaptiveDelay(group, self._image, group.adaptive_start)
            self.member_arrived(group)
        else:
            self._start_fixed_delay(group, max(group.rebalance_timeout_ms - self._fixed_delay_ms, 0))

    def use_kafkas_delay(self, group: ClassicGroup) -> None:
        """Replaces an adaptive delay that is still running with Kafka's default delay.

        Further members do not extend it as in Kafka, because 6 s exceed the default timeout of Jest and Vitest.
        """
        if group.adaptive_delay is not None and group.is_in_initial_delay:
            self._start_fixed_delay(group, max_extension_ms=0)

    def _start_fixed_delay(self, group: ClassicGroup, max_extension_ms: int) -> None:
        group.adaptive_delay = None
        group.initial_remaining_ms = max_extension_ms
        self._delay_initial(group, self._fixed_delay_ms)

    def note_lookup(self, group_id: str, connection: Hashable) -> None:
        """Records a FindCoordinator request for the group, which can extend an adaptive delay."""
        if self._is_adaptive:
            self.lookups.note(group_id, connection, self._clock.monotonic())

    def member_arrived(self, group: ClassicGroup) -> None:
        """Restarts an adaptive delay, because the group has a new member or pending member."""
        if group.adaptive_delay is not None and group.is_in_initial_delay:
            self._delay_initial(group, group.adaptive_delay.after_arrival_ms(self._clock.monotonic()))

    def note_early_rebalance(self, group: ClassicGroup) -> None:
        """Records whether Kafka would still be waiting for the member that is about to be added to a running group."""
        if group.is_empty or group.is_in_initial_delay or group.adaptive_delay is not None:
            return
        now = self._clock.monotonic()
        waits = min(len(group.members), 2)  # Kafka waits again if a second member has joined
        if (now - group.adaptive_start) * 1000 < waits * KAFKAS_DELAY_MS:
            group.early_rebalance_at = now

    def on_assignment(
        self,
        group: ClassicGroup,
        assignments: Iterable[bytes],
        store: Callable[[Outcome[Any]], None],
        out: Outcome[Any],
    ) -> None:
        """Calls `store`, unless this is the group's first assignment and may be based on outdated metadata.

        In that case `on_initial_delay` decides after a short wait.
        """
        adaptive = group.adaptive_delay
        if adaptive is not None and adaptive.holds_back(assignments, self._clock.monotonic()):
            adaptive.store_held = store
            self._delay_initial(group, METADATA_REFRESH_MS)
            return
        group.adaptive_delay = None
        self._timers.cancel(initial_join_timer(group.group_id))
        store(out)

    def on_initial_delay(self, group: ClassicGroup, out: Outcome[Any]) -> None:
        """Handles the end of the initial rebalance delay, or of the wait that `on_assignment` has started."""
        adaptive, now = group.adaptive_delay, self._clock.monotonic()
        is_joining = group.state == PREPARING_REBALANCE
        if adaptive is None:
            self._on_fixed_delay(group, out)
        elif delay_ms := adaptive.for_lookups_ms(self.lookups, now) if is_joining else adaptive.for_topics_ms(now):
            self._delay_initial(group, delay_ms)
        elif is_joining:
            self.complete(group, out)
        elif adaptive.omits_existing_topic():
            self.prepare(group, "the leader has not assigned a subscribed topic", out)
        else:
            group.adaptive_delay = None
            adaptive.store_held(out)

    def _on_fixed_delay(self, group: ClassicGroup, out: Outcome[Any]) -> None:
        """Extends the delay, up to the rebalance timeout, if new members have joined. Otherwise ends the join phase."""
        if not group.new_member_added or not group.initial_remaining_ms:
            self.complete(group, out)
            return
        group.new_member_added = False
        delay_ms = min(self._fixed_delay_ms, group.initial_remaining_ms)
        group.initial_remaining_ms = max(group.initial_remaining_ms - group.initial_delay_ms, 0)
        self._delay_initial(group, delay_ms)

    def _delay_initial(self, group: ClassicGroup, delay_ms: int) -> None:
        group.initial_delay_ms = delay_ms
        self._schedule(initial_join_timer(group.group_id), delay_ms)

    def _schedule(self, key: tuple[str, str], timeout_ms: int) -> None:
        self._timers.schedule(key, self._clock.monotonic() + timeout_ms / 1000)

    # -- completing

    def maybe_complete(self, group: ClassicGroup, out: Outcome[Any]) -> None:
        """Completes the join phase if all members have joined. The initial rebalance ends only by its timer."""
        if group.state == PREPARING_REBALANCE and group.previous_state != EMPTY and group.all_joined:
            self.complete(group, out)

    def complete(self, group: ClassicGroup, out: Outcome[Any]) -> None:
        """Ends the join phase, and removes dynamic members that did not rejoin."""
        self._timers.cancel(join_timer(group.group_id))
        self._timers.cancel(initial_join_timer(group.group_id))
        for member in [m for m in group.members.values() if m.awaiting_join is None and not m.is_static]:
            note(MemberLeft(group.group_id, member.member_id, next(iter(group.members))))
            group.remove(member.member_id)
            self.end_session(group, member.member_id)
        if group.members and not group.elect_joined_leader():
            # Only static members remain and none has rejoined. Wait until they rejoin or their sessions expire.
            self._schedule(join_timer(group.group_id), group.rebalance_timeout_ms)
            return
        group.next_generation(self._clock.wall_ms())
        if group.state == EMPTY:
            logger.info("Group %s is empty, generation %d", group.group_id, group.generation_id)
            out.records.append(classic_group_record(group, {}))
            out.replay = False
        else:
            self._start_sync(group, out)

    def _start_sync(self, group: ClassicGroup, out: Outcome[Any]) -> None:
        logger.info(
            "Stabilized group %s generation %d with %d members", group.group_id, group.generation_id, len(group.members)
        )
        for member in group.members.values():
            response = joined(group, member.member_id, with_members=member.member_id == group.leader_id)
            self.reply_join(group, member, response, out)
            self.restart_session(member)
            member.is_new = False
            group.pending_sync[member.member_id] = None
        self._schedule(sync_timer(group.group_id), group.rebalance_timeout_ms)

    # -- deadlines

    def on_session_expired(self, group: ClassicGroup, member_id: str, out: Outcome[Any]) -> None:
        if member_id in group.pending_join:
            group.remove(member_id)
            self._complete_if_all_joined(group, out)
            return
        member = group.members.get(member_id)
        if member is None or member.has_satisfied_heartbeat:
            return
        logger.debug("Member %s of group %s has failed", member_id, group.group_id)
        # Report an expired session only for an existing member. For a new member, this timer is the join timeout.
        if not member.is_new:
            log_args = group.group_id, member_id, member.client_id, member.client_host
            timeout = member.session_timeout_ms / 1000
            note(SessionExpired(*log_args, timeout, "session.timeout.ms", group.awaits(member), member.is_static))
        self.reply_join(group, member, join_error("", ErrorCode.UNKNOWN_MEMBER_ID), out)
        group.remove(member_id)
        if group.state in (STABLE, COMPLETING_REBALANCE):
            self.maybe_prepare(group, f"removing member {member_id} on heartbeat expiration", out)
        else:
            self._complete_if_all_joined(group, out)

    def _complete_if_all_joined(self, group: ClassicGroup, out: Outcome[Any]) -> None:
        if group.state == PREPARING_REBALANCE and group.all_joined:
            self.complete(group, out)

    def on_sync_expired(self, group: ClassicGroup, out: Outcome[Any]) -> None:
        """Removes members that did not send SyncGroup in time, and starts a rebalance."""
        if group.state not in (COMPLETING_REBALANCE, STABLE) or not group.pending_sync:
            return
        missing = list(group.pending_sync)
        for member_id in missing:
            group.remove(member_id)
            self.end_session(group, member_id)
        self.prepare(group, f"removing {missing} on pending sync request expiration", out)

    def synced(self, group: ClassicGroup, member_id: str) -> None:
        """Records that the member has sent SyncGroup."""
        group.pending_sync.pop(member_id, None)
        if not group.pending_sync:
            self._timers.cancel(sync_timer(group.group_id))
