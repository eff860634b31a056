"""What groups have got and what they have left, whatever their kind."""

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.local_client import LocalClient
from pykbroker.admin.operation import operation
from pykbroker.admin.reader import TopicReader, led_partitions
from pykbroker.coordinator.group.classic.group import ClassicGroup
from pykbroker.coordinator.group.classic.subscription import parse_assignment
from pykbroker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.coordinator.group.group_types import SHARE, STREAMS
from pykbroker.ids import TopicPartition
from pykbroker.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
)
from pykbroker.state import model

if TYPE_CHECKING:
    from pykbroker.admin.local.node import Node
    from pykbroker.admin.local.nodes import Nodes
    from pykbroker.coordinator.group.group_shard import GroupShard
    from pykbroker.coordinator.group.groups import Group
    from pykbroker.coordinator.group.share.group import ShareGroup
    from pykbroker.coordinator.group.streams.group import StreamsGroup
    from pykbroker.ids import Uuid

STABLE = "Stable"
UNKNOWN = -1


class Member(NamedTuple):
    """`partitions`: that it may read now."""

    member_id: str
    client_id: str
    partitions: frozenset[TopicPartition]


class Position(NamedTuple):
    """Of a group in one partition: `offset` None: it has said nothing yet; `end`: behind the last record for it."""

    partition: TopicPartition
    offset: int | None
    start: int
    end: int

    @property
    def lag(self) -> int:
        return max(self.end - max(self.offset or 0, self.start), 0)

    @property
    def is_at_end(self) -> bool:
        return self.end != UNKNOWN and not self.lag

    def __str__(self) -> str:
        if self.end == UNKNOWN:
            return f"{self.partition} without a leader"
        return f"{self.partition} at {'no offset' if self.offset is None else self.offset} of {self.end}"


class Groups:
    """For the loop's thread. A group that nobody knows has no members and no positions."""

    def __init__(self, nodes: "Nodes") -> None:
        self._nodes = nodes

    def find(self, group_id: str) -> "tuple[Node, GroupShard] | None":
        """Where it is coordinated."""
        for node in self._nodes.serving():
            service = node.broker.groups
            partition = service.partition_for(group_id)
            if service.runtime.is_active(partition):
                return node, service.runtime.shard(partition)
        return None

    def names(self) -> list[str]:
        runtimes = [node.broker.groups.runtime for node in self._nodes.serving()]
        shards = [one.shard(number) for one in runtimes for number in one.partitions() if one.is_active(number)]
        return sorted(name for shard in shards for name in shard.groups.ids())

    def get(self, group_id: str) -> "Group | None":
        found = self.find(group_id)
        return None if found is None else found[1].groups.get(group_id)

    def committed(self, group_id: str, topic: str | None = None) -> dict[TopicPartition, int]:
        found = self.find(group_id)
        offsets = None if found is None else found[1].offsets.offsets.of_group(group_id)
        rows = {} if offsets is None else {tp: offset.offset for tp, offset in offsets.items()}
        return {tp: rows[tp] for tp in sorted(rows) if topic in (None, tp.topic)}

    # Members

    def is_stable(self, group_id: str) -> bool:
        group = self.get(group_id)
        return group is not None and group.state == STABLE

    def has_work(self, group_id: str) -> bool:
        """Whether any member has a partition, or in a streams group a task."""
        group = self.get(group_id)
        if group is not None and group.group_type == STREAMS:
            return any(member.held.active for _, member in group.members.items())
        return any(member.partitions for member in self.members(group_id))

    def members(self, group_id: str) -> list[Member]:
        group = self.get(group_id)
        if group is None:
            return []
        if isinstance(group, ClassicGroup):
            return [
                Member(
                    one.member_id,
                    one.client_id,
                    frozenset(_assigned(one.assignment) if group.protocol_type == "consumer" else ()),
                )
                for one in group.members.values()
            ]
        if isinstance(group, ConsumerGroup):
            owned = ((member, member.owned) for _, member in group.members.items())
            return [Member(one.member_id, one.client_id, self._named(rows)) for one, rows in owned]
        return self._other_members(group)

    def _other_members(self, group: "ShareGroup | StreamsGroup") -> list[Member]:
        if group.group_type == SHARE:
            return [
                Member(member.member_id, member.client_id, self._named(member.assigned))
                for _, member in group.members.items()
            ]
        return [Member(one.member_id, one.client_id, frozenset()) for _, one in group.members.items()]

    def _named(self, rows: "Mapping[Uuid, Iterable[int]]") -> frozenset[TopicPartition]:
        topics = self._nodes.any().broker.image.topics
        named = ((topics.by_id(topic_id), partitions) for topic_id, partitions in rows.items())
        return frozenset(
            TopicPartition(topic.name, number)
            for topic, partitions in named
            if topic is not None
            for number in partitions
        )


