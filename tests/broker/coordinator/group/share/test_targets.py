"""Tests target assignments of large share groups, which are computed in the background."""

from pykbroker.broker.coordinator.group.share.initialization import ShareInitialization
from tests.broker.coordinator.group.consumer.plays import topic_id
from tests.broker.coordinator.group.plays import GROUP, delete_groups, reload
from tests.broker.coordinator.group.share.plays import SharePlay, beat

MANY = 2500


def large() -> SharePlay:
    """Forms a group whose partitions are initialized but not yet assigned."""
    play = SharePlay({"t": MANY})
    play << beat("a", 0, "t")
    initialization: ShareInitialization = play.shard.shares.initialization
    play.run("x", lambda _: initialization.complete(GROUP, {topic_id("t"): frozenset(range(MANY))}))
    epoch = play.take("a").response.member_epoch
    play << beat("a", epoch)
    return play


def begin(play: SharePlay) -> None:
    play.pass_time(0)
    assert len(play.context.computations) == 1


def end(play: SharePlay) -> None:
    (computation,) = play.context.computations
    play.context.computations.clear()
    play.context.computed(play.shard, computation, computation.compute())


def targets(play: SharePlay) -> dict[str, int]:
    return {name: sum(map(len, rows.values())) for name, rows in play.shares.targets.items()}


def test_assignment_arrives_with_the_first_heartbeat_after_the_computation() -> None:
    play = large()
    assert targets(play) == {"a": 0}
    play << begin << end
    assert targets(play) == {"a": MANY}
    answer = play.take("a").response
    play << beat("a", answer.member_epoch)
    returned = play.take("a").response.assignment
    assert [len(row.partitions) for row in returned.topic_partitions] == [MANY]


def test_members_that_join_or_leave_during_the_computation_get_no_target() -> None:
    play = large()
    play << begin << beat("b", 0, "t") << beat("a", -1) << end
    assert targets(play) == {}


def test_result_is_discarded_if_the_group_was_deleted() -> None:
    play = large()
    play << begin << beat("a", -1) << delete_groups("x") << end
    assert play.group is None


def test_unloading_the_shard_ends_the_computation() -> None:
    play = large()
    play << begin
    waiting = play.shard.shares.assignments.running(GROUP)
    play << reload
    assert waiting is not None
    assert waiting.done
    assert targets(play) == {"a": 0}
