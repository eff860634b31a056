"""Scenario steps and topologies for tests of streams groups."""

from collections.abc import Callable
from typing import Any

from pykbroker.broker.coordinator.group.streams.checks import check_heartbeat
from pykbroker.broker.coordinator.group.streams.configured_topology import Status
from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.streams_group_heartbeat import (
    StreamsGroupHeartbeatRequest,
    Subtopology,
    TaskIds,
    TopicInfo,
    Topology,
)
from tests.broker.coordinator.group.consumer.plays import topics_image
from tests.broker.coordinator.group.plays import GROUP, Failure, GroupPlay

Tasks = dict[str, list[int]]
FIELDS = ("active_tasks", "standby_tasks", "warmup_tasks")


def reads_t(epoch: int = 0) -> Topology:
    return Topology(epoch=epoch, subtopologies=[Subtopology(subtopology_id="0", source_topics=["t"])])


def keeps_state() -> Topology:
    """Builds a topology in which subtopology 0 reads t with changelog tc, and stateless subtopology 1 reads u."""
    changelog = TopicInfo(name="tc")
    return Topology(
        subtopologies=[
            Subtopology(subtopology_id="0", source_topics=["t"], state_changelog_topics=[changelog]),
            Subtopology(subtopology_id="1", source_topics=["u"]),
        ]
    )


class StreamsPlay(GroupPlay):
    """A scenario with one streams group. By default, target assignments are computed without delay."""

    def __init__(self, topics: dict[str, int] | None = None, **overrides: Any) -> None:
        quick = {"group_streams_assignment_interval_ms": 0, "group_streams_initial_rebalance_delay_ms": 0}
        super().__init__(**{**quick, **overrides})
        self.forgives_unwritten_empty = True
        self.set_topics({"t": 4} if topics is None else topics)

    def set_topics(self, counts: dict[str, int]) -> None:
        self.image = topics_image(counts, self.image.offset + 1)

    @property
    def streams(self) -> StreamsGroup:
        group = self.group
        assert isinstance(group, StreamsGroup), group
        return group


def beat(
    name: str, epoch: int, active: Tasks | None = None, standby: Tasks | None = None, **fields: Any
) -> Callable[[GroupPlay], None]:
    """Sends a heartbeat from member `name`. If `active` is None, the request omits all task lists."""

    def event(play: GroupPlay) -> None:
        values: dict[str, Any] = {"group_id": GROUP, "member_id": name, "member_epoch": epoch}
        if active is not None:
            for field, tasks in zip(FIELDS, (active, standby or {}, {}), strict=True):
                values[field] = [TaskIds(subtopology_id=key, partitions=list(rows)) for key, rows in tasks.items()]
        request = StreamsGroupHeartbeatRequest(**(values | fields))
        check_heartbeat(request)
        ctx = RequestContext(88, 0, client_id=name, client_host="10.0.0.1")
        play.run(name, lambda shard: shard.streams.heartbeat(ctx, request))

    return event


def joins(name: str, given: Topology | None = None, **fields: Any) -> Callable[[GroupPlay], None]:
    """Sends the heartbeat with which a member joins. By default, each member has its own process."""
    values: dict[str, Any] = {"rebalance_timeout_ms": 60_000, "topology": given or reads_t(), "process_id": f"p-{name}"}
    return beat(name, 0, {}, **(values | fields))


def receives(
    name: str, epoch: int, active: Tasks | None = None, standby: Tasks | None = None, *statuses: Status
) -> Callable[[GroupPlay], None]:
    """Expects a response with this member epoch, tasks and status codes. None means that it has no tasks field."""

    def effect(play: GroupPlay) -> None:
        answer = play.take(name)
        assert not isinstance(answer, Failure), answer
        response = answer.response
        given = [task_lists(getattr(response, field)) for field in FIELDS]
        nothing = None if active is None else {}
        expected = (epoch, [active, nothing if standby is None else standby, nothing], list(statuses))
        assert (response.member_epoch, given, [row.status_code for row in response.status]) == expected

    return effect


def task_lists(rows: list[TaskIds] | None) -> Tasks | None:
    return None if rows is None else {row.subtopology_id: row.partitions for row in rows}


def rejected(name: str, code: int) -> Callable[[GroupPlay], None]:
    def effect(play: GroupPlay) -> None:
        answer = play.take(name)
        assert isinstance(answer, Failure), answer
        assert answer.error_code == code

    return effect
