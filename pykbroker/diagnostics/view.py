"""The state of a broker as rules may read it, for one sweep."""

from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.errors import MalformedFrame
from pykbroker.ids import TopicPartition, Uuid

if TYPE_CHECKING:
    from pykbroker.coordinator.group.group_shard import GroupShard
    from pykbroker.coordinator.group.groups import Group
    from pykbroker.diagnostics.starts import Start
    from pykbroker.metadata.image import MetadataImage
    from pykbroker.services import Services


class Member(NamedTuple):
    """`topics`: subscribed by name. `partitions`: assigned; none for a member of a streams group."""

    member_id: str
    client: str
    host: str
    topics: frozenset[str]
    partitions: frozenset[TopicPartition]


class GroupView:
    """`group`: the coordinator's own object."""

    def __init__(self, group: "Group", shard: "GroupShard", image: "MetadataImage") -> None:
        self.group = group
        self.name = group.group_id
        self.is_stable = group.state == "Stable"
        self._shard = shard
        self._image = image

    @cached_property
    def members(self) -> list[Member]:
        from pykbroker.coordinator.group.classic.group import ClassicGroup
        from pykbroker.coordinator.group.consumer.group import ConsumerGroup
        from pykbroker.coordinator.group.group_types import SHARE

        group = self.group
        rows: dict[str, tuple[Iterable[str], Iterable[TopicPartition]]] = {}
        if isinstance(group, ClassicGroup):
            if group.protocol_type == "consumer":
                rows = {
                    key: of_classic(next(iter(dict(one.protocols).values()), b""), one.assignment)
                    for key, one in group.members.items()
                }
        elif isinstance(group, ConsumerGroup):
            rows = {key: (one.topics, self._named(one.owned)) for key, one in group.members.items()}
        elif group.group_type == SHARE:
            rows = {key: (one.topics, self._named(one.assigned)) for key, one in group.members.items()}
        members = []
        for key, one in group.members.items():
            topics, partitions = rows.get(key, ((), ()))
            host = one.client_host.lstrip("/")
            members.append(Member(key, one.client_id, host, frozenset(topics), frozenset(partitions)))
        return members

    @cached_property
    def committed(self) -> dict[TopicPartition, int]:
        offsets = self._shard.offsets.offsets.of_group(self.name)
        return {} if offsets is None else {tp: one.offset for tp, one in offsets.items()}

    def _named(self, rows: Mapping[Uuid, Iterable[int]]) -> Iterator[TopicPartition]:
        for topic_id, numbers in rows.items():
            if (topic := self._image.topics.by_id(topic_id)) is not None:
                yield from (TopicPartition(topic.name, number) for number in numbers)


def of_classic(subscription: bytes, assignment: bytes) -> tuple[list[str], list[TopicPartition]]:
    """The topics and partitions of a classic member."""
    from pykbroker.coordinator.group.classic.subscription import parse_assignment, parse_subscription

    try:
        topics = parse_subscription(subscription).topics
        rows = parse_assignment(assignment).assigned_partitions if assignment else []
    except MalformedFrame:  # Kafka passes these bytes on unread, so a client may put anything there
        return [], []
    return topics, [TopicPartition(row.topic, number) for row in rows for number in row.partitions]


class View:
    """`now`: monotonic seconds of the happening or the sweep. `incomplete_at`: when the journal last left one out."""

    def __init__(self, broker: "Services", now: float, started_at: float, incomplete_at: float) -> None:
        self.broker = broker
        self.now = now
        self.started_at = started_at
        self.incomplete_at = incomplete_at
        self.suspects: list[Start] = []  # whose groups the coordinators are asked for after this sweep

    @cached_property
    def groups(self) -> dict[str, GroupView]:
        """The groups with members that this broker coordinates."""
        runtime, image = self.broker.groups.runtime, self.broker.image
        shards = [runtime.shard(number) for number in runtime.partitions() if runtime.is_active(number)]
        return {one.group_id: GroupView(one, shard, image) for shard in shards for one in shard.groups if one.members}

    def group(self, name: str) -> GroupView | None:
        """Any group that this broker coordinates."""
        service = self.broker.groups
        if not service.runtime.is_active(number := service.partition_for(name)):
            return None
        shard = service.runtime.shard(number)
        group = shard.groups.get(name)
        return None if group is None else GroupView(group, shard, self.broker.image)

    def topic_name(self, name: str | None, topic_id: Uuid) -> str | None:
        """Of a row that has a name or an id, by its version."""
        found = None if name else self.broker.image.topics.by_id(topic_id)
        return found.name if found else name or None

    def offsets(self, partition: TopicPartition) -> tuple[int, int] | None:
        """Log start and high watermark; None where this broker has no replica."""
        found = self.broker.replicas.find(*partition)
        return None if found is None else (found.log.log_start_offset, found.log.high_watermark)
