"""Scenario steps for tests of share groups, and a fake persister that the test controls."""

from collections.abc import Callable
from typing import Any

from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.broker.request import RequestContext
from pykbroker.ids import Uuid
from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from tests.broker.coordinator.group.consumer.plays import topic_id, topics_image
from tests.broker.coordinator.group.plays import GROUP, Failure, GroupPlay

Partitions = dict[Uuid, frozenset[int]]


class SharePlay(GroupPlay):
    """A scenario with one share group. By default, target assignments are computed without delay.

    `asked` holds the initialization requests to the persister. They stay pending until `initializes` or `fails`.
    """

    def __init__(self, topics: dict[str, int] | None = None, **overrides: Any) -> None:
        super().__init__(**{"group_share_assignment_interval_ms": 0, **overrides})
        self.asked: list[Any] = []
        self.set_topics({"t": 4} if topics is None else topics)

    def set_topics(self, counts: dict[str, int], ids: dict[str, Uuid] | None = None) -> None:
        self.image = topics_image(counts, self.image.offset + 1, ids)

    def receive(self, actor: str, value: Any) -> None:
        """Queues the initialization request of a committed heartbeat, even if its response is then lost."""
        request = getattr(value, "initialize", None)
        if request is not None:
            self.asked.append(request)
        super().receive(actor, value)

    @property
    def shares(self) -> ShareGroup:
        group = self.group
        assert isinstance(group, ShareGroup), group
        return group

    def initialized(self) -> dict[str, list[int]]:
        states = self.shares.states
        return {} if states is None else {row.name: sorted(row.partitions) for row in states.initialized.values()}


def beat(name: str, epoch: int, *topics: str, host: str = "10.0.0.1", **fields: Any) -> Callable[[GroupPlay], None]:
    """Sends a heartbeat from member `name`. Without `topics`, the request omits the subscription."""

    def event(play: GroupPlay) -> None:
        values: dict[str, Any] = {
            "group_id": GROUP,
            "member_id": name,
            "member_epoch": epoch,
            "subscribed_topic_names": list(topics) or None,
        }
        request = ShareGroupHeartbeatRequest(**(values | fields))
        ctx = RequestContext(76, 1, client_id=name, client_host=host)
        play.run(name, lambda shard: shard.shares.heartbeat(ctx, request))

    return event


def joins(name: str, *topics: str, **fields: Any) -> Callable[[GroupPlay], None]:
    return beat(name, 0, *(topics or ("t",)), **fields)


def receives(name: str, epoch: int, assigned: dict[str, list[int]] | None = None) -> Callable[[GroupPlay], None]:
    """Expects a response with this member epoch and assignment. None means that the response has no assignment."""

    def effect(play: GroupPlay) -> None:
        answer = play.take(name)
        assert not isinstance(answer, Failure), answer
        returned = None
        if answer.response.assignment is not None:
            rows = answer.response.assignment.topic_partitions
            returned = {row.topic_id.lstrip(b"\1").decode(): row.partitions for row in rows}
        assert (answer.response.member_epoch, returned) == (epoch, assigned)

    return effect


def initializes(play: GroupPlay) -> None:
    """Completes the pending initialization requests."""
    _settle(play, lambda shard, group, partitions: shard.shares.initialization.complete(group, partitions))


def fails(play: GroupPlay) -> None:
    """Fails the pending initialization requests."""
    _settle(play, lambda shard, group, partitions: shard.shares.initialization.give_up(group, partitions))


def _settle(play: GroupPlay, note: Callable[[Any, str, Partitions], Outcome[None]]) -> None:
    assert isinstance(play, SharePlay)
    asked, play.asked = play.asked, []
    for request in asked:
        partitions = {row.topic_id: frozenset(p.partition for p in row.partitions) for row in request.topics}
        play.run("persister", lambda shard, r=request, p=partitions: note(shard, r.group_id, p))


def asks_for(epoch: int, *, start: int = -1, **topics: list[int]) -> Callable[[GroupPlay], None]:
    """Expects pending initialization requests for these partitions, with this state epoch and start offset."""

    def effect(play: GroupPlay) -> None:
        assert isinstance(play, SharePlay)
        rows = {
            row.topic_id: [(p.partition, p.state_epoch, p.start_offset) for p in row.partitions]
            for request in play.asked
            for row in request.topics
        }
        assert rows == {topic_id(name): [(p, epoch, start) for p in partitions] for name, partitions in topics.items()}

    return effect
