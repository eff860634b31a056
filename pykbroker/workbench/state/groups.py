"""Reads the groups that one broker coordinates. The modules of the group types are imported on first use."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any

from pykbroker.errors import MalformedFrame
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.workbench.state.model import Group, Member, Subtopology, by_topic

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group import groups as coordinator
    from pykbroker.broker.coordinator.group.group_shard import GroupShard
    from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
    from pykbroker.broker.services import Services

Tasks = Mapping[str, Iterable[int]]  # partition numbers by subtopology id
_STREAMS_METADATA = re.compile(r"A[Qfgv][A-Za-z0-9+/]{10}")  # Base64 of a version and a time


def coordinated_groups(broker: Services, *, with_members: bool = False) -> Iterator[GroupView]:
    """Yields every group of the broker's active shards. The caller may pause between two groups."""
    runtime = broker.groups.runtime
    for shard in [runtime.shard(number) for number in runtime.partitions() if runtime.is_active(number)]:
        yield from (
            GroupView(group, shard, broker) for group in list(shard.groups) if group.members or not with_members
        )


def is_coordinator(broker: Services, name: str) -> bool:
    return broker.groups.runtime.is_active(broker.groups.partition_for(name))


def find_group(broker: Services, name: str) -> GroupView | None:
    """Returns the group, or None if it does not exist or another broker coordinates it."""
    if not is_coordinator(broker, name):
        return None
    shard = broker.groups.runtime.shard(broker.groups.partition_for(name))
    group = shard.groups.get(name)
    return None if group is None else GroupView(group, shard, broker)


class GroupView:
    """Reads one group on demand, and caches what it has read. `group` is the coordinator's own object."""

    def __init__(self, group: coordinator.Group, shard: GroupShard, broker: Services) -> None:
        self.group = group
        self.shard = shard
        self.name = group.group_id
        self.is_stable = group.state == "Stable"
        self._broker = broker

    @property
    def members(self) -> list[Member]:
        """Returns the members. Those of a streams group get their partitions and tasks only in describe()."""
        return self._without_offsets.members

    @property
    def epoch(self) -> int:
        """Returns the generation or the group epoch, which each rebalance raises."""
        from pykbroker.broker.coordinator.group.classic.group import ClassicGroup

        return self.group.generation_id if isinstance(self.group, ClassicGroup) else self.group.epochs.group

    @cached_property
    def committed(self) -> dict[TopicPartition, int]:
        offsets = self.shard.offsets.offsets.of_group(self.name)
        return {} if offsets is None else {partition: commit.offset for partition, commit in offsets.items()}

    @property
    def last_commit(self) -> int:
        """Returns the time of the newest committed offset, or -1."""
        offsets = self.shard.offsets.offsets.of_group(self.name)
        return -1 if offsets is None else max((each.commit_timestamp for _, each in offsets.items()), default=-1)

    @property
    def is_streams(self) -> bool:
        """Returns whether the group belongs to Kafka Streams. Without members, only its commits show that."""
        if self.group.group_type == "streams" or self._without_offsets.assignor == "stream":
            return True
        offsets = self.shard.offsets.offsets.of_group(self.name)
        return offsets is not None and any(_STREAMS_METADATA.match(each.metadata) for _, each in offsets.items())

    def describe(self) -> Group:
        """Returns the whole group, except the offsets of a share group, which the share coordinators store."""
        from pykbroker.broker.coordinator.group.group_types import STREAMS

        described = self._without_offsets
        if self.group.group_type == STREAMS:
            described = _streams_group(described, self.group)
        subscribed = {*described.subscribed, *subscribed_topics(described.members)}
        return described._replace(subscribed=sorted(subscribed), offsets=by_topic(self.committed))

    @cached_property
    def _without_offsets(self) -> Group:
        from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
        from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
        from pykbroker.broker.coordinator.group.group_types import SHARE

        group = self.group
        base = Group(self.name, group.group_type, group.state, [], [], {})
        if isinstance(group, ClassicGroup):
            protocol = group.protocol_type or "consumer"
            for member in group.members.values():
                subscription = next(iter(dict(member.protocols).values()), b"")
                held = parse_classic(subscription, member.assignment) if protocol == "consumer" else ((), ())
                base.members.append(member_of(member, *held))
            return base._replace(protocol=protocol, epoch=self.epoch, assignor=group.protocol_name)
        base = base._replace(epoch=self.epoch)
        if isinstance(group, ConsumerGroup):
            consumers = [consumer for _, consumer in group.members.items()]
            return base._replace(
                members=[member_of(consumer, consumer.topics, self._named(consumer.owned)) for consumer in consumers],
                subscribed=[topic for _, pattern in group.patterns.items() for topic in pattern.topics],
                assignor=group.preferred_assignor(consumers),
            )
        if group.group_type == SHARE:
            sharers = [sharer for _, sharer in group.members.items()]
            return base._replace(members=[member_of(each, each.topics, self._named(each.assigned)) for each in sharers])
        return base._replace(members=[member_of(thread, (), ()) for _, thread in group.members.items()])

    def _named(self, assignment: Mapping[Uuid, Iterable[int]]) -> Iterator[TopicPartition]:
        for topic_id, numbers in assignment.items():
            if (topic := self._broker.image.topics.by_id(topic_id)) is not None:
                yield from (TopicPartition(topic.name, number) for number in numbers)


