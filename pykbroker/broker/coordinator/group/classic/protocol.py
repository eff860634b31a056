"""Handles the requests of classic groups (GroupMetadataManager, classic part). KIP-62, 345, 394, 814.

The states are in `group.py`, the transitions in `rebalance.py`, and JoinGroup in `join.py`.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from pykbroker.broker.coordinator.errors import client_error
from pykbroker.broker.coordinator.group.classic.group import (
    COMPLETING_REBALANCE,
    DEAD,
    EMPTY,
    PREPARING_REBALANCE,
    STABLE,
    ClassicGroup,
)
from pykbroker.broker.coordinator.group.classic.join import Join, Joiner
from pykbroker.broker.coordinator.group.classic.member import ClassicMember, Protocols
from pykbroker.broker.coordinator.group.classic.rebalance import Rebalancer, join_error
from pykbroker.broker.coordinator.group.classic.records import classic_group_record, new_classic_group_record
from pykbroker.broker.coordinator.group.classic.replay import loaded_group
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.group_types import SHARE, STREAMS
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome, Replies, Reply
from pykbroker.errors import KafkaError
from pykbroker.events.group_members import MemberLeft
from pykbroker.events.journal import note
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pykbroker.protocol.messages.leave_group import (
    LeaveGroupRequest,
    LeaveGroupResponse,
    MemberIdentity,
    MemberResponse,
)
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.consumer.classic_members import ClassicSide
    from pykbroker.broker.coordinator.group.groups import Group, Groups
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.request import RequestContext
    from pykbroker.clock import Clock
    from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupResponse
    from pykbroker.protocol.persisted.group.group_metadata import GroupMetadataValue


class ClassicGroups:
    """The classic groups of one shard.

    `consumer_side` handles classic requests to consumer groups. It is set when the first consumer group appears.
    """

    __slots__ = ("_clock", "_groups", "_joiner", "_max_size", "_tombstones", "consumer_side", "rebalancer")

    def __init__(
        self,
        clock: Clock,
        timers: Timers,
        groups: Groups,
        image: Callable[[], MetadataImage],
        *,
        initial_delay_ms: int | None,
        max_size: int,
        new_id: Callable[[], str],
        tombstones: Callable[[Group], list[CoordinatorRecord]],
    ) -> None:
        """`new_id` generates the random part of member ids. `tombstones` returns the records that delete a group."""
        self._clock = clock
        self._groups = groups
        self._max_size = max_size
        self._tombstones = tombstones
        self.rebalancer = Rebalancer(clock, timers, initial_delay_ms, image)
        self._joiner = Joiner(clock, timers, self.rebalancer, max_size, new_id)
        self.consumer_side: ClassicSide

    # -- JoinGroup

    def join(
        self,
        ctx: RequestContext,
        request: JoinGroupRequest,
        reply: Reply[JoinGroupResponse],
        protocols: Protocols | None = None,
    ) -> Outcome[None]:
        """Handles JoinGroup and sends any error to `reply`.

        If the group is a consumer group, errors raise KafkaError.
        """
        out: Outcome[None] = Outcome()
        group_id = request.group_id
        existing = self._groups.get(group_id)
        if isinstance(existing, ConsumerGroup) and not existing.is_empty:
            return self.consumer_side.join(existing, ctx, request, reply)
        has_streams = existing is not None and existing.group_type == STREAMS and not existing.is_empty
        if has_streams or (existing is not None and existing.group_type == SHARE):
            out.reply(reply, join_error("", ErrorCode.INCONSISTENT_GROUP_PROTOCOL))
            return out
        join = Join(ctx, request, reply, protocols)
        if isinstance(existing, ClassicGroup):
            self._joiner.join(existing, join, out)
        elif request.member_id:
            out.reply(reply, join_error(request.member_id, ErrorCode.UNKNOWN_MEMBER_ID))
        else:
            self._join_new_group(existing, group_id, join, out)
        return out

    def _join_new_group(self, replaced: Group | None, group_id: str, join: Join, out: Outcome[None]) -> None:
        """Creates a group and writes its record without members, so that the record precedes the group's offsets."""
        group = ClassicGroup(group_id, self._clock.wall_ms())
        self._groups.put(group)
        if replaced is not None:
            out.records.extend(self._tombstones(replaced))
        self._joiner.join(group, join, out)
        out.records.append(new_classic_group_record(group))
        out.replay = False

        def failed(code: int) -> Replies:
            if self._groups.get(group_id) is not group:
                self.rebalancer.forget(group)
            return [(join.reply, join_error("", client_error(code)))]

        out.on_failed = failed

    # -- SyncGroup

    def sync(self, request: SyncGroupRequest, reply: Reply[SyncGroupResponse]) -> Outcome[None]:
        """Handles SyncGroup and sends any error to `reply`.

        If the group is a consumer group, errors raise KafkaError.
        """
        existing = self._groups.get(request.group_id)
        if isinstance(existing, ConsumerGroup) and not existing.is_empty:
            return self.consumer_side.sync(existing, request, reply)
        out: Outcome[None] = Outcome()
        group = self._groups.classic(request.group_id)
        try:
            if group is None or group.state == EMPTY:
                raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
            self._sync(group, self._validate_sync(group, request), request, reply, out)
        except KafkaError as error:
            out.reply(reply, SyncGroupResponse(error_code=error.code))
        return out

    def _validate_sync(self, group: ClassicGroup, request: SyncGroupRequest) -> ClassicMember:
        member = group.validate_member(request.member_id, request.group_instance_id)
        if request.generation_id != group.generation_id:
            raise KafkaError(ErrorCode.ILLEGAL_GENERATION)
        for requested, actual in (
            (request.protocol_type, group.protocol_type),
            (request.protocol_name, group.protocol_name),
        ):
            if requested is not None and actual is not None and requested != actual:
                raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
        return member

    def _sync(
        self,
        group: ClassicGroup,
        member: ClassicMember,
        request: SyncGroupRequest,
        reply: Reply[SyncGroupResponse],
        out: Outcome[None],
    ) -> None:
        if group.state == PREPARING_REBALANCE:
            raise KafkaError(ErrorCode.REBALANCE_IN_PROGRESS)
        self.rebalancer.synced(group, member.member_id)
        # The member may have an earlier SyncGroup on a connection that it abandoned. Fail that request, or it would
        # wait forever.
        self.rebalancer.reply_sync(member, SyncGroupResponse(error_code=ErrorCode.REBALANCE_IN_PROGRESS), out)
        if group.state == STABLE:
            response = SyncGroupResponse(
                protocol_type=group.protocol_type, protocol_name=group.protocol_name, assignment=member.assignment
            )
            out.reply(reply, response)
            return
        member.awaiting_sync = reply
        if member.member_id == group.leader_id:
            given = {entry.member_id: bytes(entry.assignment) for entry in request.assignments}
            assignments = {member_id: given.get(member_id, b"") for member_id in group.members}
            store = partial(self._store_assignment, group, request.generation_id, assignments)
            self.rebalancer.on_assignment(group, assignments.values(), store, out)

    def _store_assignment(
        self, group: ClassicGroup, generation_id: int, assignments: dict[str, bytes], out: Outcome[None]
    ) -> None:
        out.records.append(classic_group_record(group, assignments))
        out.replay = False

        def is_current() -> bool:
            return group.state == COMPLETING_REBALANCE and generation_id == group.generation_id

        def committed() -> Replies:
            done: Outcome[None] = Outcome()
            if is_current():
                for member in group.members.values():
                    member.assignment = assignments.get(member.member_id, b"")
                self.rebalancer.propagate_assignment(group, done)
                group.transition(STABLE, self._clock.wall_ms())
            return done.replies

        def failed(code: int) -> Replies:
            done: Outcome[None] = Outcome()
            if is_current():
                self.rebalancer.reset_assignment(group, client_error(code), done)
                self.rebalancer.maybe_prepare(group, f"error {code} when storing group assignment", done)
            return done.replies

        out.on_committed, out.on_failed = committed, failed

    # -- Heartbeat

    def heartbeat(self, request: HeartbeatRequest) -> Outcome[HeartbeatResponse]:
        """Handles Heartbeat. Raises KafkaError UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION."""
        existing = self._groups.get(request.group_id)
        if isinstance(existing, ConsumerGroup):
            return self.consumer_side.heartbeat(existing, request)
        group = self._groups.classic(request.group_id)
        if group is None:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, f"Group {request.group_id} not found.")
        member = group.validate_member(request.member_id, request.group_instance_id)
        if request.generation_id != group.generation_id:
            raise KafkaError(ErrorCode.ILLEGAL_GENERATION)
        self.rebalancer.restart_session(member)
        preparing = group.state == PREPARING_REBALANCE
        return Outcome(HeartbeatResponse(error_code=ErrorCode.REBALANCE_IN_PROGRESS if preparing else ErrorCode.NONE))

    # -- LeaveGroup

    def leave(self, request: LeaveGroupRequest) -> Outcome[LeaveGroupResponse]:
        """Handles LeaveGroup. Raises KafkaError UNKNOWN_MEMBER_ID if the group does not exist."""
        existing = self._groups.get(request.group_id)
        if isinstance(existing, ConsumerGroup):
            return self.consumer_side.leave(existing, request)
        group = self._groups.classic(request.group_id)
        if group is None:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, f"Group {request.group_id} not found.")
        out: Outcome[LeaveGroupResponse] = Outcome()
        entries = [self._leave_member(group, identity, out) for identity in request.members]
        out.response = LeaveGroupResponse(members=entries)
        left = [entry.member_id for entry in entries if not entry.error_code]
        if left and group.state in (STABLE, COMPLETING_REBALANCE):
            self.rebalancer.maybe_prepare(group, f"explicit LeaveGroup request of {left}", out)
        elif left:
            self.rebalancer.maybe_complete(group, out)
        return out

    def _leave_member(self, group: ClassicGroup, identity: MemberIdentity, out: Outcome[Any]) -> MemberResponse:
        entry = MemberResponse(member_id=identity.member_id, group_instance_id=identity.group_instance_id)
        try:
            if identity.member_id in group.pending_join:
                self.rebalancer.end_session(group, identity.member_id)
                group.remove(identity.member_id)
            else:
                member = self._leaving_member(group, identity)
                note(MemberLeft(group.group_id, member.member_id, next(iter(group.members)), identity.reason))
                self._remove(group, member, out)
        except KafkaError as error:
            entry.error_code = error.code
        return entry

    def _leaving_member(self, group: ClassicGroup, identity: MemberIdentity) -> ClassicMember:
        if identity.member_id:
            return group.validate_member(identity.member_id, identity.group_instance_id)
        # An admin client can remove a static member by its instance id alone.
        member_id = group.static_member_id(identity.group_instance_id)
        if member_id is None:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
        return group.members[member_id]

    def _remove(self, group: ClassicGroup, member: ClassicMember, out: Outcome[Any]) -> None:
        self.rebalancer.end_session(group, member.member_id)
        self.rebalancer.reply_join(group, member, join_error("", ErrorCode.UNKNOWN_MEMBER_ID), out)
        self.rebalancer.reply_sync(member, SyncGroupResponse(error_code=ErrorCode.UNKNOWN_MEMBER_ID), out)
        group.remove(member.member_id)

    # -- loading and unloading

    def replay(self, group_id: str, value: GroupMetadataValue | None) -> None:
        if value is None:
            group = self._groups.classic(group_id)
            if group is not None:
                self.rebalancer.forget(group)
                self._groups.remove(group_id)
            return
        self._groups.put(loaded_group(group_id, value))

    def on_loaded(self) -> list[Outcome[None]]:
        """Starts the session timers of loaded members, and rebalances groups above group.max.size."""
        outcomes = []
        for group in self._groups:
            if not isinstance(group, ClassicGroup):
                continue
            for member in group.members.values():
                self.rebalancer.restart_session(member)
            if len(group.members) > self._max_size:
                out: Outcome[None] = Outcome()
                self.rebalancer.prepare(group, f"freshly loaded with more than {self._max_size} members", out)
                outcomes.append(out)
        return outcomes

    def on_unloaded(self) -> Replies:
        """Fails all waiting JoinGroup and SyncGroup requests with NOT_COORDINATOR."""
        out: Outcome[None] = Outcome()
        for group in self._groups:
            if not isinstance(group, ClassicGroup):
                continue
            group.transition(DEAD, self._clock.wall_ms())
            for member in group.members.values():
                self.rebalancer.reply_join(group, member, join_error(member.member_id, ErrorCode.NOT_COORDINATOR), out)
                self.rebalancer.reply_sync(member, SyncGroupResponse(error_code=ErrorCode.NOT_COORDINATOR), out)
        return out.replies
