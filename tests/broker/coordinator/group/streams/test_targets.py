"""Tests target assignments of large streams groups, which are computed in the background."""

from typing import Any

from pykbroker.broker.request import RequestContext
from pykbroker.protocol.messages.streams_group_heartbeat import (
    StreamsGroupHeartbeatRequest,
    Subtopology,
    TaskIds,
    Topology,
)
from tests.broker.coordinator.group.consumer.plays import topics_image
from tests.broker.coordinator.group.plays import GROUP, GroupPlay, delete_groups

MANY = 2500
TOPOLOGY = Topology(epoch=1, subtopologies=[Subtopology(subtopology_id="0", source_topics=["t"])])


class LargePlay(GroupPlay):
    def __init__(self, **overrides: Any) -> None:
        super().__init__(**{"group_streams_initial_rebalance_delay_ms": 0, **overrides})
        self.image = topics_image({"t": MANY}, 1)

    def beat(self, name: str, epoch: int, instance_id: str | None = None) -> tuple[int, int]:
        """Sends a heartbeat. Returns the member epoch and the number of active tasks, or -1 if none were sent."""
        request = StreamsGroupHeartbeatRequest(
            group_id=GROUP, member_id=name, member_epoch=epoch, instance_id=instance_id, process_id=name
        )
        request.active_tasks = request.standby_tasks = request.warmup_tasks = []
        configured_topology = None
        if epoch == 0:
            request.topology, request.rebalance_timeout_ms = TOPOLOGY, 60_000
            configured_topology = self.shard.streams.configured(GROUP, TOPOLOGY)
        ctx = RequestContext(88, 0, client_id=name, client_host="h")
        self.run(name, lambda shard: shard.streams.heartbeat(ctx, request, configured_topology))
        self.check_log()
        response = self.take(name).response
        return response.member_epoch, -1 if response.active_tasks is None else _count(response.active_tasks)

    def begin(self) -> None:
        self.pass_time(0)
        assert len(self.context.computations) == 1

    def end(self) -> None:
        (computation,) = self.context.computations
        self.context.computations.clear()
        self.context.computed(self.shard, computation, computation.compute())
        self.check_log()

    def targets(self) -> dict[str, int]:
        return {name: sum(map(len, tasks.active.values())) for name, tasks in self.group.targets.items()}


def _count(tasks: list[TaskIds]) -> int:
    return sum(len(row.partitions) for row in tasks)


def test_tasks_come_with_the_heartbeat_after_the_assignment() -> None:
    play = LargePlay()
    epoch, tasks = play.beat("a", 0)
    assert tasks == 0
    play.begin()
    play.end()
    assert play.beat("a", epoch)[1] == MANY


def test_first_assignment_is_computed_after_the_initial_delay() -> None:
    play = LargePlay(group_streams_initial_rebalance_delay_ms=3000)
    epoch, _ = play.beat("a", 0)
    play.beat("a", epoch)
    play.pass_time(3.1)
    play.end()
    assert play.targets() == {"a": MANY}


def test_result_reflects_members_that_left_or_were_replaced_meanwhile() -> None:
    play = LargePlay()
    play.beat("a", 0)
    play.beat("b", 0, instance_id="i")
    play.begin()
    play.beat("a", -1)
    play.beat("b", -2, instance_id="i")
    play.beat("c", 0, instance_id="i")
    play.end()
    assert play.targets() == {"c": MANY // 2}


def test_result_is_discarded_if_the_group_was_deleted() -> None:
    play = LargePlay()
    play.beat("a", 0)
    play.begin()
    play.beat("a", -1)
    play << delete_groups("x")
    play.end()
    assert play.group is None


def test_no_computation_starts_if_the_only_member_has_left() -> None:
    play = LargePlay()
    play.beat("a", 0)
    play.beat("a", -1)
    play.pass_time(0)
    assert not play.context.computations
    assert play.shard.streams.assignments.running(GROUP) is None