class Backlog:
    """What a group has still to read, of one topic or of all that it reads."""

    def __init__(self, nodes: "Nodes", group_id: str, topic: str | None) -> None:
        self._nodes = nodes
        self._groups = Groups(nodes)
        self._group_id = group_id
        self._topic = topic
        self._readers: dict[str, TopicReader] = {}

    async def positions(self) -> list[Position]:
        """By partition; none as long as nobody knows the group."""
        group = self._groups.get(self._group_id)
        offsets: Mapping[TopicPartition, int] = self._groups.committed(self._group_id)
        if group is not None and group.group_type == SHARE:
            offsets = await self._share_offsets()
        elif group is None and not offsets:
            return []
        topics = {tp.topic for tp in offsets} if self._topic is None else {self._topic}
        if self._topic is None and group is not None:
            topics |= {
                topic.name for topic in self._nodes.any().broker.image.topics if group.is_subscribed_to(topic.name)
            }
        return [
            Position(tp, offsets.get(tp), *ends) for topic in sorted(topics) for tp, ends in self._ends(topic).items()
        ]

    def _ends(self, topic: str) -> dict[TopicPartition, tuple[int, int]]:
        """The log start, and behind the last record that consumers are given: a transaction's end has an offset too."""
        reader = self._readers.get(topic)
        if reader is None:
            reader = self._readers[topic] = TopicReader(self._nodes, topic)
        image = self._nodes.any().broker.image.topics.get(topic)
        reader.catch_up()
        numbers = [] if image is None else sorted(image.partitions)
        # A partition without a leader may hold anything.
        starts = {one.topic_partition.partition: one.log.log_start_offset for one in led_partitions(self._nodes, topic)}
        return {
            TopicPartition(topic, number): (starts[number], reader.ends.get(number, starts[number]))
            if number in starts
            else (0, UNKNOWN)
            for number in numbers
        }

    async def _share_offsets(self) -> dict[TopicPartition, int]:
        """As many as are done: what is done behind others that are not moves no offset."""
        coordinator = self._groups.find(self._group_id)
        assert coordinator is not None
        asked = DescribeShareGroupOffsetsRequestGroup(group_id=self._group_id, topics=None)
        answer = await coordinator[0].client.ask(DescribeShareGroupOffsetsRequest(groups=[asked]))
        rows = [
            (topic.topic_name, row) for group in answer.groups for topic in group.topics for row in topic.partitions
        ]
        return {
            TopicPartition(topic, row.partition_index): self._high_watermark(topic, row.partition_index) - row.lag
            for topic, row in rows
            if row.start_offset >= 0
        }

    def _high_watermark(self, topic: str, partition: int) -> int:
        found = self._nodes.leader(topic, partition).broker.replicas.find(topic, partition)
        return 0 if found is None else found.log.high_watermark


async def with_share_offsets(client: LocalClient, group: model.Group) -> model.Group:
    request = DescribeShareGroupOffsetsRequest([DescribeShareGroupOffsetsRequestGroup(group.name, topics=None)])
    return group.with_share_offsets((await client.ask(request)).groups[0])


def _assigned(assignment: bytes) -> Iterator[TopicPartition]:
    if not assignment:
        return
    for topic in parse_assignment(assignment).assigned_partitions:
        for number in topic.partitions:
            yield TopicPartition(topic.topic, number)


@operation
async def committed(kit: LocalCluster, group: str, topic: str) -> dict[int, int]:
    """The group's offsets by partition; none where it has committed nothing."""
    return {tp.partition: offset for tp, offset in Groups(kit.nodes).committed(group, topic).items()}
