"""Classic groups and consumer groups (KIP-848). A partition has one owner, and its acknowledged commits stay."""

from collections import defaultdict
from dataclasses import dataclass
from math import inf
from typing import Any

import trio

from pykbroker.broker.coordinator.group.classic.subscription import CONSUMER, parse_assignment
from pykbroker.broker.metadata.features import GROUP_VERSION
from pykbroker.ids import TopicPartition
from pykbroker.protocol.embedded import consumer_protocol as embedded
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest, TopicPartitions
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest, MemberIdentity
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from tests.simulation.client import NEWEST, Client
from tests.simulation.records import fetch
from tests.simulation.workloads.membership import JOIN_EPOCH, LEAVE_EPOCH, Group, Member, MemberClient
from tests.simulation.workloads.pipeline import committed_offset
from tests.simulation.world import World

_STATIC_LEAVE_EPOCH = -2
_FETCH_TIMEOUT = 2.0  # a member sends no heartbeat while it fetches
_CLASSIC_HEARTBEAT_INTERVAL, _CLASSIC_SESSION_MS, _CLASSIC_REBALANCE_MS = 2.0, 7000, 9000
_CONSUMER_REBALANCE_MS = 300_000  # so that only the session timeout removes a member
_RESTART_SECONDS = 4.0


@dataclass
class Commit:
    offset: int
    generation: int  # a classic group rejects the commits of older generations. Otherwise it is 0
    sent: float
    ended: float = inf  # stays infinite if an attempt got no response, because that attempt can arrive at any time
    acknowledged: float = inf

    def precedes(self, other: Commit) -> bool:
        return self.ended < other.sent or self.generation < other.generation


class _CommittingMember(Member):
    group: _CommittingGroup
    commit_version = NEWEST

    def __init__(self, group: Group, name: str) -> None:
        super().__init__(group, name)
        self.instance_id = name if self.random.random() < 0.35 else None
        self.positions: dict[TopicPartition, int] = {}  # are committed
        self._fetcher = Client(group.simulation, f"{name}-fetcher")

    @property
    def generation(self) -> int:
        return 0

    def lose_assignment(self) -> None:
        super().lose_assignment()
        self.positions = {}

    def adopt(self, epoch: int, partitions: list[TopicPartition]) -> None:
        if (epoch, partitions) != (self.epoch, self.assigned):
            self.client.note(f"owns the partitions {[tp.partition for tp in partitions]} in epoch {epoch}")
            self.group.check_owner(self, epoch, partitions)
        self.epoch, self.assigned = epoch, partitions
        self.positions = {tp: offset for tp, offset in self.positions.items() if tp in partitions}

    async def consume(self, tp: TopicPartition) -> None:
        if tp not in self.positions or self.random.random() < 0.2:
            self.positions[tp] = await self.group.read_commit(self.client, tp)
        if self.positions[tp] >= self.group.ends[tp]:
            return  # saves the CPU time of an empty fetch
        with trio.move_on_after(_FETCH_TIMEOUT) as fetching:
            log = await fetch(self._fetcher, tp, self.positions[tp], self.random.choice((1, 1 << 20, 1 << 20)))
        if not fetching.cancelled_caught and log.values:
            self.group.simulation.report(*self.group.ledger.read(tp, log))
            await self._commit(tp, log.end)
            self.positions[tp] = log.end

    async def _commit(self, tp: TopicPartition, offset: int) -> None:
        metadata = self.random.choice(("", "", "text"))  # without it, a commit takes the fast path
        entry = OffsetCommitRequestPartition(tp.partition, offset, committed_metadata=metadata)
        topic = OffsetCommitRequestTopic(tp.topic, self._fetcher.topic_ids[tp.topic], [entry])
        request = OffsetCommitRequest(self.group.id, self.epoch, self.id, self.instance_id, topics=[topic])
        commit, late = Commit(offset, self.generation, trio.current_time()), self.client.late[OffsetCommitRequest]
        self.group.commits[tp].append(commit)
        try:
            await self.to_coordinator(request, self.commit_version, lambda r: r.topics[0].partitions[0].error_code)
        finally:
            if self.client.late[OffsetCommitRequest] == late:
                commit.ended = trio.current_time()
        commit.acknowledged = trio.current_time()
        self.client.note(f"has committed offset {offset} of {tp} in epoch {self.epoch}")
        self.group.simulation.counts["acknowledged commits"] += 1


