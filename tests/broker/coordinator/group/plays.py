"""A scenario ("play") for classic groups: a shard on an in-memory log, request steps and expected responses."""

from collections.abc import Callable
from itertools import count
from math import inf
from typing import Any

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.coordinator.context import CoordinatorContext, Settings
from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.group_shard import GroupShard
from pykbroker.broker.coordinator.group.offset.repeats import without_repeats
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest, MemberIdentity
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
)
from pykbroker.protocol.messages.offset_delete import (
    OffsetDeleteRequest,
    OffsetDeleteRequestPartition,
    OffsetDeleteRequestTopic,
)
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequestGroup, OffsetFetchRequestTopics
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from tests.broker.coordinator.group.commits import decide_commit
from tests.broker.coordinator.group.replayed import persistent_state, replayed
from tests.broker.coordinator.memory_log import MemoryLog
from tests.support.playbook import Playbook

GROUP = "g"
TP = TopicPartition("__consumer_offsets", 0)
TOPIC_ID = Uuid(15 * b"\7" + b"\1")
SETTINGS = Settings("group", 0, 5.0, 1 << 20, batch_filter=without_repeats)


class Inbox:
    """Receives the response to one request. It replaces Pending, so no task is needed."""

    def __init__(self, play: GroupPlay, actor: str) -> None:
        self.play = play
        self.actor = actor
        self.done = False

    def try_complete(self, value: object) -> bool:
        if self.done:
            return False
        self.done = True
        member_id = getattr(value, "member_id", "")
        if member_id:
            self.play.ids[self.actor] = member_id
        generation = getattr(value, "generation_id", -1)
        if generation >= 0:
            self.play.generations[self.actor] = generation
        self.play.receive(self.actor, value)
        return True


class Commit:
    """Calls `done` when the records of one operation are committed or fail."""

    def __init__(self) -> None:
        self.done: Callable[[BaseException | None], None] | None = None
        self.result: BaseException | bool | None = False

    def try_complete(self, value: None) -> bool:
        return self._finish(None)

    def try_fail(self, error: BaseException) -> bool:
        return self._finish(error)

    def _finish(self, result: BaseException | None) -> bool:
        if self.done is not None:
            self.done(result)
        return True


class Failure:
    """The result of an operation that raised KafkaError."""

    def __init__(self, error_code: int) -> None:
        self.error_code = error_code

    def __repr__(self) -> str:
        return f"Failure({self.error_code!r})"


class GroupPlay(Playbook):
    """A scenario that checks after every event that the shard's state equals a replay of its log."""

    decide_commit = staticmethod(decide_commit)

    def __init__(self, **overrides: Any) -> None:
        super().__init__()
        self.config = BrokerConfig()
        for name, value in {"group_initial_rebalance_delay_ms": 3000, **overrides}.items():
            if value is not None:  # None leaves the setting unset
                setattr(self.config, name, value)
        self.log = MemoryLog()
        self.image = MetadataImage.empty()
        self.ids: dict[str, str] = {}
        self.generations: dict[str, int] = {}
        self.numbers = count(1)
        self.epoch = 1
        # As in Kafka, a group becomes empty even if the write fails. After a reload, its members are back.
        self.forgives_unwritten_empty = False
        self.context = self._open()

    def _open(self, steps: float = inf) -> CoordinatorContext[GroupShard]:
        context = CoordinatorContext(TP, self.epoch, self.new_shard, self.log, self.clock, SETTINGS, Commit)
        while steps > 0 and context.load_step():
            steps -= 1
        return context

    def new_shard(self) -> GroupShard:
        return GroupShard(self.config, self.clock, lambda: str(next(self.numbers)), lambda: self.image)

    @property
    def shard(self) -> GroupShard:
        return self.context.shard

    @property
    def group(self) -> Any:
        return self.shard.groups.get(GROUP)

    def run(self, actor: str, operation: Callable[[GroupShard], Outcome[Any]], wait: bool = True) -> None:
        """Runs an operation and delivers any error to `actor`. If `wait` is true, delivers the response too."""

        def finish(error: BaseException | None) -> None:
            if isinstance(error, KafkaError):
                self.receive(actor, Failure(error.code))
            elif wait and outcome.response is not None:
                self.receive(actor, outcome.response)

        try:
            outcome = operation(self.context.require_active())
            waiter = self.context.apply(outcome)
        except KafkaError as error:
            self.receive(actor, Failure(error.code))
            return
        if waiter is None:
            finish(None)
        else:
            waiter.done = finish

    def __lshift__(self, event: Callable[[Any], object]) -> GroupPlay:
        event(self)
        self.check_log()
        return self

    def check_log(self) -> None:
        """Asserts that the state in memory equals a replay of the log."""
        if self.context.state == "active":
            again = replayed(self.log, TP, self.new_shard)
            unwritten = {
                group.group_id
                for group in self.shard.groups
                if self.forgives_unwritten_empty and group.state == "Empty" and isinstance(group, ClassicGroup)
            }
            mine, logged = persistent_state(self.shard, self.shard), persistent_state(again, self.shard)
            for group_id in unwritten:
                mine["groups"].pop(group_id, None), logged["groups"].pop(group_id, None)
            assert mine == logged

    def pass_time(self, seconds: float) -> None:
        end = self.clock.monotonic() + seconds
        while (deadline := self.context.next_deadline()) <= end:
            self.clock.advance(max(deadline - self.clock.monotonic(), 0))
            self.context.on_deadline()
        self.clock.advance(end - self.clock.monotonic())
        assert end < inf

    def reload(self, steps: float = inf) -> None:
        """Unloads the shard and loads it in a new epoch. Stops after at most `steps` load steps."""
        self.context.close()
        self.epoch += 1
        self.context = self._open(steps)


