"""Scenario steps and topic metadata for tests of consumer groups."""

from collections.abc import Callable
from typing import Any

from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import PartitionImage, TopicImage, TopicsImage
from pykbroker.broker.request import RequestContext
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest, TopicPartitions
from tests.broker.coordinator.group.plays import GROUP, Failure, GroupPlay

PARTITION = PartitionImage((1,), (ZERO_UUID,), (1,), (), (), 1, 0, 0, 0)


def topic_id(name: str) -> Uuid:
    return Uuid(name.encode().rjust(16, b"\1"))


def topics_image(counts: dict[str, int], offset: int = 0, ids: dict[str, Uuid] | None = None) -> MetadataImage:
    """Builds a metadata image from a mapping of topic name to partition count."""
    ids = ids or {name: topic_id(name) for name in counts}
    topics = [TopicImage(name, ids[name], dict.fromkeys(range(n), PARTITION)) for name, n in counts.items()]
    by_id, by_name = {topic.id: topic for topic in topics}, {topic.name: topic for topic in topics}
    return MetadataImage.empty()._replace(topics=TopicsImage(by_id, by_name), offset=offset)


class ConsumerPlay(GroupPlay):
    """A scenario with one consumer group. By default, target assignments are computed without delay."""

    def __init__(self, topics: dict[str, int] | None = None, **overrides: Any) -> None:
        super().__init__(**{"group_consumer_assignment_interval_ms": 0, **overrides})
        self.forgives_unwritten_empty = True
        self.set_topics({"t": 4} if topics is None else topics)

    def set_topics(self, counts: dict[str, int]) -> None:
        self.image = topics_image(counts, self.image.offset + 1)

    @property
    def consumers(self) -> ConsumerGroup:
        group = self.group
        assert isinstance(group, ConsumerGroup), group
        return group

    def assigned(self, name: str) -> dict[str, list[int]]:
        """Returns the partitions that a member owns, by topic name."""
        owned = self.consumers.members[name].owned
        return {key.lstrip(b"\1").decode(): sorted(rows) for key, rows in owned.items()}


def beat(
    name: str,
    epoch: int,
    owned: dict[str, list[int]] | None = None,
    *,
    version: int = 1,
    host: str = "10.0.0.1",
    port: int = 0,
    introduction: tuple[int, bytes] | None = None,
    **fields: Any,
) -> Callable[[GroupPlay], None]:
    """Sends a heartbeat from member `name`. If `owned` is None, the request omits the owned partitions."""

    def event(play: GroupPlay) -> None:
        rows = None
        if owned is not None:
            rows = [TopicPartitions(topic_id=topic_id(topic), partitions=list(p)) for topic, p in owned.items()]
        values: dict[str, Any] = {
            "group_id": GROUP,
            "member_id": name,
            "member_epoch": epoch,
            "topic_partitions": rows,
        }
        request = ConsumerGroupHeartbeatRequest(**(values | fields))
        ctx = RequestContext(68, version, client_id=name, client_host=host, client_port=port, introduction=introduction)
        play.run(name, lambda shard: shard.consumers.heartbeat(ctx, request))

    return event


def joins(name: str, *topics: str, **fields: Any) -> Callable[[GroupPlay], None]:
    values: dict[str, Any] = {"rebalance_timeout_ms": 60_000, "subscribed_topic_names": list(topics or ("t",))}
    return beat(name, 0, {}, **(values | fields))


def receives(name: str, epoch: int, assigned: dict[str, list[int]] | None = None) -> Callable[[GroupPlay], None]:
    """Expects a response with this member epoch and assignment. None means that the response has no assignment."""

    def effect(play: GroupPlay) -> None:
        answer = play.take(name)
        assert not isinstance(answer, Failure), answer
        returned = None
        if answer.assignment is not None:
            returned = {
                row.topic_id.lstrip(b"\1").decode(): row.partitions for row in answer.assignment.topic_partitions
            }
        assert (answer.member_epoch, returned) == (epoch, assigned)

    return effect


def rejected(name: str, code: int) -> Callable[[GroupPlay], None]:
    def effect(play: GroupPlay) -> None:
        answer = play.take(name)
        assert isinstance(answer, Failure), answer
        assert answer.error_code == code

    return effect