class _ClassicMember(_CommittingMember):
    def __init__(self, group: Group, name: str) -> None:
        super().__init__(group, name)
        # The versions of JoinGroup, of SyncGroup, Heartbeat and LeaveGroup, and of OffsetCommit
        versions = [(5, 3, 7), (NEWEST, NEWEST, NEWEST)] + [(3, 2, 5)] * (self.instance_id is None)
        self._join_version, self._version, self.commit_version = self.random.choice(versions)
        self._synced_id = ""

    @property
    def generation(self) -> int:
        return self.epoch

    def restart(self) -> None:
        super().restart()
        self.id = ""

    async def heartbeat(self) -> None:
        if self.epoch:
            request = HeartbeatRequest(self.group.id, self.epoch, self.id, self.instance_id)
            await self.to_coordinator(request, self._version)
        else:
            await self._sync(await self._join())
        self.next_heartbeat = trio.current_time() + _CLASSIC_HEARTBEAT_INTERVAL

    async def _join(self) -> Any:
        def error_of(response: Any) -> int:
            return 0 if response.error_code == ErrorCode.MEMBER_ID_REQUIRED else response.error_code

        protocol = JoinGroupRequestProtocol("any", _encoded(embedded.ConsumerProtocolSubscription([self.group.id])))
        timeouts = _CLASSIC_SESSION_MS, _CLASSIC_REBALANCE_MS
        request = JoinGroupRequest(self.group.id, *timeouts, self.id, self.instance_id, CONSUMER, [protocol])
        response = await self.to_coordinator(request, self._join_version, error_of, waits=_CLASSIC_REBALANCE_MS / 1000)
        self.id = response.member_id
        return await self._join() if response.error_code else response

    async def _sync(self, joined: Any) -> None:
        """The leader assigns at random, so that an assignment of another generation is noticed."""
        members = [] if joined.skip_assignment else [member.member_id for member in joined.members]
        owners = [self.random.choice(members) for _ in self.group.partitions] if members else []
        assignments = []
        for member in members:
            topic = embedded.TopicPartition(self.group.id, [at for at, owner in enumerate(owners) if owner == member])
            assignment = _encoded(embedded.ConsumerProtocolAssignment([topic]))
            assignments.append(SyncGroupRequestAssignment(member, assignment))
        own = self.group.id, joined.generation_id, self.id, self.instance_id
        request = SyncGroupRequest(*own, CONSUMER, joined.protocol_name, assignments)
        response = await self.to_coordinator(request, self._version, waits=_CLASSIC_REBALANCE_MS / 1000)
        self._synced_id = self.id
        [topic] = parse_assignment(bytes(response.assignment)).assigned_partitions
        self.adopt(joined.generation_id, [self.group.partitions[index] for index in topic.partitions])

    async def recover(self, code: int) -> bool:
        if code in (ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION):
            self.lose_assignment()
            return True
        # A late JoinGroup replaces a static member. A new coordinator knows only the ids of completed rebalances.
        may_be_fenced = self.client.late[JoinGroupRequest] or self.id != self._synced_id
        if code == ErrorCode.UNKNOWN_MEMBER_ID or (code == ErrorCode.FENCED_INSTANCE_ID and may_be_fenced):
            self.restart()
            return True
        return False

    async def leave(self) -> None:
        request = LeaveGroupRequest(self.group.id, members=[MemberIdentity(self.id, self.instance_id)])
        if self._version < 3:
            request = LeaveGroupRequest(self.group.id, self.id)
        await self.to_coordinator(request, self._version)


def _encoded(message: Any) -> bytes:
    return b"\0\0" + bytes(message.encode(0))