# -- events


def join(
    name: str,
    *,
    version: int = 9,
    member_id: str | None = None,
    instance: str | None = None,
    protocols: dict[str, bytes] | None = None,
    protocol_type: str = "consumer",
    session: int = 10_000,
    rebalance: int = 60_000,
    group: str = GROUP,
    client: str | None = None,
    introduction: tuple[int, bytes] | None = None,
) -> Callable[[GroupPlay], None]:
    """Sends a JoinGroup. By default, it uses the last member id that the actor received."""

    def event(play: GroupPlay) -> None:
        request = JoinGroupRequest(
            group_id=group,
            session_timeout_ms=session,
            rebalance_timeout_ms=rebalance,
            member_id=play.ids.get(name, "") if member_id is None else member_id,
            group_instance_id=instance,
            protocol_type=protocol_type,
            protocols=[
                JoinGroupRequestProtocol(name=key, metadata=value)
                for key, value in (protocols if protocols is not None else {"range": b""}).items()
            ],
        )
        ctx = RequestContext(11, version, client_id=client or name, client_host="10.0.0.1", introduction=introduction)
        inbox = Inbox(play, name)
        play.run(name, lambda shard: shard.classic.join(ctx, request, inbox), wait=False)

    return event


def sync(
    name: str, assignments: dict[str, bytes] | None = None, *, generation: int | None = None, **fields: Any
) -> Callable[[GroupPlay], None]:
    """Sends a SyncGroup. The keys of `assignments` are actor names."""

    def event(play: GroupPlay) -> None:
        values: dict[str, Any] = {
            "group_id": GROUP,
            "generation_id": play.generations.get(name, -1) if generation is None else generation,
            "member_id": play.ids.get(name, ""),
            "assignments": [
                SyncGroupRequestAssignment(member_id=play.ids[actor], assignment=value)
                for actor, value in (assignments or {}).items()
            ],
        }
        request = SyncGroupRequest(**(values | fields))
        inbox = Inbox(play, name)
        play.run(name, lambda shard: shard.classic.sync(request, inbox), wait=False)

    return event


def heartbeat(name: str, *, generation: int | None = None, **fields: Any) -> Callable[[GroupPlay], None]:
    def event(play: GroupPlay) -> None:
        values: dict[str, Any] = {
            "group_id": GROUP,
            "generation_id": play.generations.get(name, -1) if generation is None else generation,
            "member_id": play.ids.get(name, ""),
        }
        request = HeartbeatRequest(**(values | fields))
        play.run(name, lambda shard: shard.classic.heartbeat(request))

    return event


def leave(name: str, *identities: MemberIdentity, group: str = GROUP) -> Callable[[GroupPlay], None]:
    def event(play: GroupPlay) -> None:
        members = list(identities) or [MemberIdentity(member_id=play.ids.get(name, ""))]
        request = LeaveGroupRequest(group_id=group, members=members)
        play.run(name, lambda shard: shard.classic.leave(request))

    return event