def member_of(source: Any, topics: Iterable[str], partitions: Iterable[TopicPartition]) -> Member:
    """Converts a member of the coordinator, or of a describe response, to a Member.

    `source` must have `member_id`, `client_id` and `client_host`.
    """
    host = source.client_host.lstrip("/")
    return Member(source.member_id, source.client_id, host, frozenset(topics), frozenset(partitions))


def subscribed_topics(members: Iterable[Member]) -> set[str]:
    return {topic for member in members for topic in (*member.topics, *(topic for topic, _ in member.partitions))}


def parse_classic(subscription: bytes, assignment: bytes) -> tuple[list[str], list[TopicPartition]]:
    """Returns the topics and the partitions of a classic member.

    Kafka passes these bytes on unread, so either part may be malformed.
    """
    from pykbroker.broker.coordinator.group.classic.subscription import parse_assignment, parse_topics

    try:
        rows = parse_assignment(assignment).assigned_partitions if assignment else []
    except MalformedFrame:
        return [], []  # with topics but no partitions, the member would be diagnosed as idle
    try:
        topics = parse_topics(subscription)
    except MalformedFrame:
        topics = []
    return topics, [TopicPartition(row.topic, number) for row in rows for number in row.partitions]


def _streams_group(described: Group, group: StreamsGroup) -> Group:
    parts = group.topology.subtopologies if group.topology else {}
    topology = tuple(
        Subtopology(key, part.inputs, list(part.repartition_sinks), [topic.name for topic in part.changelogs])
        for key, part in sorted(parts.items())
    )
    held = {member.id: group.member(member.id).held for member in described.members}
    return with_tasks(described, topology, {key: (own.active, own.standby, own.warmup) for key, own in held.items()})


def with_tasks(described: Group, topology: tuple[Subtopology, ...], held: Mapping[str, Sequence[Tasks]]) -> Group:
    """Completes a streams group. `held` has the active, standby and warmup tasks of each member id."""
    sources = [(part.id, topic) for part in topology for topic in part.sources]
    members = []
    for member in described.members:
        active, standby, warmup = held[member.id]
        read = (TopicPartition(topic, number) for key, topic in sources for number in active.get(key, ()))
        tasks = {"active": _names(active), "standby": _names(standby), "warmup": _names(warmup)}
        members.append(member._replace(partitions=frozenset(read), tasks=tasks))
    subscribed = [topic for _, topic in sources if members]
    return described._replace(members=members, subscribed=subscribed, topology=topology)


def _names(tasks: Tasks) -> list[str]:
    return [f"{key}_{number}" for key in sorted(tasks) for number in sorted(tasks[key])]