class _ConsumerMember(_CommittingMember):
    def __init__(self, group: Group, name: str) -> None:
        super().__init__(group, name)
        self.commit_version = self.random.choice((9, NEWEST))
        self.is_safe_until = 0.0  # the coordinator cannot have removed the member before this time
        self._assignor = self.random.choice((None, "uniform", "range"))
        self._topics: list[TopicPartitions] = []
        self._may_be_present = False  # an incarnation may have joined, and has not left

    @property
    def has_late_heartbeats(self) -> bool:
        return self.client.late[ConsumerGroupHeartbeatRequest] > 0

    def lose_assignment(self) -> None:
        super().lose_assignment()
        self._topics = []

    async def heartbeat(self) -> None:
        request = ConsumerGroupHeartbeatRequest(self.group.id, self.id, self.epoch, self.instance_id)
        request.topic_partitions = self._topics
        if self.epoch == JOIN_EPOCH:
            request.rebalance_timeout_ms, request.server_assignor = _CONSUMER_REBALANCE_MS, self._assignor
            request.subscribed_topic_names = [self.group.id]
        elif self.has_late_heartbeats or self.random.random() < 0.5:  # Java's client sends all fields after an error
            request.rebalance_timeout_ms, request.subscribed_topic_names = _CONSUMER_REBALANCE_MS, [self.group.id]
        sent, before = trio.current_time(), (self.epoch, self.assigned)
        response = await self.to_coordinator(request, error_of=self._heartbeat_error)
        if response.error_code:
            self.client.note(f"restarts after {ErrorCode(response.error_code).name}")
            self.restart()
            self.next_heartbeat = trio.current_time() + _RESTART_SECONDS
            return
        self._may_be_present = True
        self.next_heartbeat = trio.current_time() + response.heartbeat_interval_ms / 1000
        if response.assignment is not None:
            self._topics = response.assignment.topic_partitions
        self.adopt(response.member_epoch, self.partitions_in(self._topics))
        if (self.epoch, self.assigned) != before:  # the coordinator has written a record, so it was not deposed
            session_ms = self.group.world.settings.get("group.consumer.session.timeout.ms", 45_000)
            self.is_safe_until, self.next_heartbeat = sent + session_ms / 1000, 0.0

    def _heartbeat_error(self, response: Any) -> int:
        """Returns 0 for the errors of a static member whose instance id an earlier request may have taken."""
        code, is_late = response.error_code, self.has_late_heartbeats
        if code == ErrorCode.UNRELEASED_INSTANCE_ID and (self._may_be_present or is_late):
            return 0
        self._may_be_present |= code in RETRIABLE  # the coordinator may have written the records nevertheless
        return 0 if code == ErrorCode.FENCED_INSTANCE_ID and is_late else code

    async def recover(self, code: int) -> bool:
        if code == ErrorCode.STALE_MEMBER_EPOCH:
            self.next_heartbeat = 0.0
            return True
        return await super().recover(code)

    async def leave(self) -> None:
        epoch = _STATIC_LEAVE_EPOCH if self.instance_id else LEAVE_EPOCH
        await self.to_coordinator(ConsumerGroupHeartbeatRequest(self.group.id, self.id, epoch, self.instance_id))
        self._may_be_present = False


class _CommittingGroup(Group):
    members: list[_CommittingMember]

    async def prepare(self) -> None:
        await super().prepare()
        self.commits = defaultdict(lambda: [Commit(0, 0, -inf, -inf, -inf)])
        self._owners: dict[tuple[int, TopicPartition], str] = {}

    def check_owner(self, member: _CommittingMember, epoch: int, partitions: list[TopicPartition]) -> None:
        identity = member.instance_id or member.id
        for tp in partitions:
            if (owner := self._owners.setdefault((epoch, tp), identity)) != identity:
                self.simulation.report(f"two owners: {owner} and {identity} have {tp} in epoch {epoch}")

    async def read_commit(self, client: MemberClient, tp: TopicPartition) -> int:
        """Returns the committed offset, which must not precede a commit that was acknowledged before the request."""
        began = trio.current_time()
        offset = await committed_offset(client, self.id, tp)
        if client.has_reached_coordinator():
            self._check_commit(tp, offset, began)
        return offset

    def _check_commit(self, tp: TopicPartition, offset: int, began: float) -> None:
        acknowledged = [commit for commit in self.commits[tp] if commit.acknowledged < began]
        candidates = [commit for commit in self.commits[tp] if commit.offset == offset]
        if all(any(map(candidate.precedes, acknowledged)) for candidate in candidates):
            self.simulation.report(f"lost commit: {tp} is at offset {offset} after the commit of {acknowledged[-1]}")

    def why_unfinished(self) -> str | None:
        if len(epochs := {member.epoch for member in self.members}) > 1 or JOIN_EPOCH in epochs:
            return f"its members are in the epochs {sorted(epochs)}"
        for tp, end in self.ends.items():
            positions = [member.positions.get(tp) for member in self.members if tp in member.assigned]
            if positions != [end]:
                return f"{tp} ends at offset {end}, and its owners have committed {positions}"
        return None

    async def verify(self) -> None:
        client = Client(self.simulation, f"{self.id}-verifier")
        for tp in self.partitions:
            began = trio.current_time()
            self._check_commit(tp, await committed_offset(client, self.id, tp), began)


class ClassicGroup(_CommittingGroup):
    id, new_member = "classic", _ClassicMember


class ConsumerGroup(_CommittingGroup):
    id, new_member = "consumer", _ConsumerMember
    members: list[_ConsumerMember]

    @classmethod
    def fits(cls, world: World) -> bool:
        return world.levels.get(GROUP_VERSION, 0) >= 1

    def check_owner(self, member: _CommittingMember, epoch: int, partitions: list[TopicPartition]) -> None:
        """A member gets a partition only after its owner has revoked it. A late heartbeat can look like that."""
        super().check_owner(member, epoch, partitions)
        if member.client.has_reached_coordinator():
            for other in self.members:
                is_safe = trio.current_time() < other.is_safe_until and not other.has_late_heartbeats
                if other is not member and is_safe and (both := set(partitions) & set(other.assigned)):
                    self.simulation.report(f"two owners: {member.name} gets {min(both)} before {other.name} revokes it")