def commit(
    name: str,
    offset: int,
    *,
    topic: str = "t",
    partition: int = 0,
    metadata: str | None = "",
    member: bool = True,
    version: int = 9,
    topic_id: Uuid = TOPIC_ID,
    **fields: Any,
) -> Callable[[GroupPlay], None]:
    """Sends an OffsetCommit. If `member` is false, it has no member id or generation."""

    def event(play: GroupPlay) -> None:
        row = OffsetCommitRequestPartition(
            partition_index=partition, committed_offset=offset, committed_leader_epoch=3, committed_metadata=metadata
        )
        values: dict[str, Any] = {
            "group_id": GROUP,
            "topics": [OffsetCommitRequestTopic(name=topic, topic_id=topic_id, partitions=[row])],
        }
        if member:
            values["member_id"] = play.ids.get(name, "")
            values["generation_id_or_member_epoch"] = play.generations.get(name, -1)
        request = OffsetCommitRequest(**(values | fields))
        play.run(name, lambda shard: play.decide_commit(shard, version, request))

    return event


def delete_offsets(name: str, topic: str = "t", partition: int = 0) -> Callable[[GroupPlay], None]:
    def event(play: GroupPlay) -> None:
        row = OffsetDeleteRequestTopic(name=topic, partitions=[OffsetDeleteRequestPartition(partition_index=partition)])
        request = OffsetDeleteRequest(group_id=GROUP, topics=[row])
        play.run(name, lambda shard: shard.delete_offsets(request))

    return event


def delete_groups(name: str, *group_ids: str) -> Callable[[GroupPlay], None]:
    return lambda play: play.run(name, lambda shard: shard.delete_groups(group_ids or (GROUP,)))


def reload(play: GroupPlay) -> None:
    play.reload()


# -- effects


def committed(offset: int | None, *, topic: str = "t", partition: int = 0) -> Callable[[GroupPlay], None]:
    """Expects OffsetFetch to return `offset`. None means that no offset is committed."""

    def effect(play: GroupPlay) -> None:
        row = fetched(play, topic=topic, partition=partition)
        assert row.committed_offset == (-1 if offset is None else offset)
        assert row.error_code == 0

    return effect


def fetched(
    play: GroupPlay,
    *,
    topic: str = "t",
    partition: int = 0,
    require_stable: bool = False,
    topic_id: Uuid = TOPIC_ID,
    group: str = GROUP,
) -> Any:
    request = OffsetFetchRequestGroup(
        group_id=group, topics=[OffsetFetchRequestTopics(name=topic, topic_id=topic_id, partition_indexes=[partition])]
    )
    return play.shard.fetch_offsets(request, require_stable=require_stable).topics[0].partitions[0]


def commit_answered(name: str, error_code: int = 0) -> Callable[[GroupPlay], None]:
    def effect(play: GroupPlay) -> None:
        answer = play.take(name)
        if isinstance(answer, Failure):
            assert answer.error_code == error_code
        else:
            assert isinstance(answer, OffsetCommitResponse)
            assert [row.error_code for topic in answer.topics for row in topic.partitions] == [error_code]

    return effect


def in_state(state: str) -> Callable[[GroupPlay], None]:
    def effect(play: GroupPlay) -> None:
        assert play.group is not None, "no such group"
        assert play.group.state == state

    return effect


def members(*names: str) -> Callable[[GroupPlay], None]:
    def effect(play: GroupPlay) -> None:
        assert set(play.group.members) == {play.ids[name] for name in names}

    return effect


def alive(name: str, error_code: int = 0) -> Callable[[GroupPlay], None]:
    """Sends a heartbeat and expects `error_code`."""

    def effect(play: GroupPlay) -> None:
        play << heartbeat(name)
        answer = play.take(name)
        assert isinstance(answer, (HeartbeatResponse, Failure))
        assert answer.error_code == error_code, answer

    return effect


# -- scenes


def registered(play: GroupPlay, *names: str, **options: Any) -> None:
    """Obtains a member id for each name (KIP-394)."""
    for name in names:
        play << join(name, **options)
        play.take(name)


def stable(*names: str, **options: Any) -> Callable[[GroupPlay], None]:
    """Forms a stable group of dynamic members. The first is the leader. Each member's assignment is its own name."""

    def scene(play: GroupPlay) -> None:
        registered(play, *names, **options)
        for name in names:
            play << join(name, **options)
        play.pass_time(3)
        if not play.unread():
            play.pass_time(3)
        for name in names:
            assert isinstance(answer := play.take(name), JoinGroupResponse), answer
        leader = next(name for name in names if play.ids[name] == play.group.leader_id)
        for name in names:
            if name != leader:
                play << sync(name)
        play << sync(leader, {name: name.encode() for name in names})
        for name in names:
            assert play.take(name).assignment == name.encode()

    return scene
