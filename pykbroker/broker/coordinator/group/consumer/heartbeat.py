"""Handles ConsumerGroupHeartbeat: members join, report owned partitions, receive assignments and leave (KIP-848).

Each heartbeat has three steps:
1. Update the member, and bump the group epoch if the subscription changed.
2. Compute a target assignment for a new epoch, at most once per assignment interval.
3. Reconcile the member towards its target assignment.
Kafka: GroupMetadataManager.consumerGroupHeartbeat.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.consumer.checks import check_epoch, check_room
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.consumer.librdkafka import PacedHeartbeat
from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember, with_epoch, without_epochs
from pykbroker.broker.coordinator.group.consumer.patterns import PATTERNS, Change, Patterns
from pykbroker.broker.coordinator.group.consumer.reconciliation import Step, reconcile
from pykbroker.broker.coordinator.group.consumer.records import (
    current_assignment_record,
    group_epoch_record,
    member_metadata_record,
    member_tombstones,
    partition_metadata_tombstone,
    pattern_tombstone,
    target_assignment_record,
    target_epoch_record,
)
from pykbroker.broker.coordinator.group.consumer.settings import ConsumerSettings
from pykbroker.broker.coordinator.group.consumer.target_assignment import topic_ids
from pykbroker.broker.coordinator.group.consumer.targets import ASSIGNMENT, Targets
from pykbroker.broker.coordinator.group.consumer.timers import MEMBER_TIMERS, REBALANCE, SESSION, MemberTimers
from pykbroker.broker.coordinator.group.modern.member import LEAVE, LEAVE_STATIC, MemberState, Partitions
from pykbroker.broker.coordinator.group.modern.metadata_hash import MetadataHasher
from pykbroker.broker.coordinator.group.modern.static_members import check_released, known_static_member
from pykbroker.broker.coordinator.shard import TIMER_RETRY_MS, Outcome
from pykbroker.broker.coordinator.timeline import Timeline
from pykbroker.errors import KafkaError
from pykbroker.events.group_members import MemberJoined, MemberLeft, SessionExpired
from pykbroker.events.journal import note
from pykbroker.ids import Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.consumer.migration import Migration
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.topics import TopicsImage
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.security.authorizer import StandardAuthorizer
    from pykbroker.clock import Clock
    from pykbroker.protocol.messages.consumer_group_heartbeat import (
        ConsumerGroupHeartbeatRequest,
        ConsumerGroupHeartbeatResponse,
    )

logger = get_logger(__name__)


class ConsumerGroups:
    """The consumer groups of one shard. The caller must set `migration` after creating this object.

    `TIMERS` holds the prefixes of the timer keys that this class handles.
    """

    TIMERS = frozenset((*MEMBER_TIMERS, PATTERNS, ASSIGNMENT))

    def __init__(
        self,
        settings: ConsumerSettings,
        clock: Clock,
        timers: Timers,
        groups: Groups,
        image: Callable[[], MetadataImage],
        authorizer: StandardAuthorizer | None = None,
    ) -> None:
        self.clock = clock
        self.groups = groups
        self.image = image
        self.settings = settings
        self.timers = MemberTimers(clock, timers)
        self.hasher = MetadataHasher(image)
        self.patterns = Patterns(clock, timers, groups, image, self.hasher, self.settings, authorizer)
        self.targets = Targets(settings, clock, timers, groups, image)
        self.assignments = self.targets.delayed
        self.migration: Migration
        # The last heartbeat of each librdkafka member, by group id and member id. It is not in the log, because a new
        # coordinator gets a full request.
        self._paced: dict[tuple[str, str], PacedHeartbeat] = {}

    # -- ConsumerGroupHeartbeat

    def heartbeat(
        self,
        ctx: RequestContext,
        request: ConsumerGroupHeartbeatRequest,
        topics: frozenset[str] | None = None,
        *,
        has_fault: bool = False,
    ) -> Outcome[ConsumerGroupHeartbeatResponse]:
        """Handles a heartbeat. `topics` is the subscription, if already converted to a set. Raises KafkaError.

        `has_fault` is true if an injected fault may delay heartbeats. A short interval would make librdkafka time out.
        """
        if request.member_epoch in (LEAVE, LEAVE_STATIC):
            return self._leave(request)
        out: Outcome[ConsumerGroupHeartbeatResponse] = Outcome()
        group = self._group(request.group_id, request.member_epoch == 0, out)
        check_room(group, request.member_id, request.instance_id, self.settings.max_size)
        reported = _reported(request)
        paced = None
        if ctx.is_librdkafka and not self.settings.has_heartbeat_interval(group.group_id):
            last = self._paced.get((group.group_id, request.member_id))
            paced = PacedHeartbeat.after(last, ctx, request.member_epoch, reported)
        # After a timeout, librdkafka sends its previous epoch without its partitions, which Kafka would fence.
        member = self._member(group, request, reported if paced is None else paced.acknowledged, out)
        updated = _updated_member(member, ctx, request, topics)
        updated, changed, target_epoch, target = self.subscribe(ctx, group, member, updated, out)
        if changed or paced is None or not paced.keeps_assignment(member):
            updated = self.step(group, updated, target_epoch, target, reported, changed=changed, out=out)
        self.timers.restart_session(group.group_id, updated.member_id, self.settings.session_timeout_ms(group.group_id))
        is_converging = bool(out.records) or not updated.is_reconciled_to(target_epoch)
        interval_ms = self.settings.next_heartbeat_ms(group, self.clock.wall_ms(), is_converging=is_converging)
        with_assignment = request.member_epoch == 0 or _is_full(request) or member.owned != updated.owned
        if paced is not None:
            self._paced[group.group_id, updated.member_id] = paced
            kafka_ms = self.settings.heartbeat_interval_ms(group.group_id)
            may_be_short = self.settings.chosen_min_heartbeat_ms is not None and self._awaits_topic(updated)
            paced_ms = paced.interval_ms(updated, interval_ms, kafka_ms, may_be_short=may_be_short)
            interval_ms = kafka_ms if has_fault else paced_ms
            with_assignment = with_assignment or paced.needs_assignment(updated)
        out.response = self._response(updated, interval_ms, with_assignment=with_assignment)
        if request.member_epoch == 0:
            address, interval = (ctx.client_host, ctx.client_port), updated.rebalance_timeout_ms / 1000
            note(MemberJoined(group.group_id, updated.member_id, updated.client_id, address, interval, updated.topics))
        return out

    def _awaits_topic(self, member: ConsumerMember) -> bool:
        """Returns whether the member has no partitions, and subscribes only to names of topics that do not exist."""
        return not (member.owned or member.revoking or member.regex or self.image().topics.existing(member.topics))

    def _response(
        self, member: ConsumerMember, interval_ms: int, *, with_assignment: bool
    ) -> ConsumerGroupHeartbeatResponse:
        from pykbroker.protocol.messages.consumer_group_heartbeat import (
            Assignment,
            ConsumerGroupHeartbeatResponse,
            TopicPartitions,
        )

        response = ConsumerGroupHeartbeatResponse(
            member_id=member.member_id, member_epoch=member.epoch, heartbeat_interval_ms=interval_ms
        )
        if with_assignment:
            entries = [TopicPartitions(topic_id=key, partitions=sorted(owned)) for key, owned in member.owned.items()]
            response.assignment = Assignment(topic_partitions=entries)
        return response

    def _group(self, group_id: str, create: bool, out: Outcome[Any]) -> ConsumerGroup:
        """Returns the consumer group. Raises KafkaError GROUP_ID_NOT_FOUND.

        A new group is added to the shard only when its records are replayed.
        """
        existing = self.groups.get(group_id)
        if isinstance(existing, ConsumerGroup):
            return existing
        if existing is None:
            if not create:
                raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Consumer group {group_id} not found.")
            return ConsumerGroup(group_id, Timeline())
        if create and isinstance(existing, ClassicGroup):
            return self.migration.upgrade(existing, out)
        raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a consumer group.")

    # -- the member

    def _member(
        self,
        group: ConsumerGroup,
        request: ConsumerGroupHeartbeatRequest,
        reported: Partitions | None,
        out: Outcome[Any],
    ) -> ConsumerMember:
        if request.instance_id is not None:
            member_id = request.member_id or str(Uuid.random())
            if request.member_epoch == 0:
                return self.join_static(group, member_id, request.instance_id, out, classic=False)
            member = known_static_member(group, request.instance_id, member_id)
        elif request.member_epoch == 0:
            member_id = request.member_id or str(Uuid.random())
            member = group.members.get(member_id) or ConsumerMember(member_id)
        else:
            member = group.member(request.member_id)
        check_epoch(member, request.member_epoch, reported)
        return member

    def join_static(
        self, group: ConsumerGroup, member_id: str, instance_id: str, out: Outcome[Any], *, classic: bool
    ) -> ConsumerMember:
        """Returns a joining static member. It inherits the assignment of a previous member with its instance id."""
        existing = group.static_member(instance_id)
        if existing is None:
            return group.members.get(member_id) or ConsumerMember(member_id)
        if not classic and not existing.uses_classic:
            check_released(existing, member_id, instance_id)
        member = existing._replace(member_id=member_id, epoch=0, previous_epoch=0)
        group_id = group.group_id
        # Keep the old member's timers, because this write may fail. If it succeeds, the timers fire without effect.
        out.records.extend(member_tombstones(group_id, existing.member_id))
        out.records.append(member_metadata_record(group_id, member))
        out.records.append(target_assignment_record(group_id, member_id, group.target(existing)))
        out.records.append(current_assignment_record(group_id, member))
        return member

    def subscribe(
        self,
        ctx: RequestContext,
        group: ConsumerGroup,
        old: ConsumerMember,
        new: ConsumerMember,
        out: Outcome[Any],
    ) -> tuple[ConsumerMember, bool, int, Partitions]:
        """Updates the member and the target assignment.

        Returns (member, whether its subscription changed, assignment epoch, the member's target assignment).
        """
        changed, epoch = self.change(ctx, group, old, new, out)
        target_epoch, target = self.targets.update(group, new, epoch, out)
        return new, changed, target_epoch, target

    def change(
        self,
        ctx: RequestContext,
        group: ConsumerGroup,
        old: ConsumerMember,
        new: ConsumerMember,
        out: Outcome[Any],
    ) -> tuple[bool, int]:
        """Writes the member's changes. Returns (whether its subscription changed, the resulting group epoch)."""
        if new != old:
            out.records.append(member_metadata_record(group.group_id, new))
        names_changed = new.topics != old.topics
        pattern = self.patterns.update(ctx, group, old, new, out)
        changed = names_changed or pattern is not Change.NONE
        # A regex whose matching topics are not known yet bumps the group epoch later, when they are known.
        bump = (changed and new.uses_classic) or names_changed or pattern is Change.RESOLVED
        bump = bump or self._prefers_another_assignor(group, old, new)
        return changed, self._refresh(group, new, bump, out)

    def _prefers_another_assignor(self, group: ConsumerGroup, old: ConsumerMember, new: ConsumerMember) -> bool:
        """Returns whether the member's change of assignor changes the group's preferred assignor.

        Kafka 4.4.0 differs: if assignors are tied, it bumps the group epoch at every heartbeat of some members.
        """
        if old.assignor == new.assignor:
            return False
        default = self.settings.default_assignor
        before = group.preferred_assignor(member for _, member in group.members.items()) or default
        return (group.preferred_assignor(group.with_member(new)) or default) != before

    def _refresh(self, group: ConsumerGroup, updated: ConsumerMember, bump: bool, out: Outcome[Any]) -> int:
        """Returns the group epoch, bumped if `bump` is true or the subscribed topics' metadata has changed."""
        epochs = group.epochs
        topics = self.image().topics
        seen = group.refreshed_for
        if not bump and seen is not None and seen[1] <= epochs.group and _is_unaffected(group, seen[0], topics):
            group.refreshed_for = topics, seen[1]
            return epochs.group
        metadata_hash = self._hash(group, group.with_member(updated))
        epoch = epochs.group
        if bump or metadata_hash != epochs.metadata_hash:
            epoch += 1
            out.records.append(group_epoch_record(group.group_id, epoch, metadata_hash))
            logger.info("Bumped epoch of group %s to %d with metadata hash %d", group.group_id, epoch, metadata_hash)
        group.refreshed_for = topics, epoch
        if group.has_partition_metadata:
            out.records.append(partition_metadata_tombstone(group.group_id))
        return epoch

    def _hash(self, group: ConsumerGroup, members: Iterable[ConsumerMember]) -> int:
        subscriptions = {group.topics_of(member) for member in members}
        return self.hasher.group_hash(frozenset().union(*subscriptions))

    # -- reconciliation

    def step(
        self,
        group: ConsumerGroup,
        member: ConsumerMember,
        target_epoch: int,
        target: Partitions,
        reported: Partitions | None,
        *,
        changed: bool,
        out: Outcome[Any],
    ) -> ConsumerMember:
        """Returns the member after one reconciliation step. Raises KafkaError FENCED_MEMBER_EPOCH."""
        if not changed and member.is_reconciled_to(target_epoch):
            return member
        subscribed = topic_ids(group.topics_of(member), self.image().topics)
        step = Step(target_epoch, target, subscribed, group.partition_epochs, reported, changed)
        moved = reconcile(member, step)
        if moved != member:
            out.records.append(current_assignment_record(group.group_id, moved))
            self.timers.after_step(group.group_id, moved)
        return moved

    # -- leaving

    def _leave(self, request: ConsumerGroupHeartbeatRequest) -> Outcome[ConsumerGroupHeartbeatResponse]:
        from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatResponse

        group = self.groups.require(request.group_id)
        if not isinstance(group, ConsumerGroup):
            raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {request.group_id} is not a consumer group.")
        response = ConsumerGroupHeartbeatResponse(member_id=request.member_id, member_epoch=request.member_epoch)
        out: Outcome[ConsumerGroupHeartbeatResponse] = Outcome(response)
        if request.instance_id is None:
            member = group.member(request.member_id)
            note(MemberLeft(group.group_id, member.member_id, next(iter(group.members))))
            self.fence(group, [member], out)
            return out
        member = known_static_member(group, request.instance_id, request.member_id)
        if request.member_epoch == LEAVE:
            self.fence(group, [member], out)
            return out
        # A static member that leaves temporarily keeps its partitions until it returns or its session expires.
        departed = member._replace(epoch=LEAVE_STATIC, owned=with_epoch(without_epochs(member.owned), 0), revoking={})
        out.records.append(current_assignment_record(group.group_id, departed))
        return out

    def fence(
        self, group: ConsumerGroup, members: list[ConsumerMember], out: Outcome[Any], *, is_timed_out: bool = False
    ) -> None:
        """Removes `members`, and may downgrade the group if only classic members remain.

        If the write fails, restarts their session timers so that they are removed later.
        """
        if not members:
            return
        for member in members:
            self._paced.pop((group.group_id, member.member_id), None)
        if not self.migration.downgrade_without(group, members, out):
            self._fence(group, members, out)
        timeout = TIMER_RETRY_MS if is_timed_out else self.settings.session_timeout_ms(group.group_id)

        def keep() -> None:
            for member in members:
                self.timers.restart_session(group.group_id, member.member_id, timeout)

        out.when_failed(keep)

    def _fence(self, group: ConsumerGroup, members: list[ConsumerMember], out: Outcome[Any]) -> None:
        gone = {member.member_id for member in members}
        for member in members:
            out.records.extend(member_tombstones(group.group_id, member.member_id))
            self.timers.forget(group.group_id, member.member_id)
        left = [member for _, member in group.members.items() if member.member_id not in gone]
        unused = {member.regex for member in members if member.regex} - {member.regex for member in left}
        out.records.extend(pattern_tombstone(group.group_id, regex) for regex in sorted(unused))
        epoch = group.epochs.group + 1
        out.records.append(group_epoch_record(group.group_id, epoch, self._hash(group, left)))
        # If the group becomes empty, advance the assignment epoch here, because no heartbeat will do so. Timestamp 0
        # lets the next member get an assignment without waiting for the assignment interval.
        if not left:
            out.records.append(target_epoch_record(group.group_id, epoch, 0))
        logger.info("Bumped epoch of group %s to %d after removing members %s", group.group_id, epoch, sorted(gone))

    # -- deadlines and loading

    def on_deadline(self, key: tuple[str, ...], out: Outcome[Any]) -> None:
        if key[0] == PATTERNS:
            self.patterns.on_deadline(key[1], out)
            return
        if key[0] == ASSIGNMENT:
            self.targets.on_deadline(key[1], out)
            return
        name, group_id, member_id = key
        expected = self.timers.rebalance_epoch(group_id, member_id) if name == REBALANCE else None
        group = self.groups.get(group_id)
        member = group.members.get(member_id) if isinstance(group, ConsumerGroup) else None
        if not isinstance(group, ConsumerGroup) or not isinstance(member, ConsumerMember):
            self._paced.pop((group_id, member_id), None)  # The member was replaced, or its join was not written.
            return
        if name != REBALANCE or member.epoch == expected:
            if name == SESSION:
                self._note_expiry(group_id, member)
            else:
                logger.info("Member %s of group %s is fenced: its %s timed out", member_id, group_id, name)
            self.fence(group, [member], out, is_timed_out=True)

    def _note_expiry(self, group_id: str, member: ConsumerMember) -> None:
        timeout_ms, setting = self.settings.session_timeout_ms(group_id), "group.consumer.session.timeout.ms"
        if member.classic is not None:
            timeout_ms, setting = member.classic.session_timeout_ms, "session.timeout.ms"
        log_args = group_id, member.member_id, member.client_id, member.client_host
        is_static = member.instance_id is not None
        note(SessionExpired(*log_args, timeout_ms / 1000, setting, is_awaited=is_static, is_static=is_static))

    def on_loaded(self) -> None:
        """Starts the session and rebalance timers of loaded members."""
        for group in self.groups:
            if not isinstance(group, ConsumerGroup):
                continue
            timeout = self.settings.session_timeout_ms(group.group_id)
            for _, member in group.members.items():
                self.timers.restart_session(group.group_id, member.member_id, timeout)
                if member.state == MemberState.UNREVOKED_PARTITIONS:
                    self.timers.after_step(group.group_id, member)


def _is_unaffected(group: ConsumerGroup, old: TopicsImage, new: TopicsImage) -> bool:
    """Returns whether the group's subscribed topics are the same in both images."""
    if old is new:
        return True
    subscribed = frozenset[str]().union(*{group.topics_of(member) for _, member in group.members.items()})
    names = old.existing(subscribed) | new.existing(subscribed)
    return list(map(old.by_name.get, names)) == list(map(new.by_name.get, names))


def _reported(request: ConsumerGroupHeartbeatRequest) -> Partitions | None:
    if request.topic_partitions is None:
        return None
    reported: dict[Uuid, frozenset[int]] = {}
    for entry in request.topic_partitions:
        reported[entry.topic_id] = reported.get(entry.topic_id, frozenset()).union(entry.partitions)
    return reported


def _is_full(request: ConsumerGroupHeartbeatRequest) -> bool:
    """Returns whether the request resends all fields."""
    subscribes = request.subscribed_topic_names is not None or request.subscribed_topic_regex is not None
    return request.rebalance_timeout_ms != -1 and subscribes and request.topic_partitions is not None


def _updated_member(
    member: ConsumerMember,
    ctx: RequestContext,
    request: ConsumerGroupHeartbeatRequest,
    topics: frozenset[str] | None,
) -> ConsumerMember:
    """Returns the member updated from the request. Fields that the request omits keep their values."""
    names, regex = request.subscribed_topic_names, request.subscribed_topic_regex
    if topics is None:
        topics = member.topics if names is None else frozenset(names)
    return member._replace(
        instance_id=member.instance_id if request.instance_id is None else request.instance_id,
        rack_id=member.rack_id if request.rack_id is None else request.rack_id,
        rebalance_timeout_ms=member.rebalance_timeout_ms
        if request.rebalance_timeout_ms == -1
        else request.rebalance_timeout_ms,
        assignor=member.assignor if request.server_assignor is None else request.server_assignor,
        topics=topics,
        regex=member.regex if regex is None else regex,
        client_id=ctx.client_id or "",
        client_host="/" + ctx.client_host,
        classic=None,
    )
