"""Tests target assignments of large groups, which are computed in the background."""

from collections.abc import Callable

from pykbroker.broker.coordinator.group.consumer.targets import ASSIGNMENT
from pykbroker.broker.coordinator.shard import Computation
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.record.builder import build_batch
from tests.broker.coordinator.group.consumer.plays import ConsumerPlay, beat, joins, receives, rejected
from tests.broker.coordinator.group.plays import delete_groups, in_state, reload
from tests.support.playbook import after

MANY = 2500
ALL = {"t": list(range(MANY))}


class LargePlay(ConsumerPlay):
    """A scenario with enough partitions for the assignment to be computed in the background."""

    def __init__(self) -> None:
        super().__init__({"t": MANY, "u": 1})


def begins(play: ConsumerPlay) -> None:
    """Starts the background computation, which captures the current members."""
    play.pass_time(0)
    assert len(play.context.computations) == 1


def ends(play: ConsumerPlay) -> None:
    (computation,) = play.context.computations
    play.context.computations.clear()
    play.context.computed(play.shard, computation, computation.compute())


def assigned(play: ConsumerPlay) -> None:
    play << begins << ends


def counts(**members: int) -> Callable[[ConsumerPlay], None]:
    """Expects these numbers of target partitions, by member."""

    def effect(play: ConsumerPlay) -> None:
        targets = {name: sum(map(len, rows.values())) for name, rows in play.consumers.targets.items()}
        assert targets == members

    return effect


def test_assignment_arrives_with_the_first_heartbeat_after_the_computation() -> None:
    play = LargePlay()
    play << joins("a") >> receives("a", 1, {}) >> in_state("Assigning")
    play << begins << beat("a", 1, {}) >> receives("a", 1) << ends
    play << beat("a", 1, {}) >> receives("a", 2, ALL) >> in_state("Stable")


def test_waiter_is_notified_when_the_computation_ends() -> None:
    play = LargePlay()
    play << joins("a")
    waiting = play.shard.consumers.assignments.running("g")
    assert waiting is not None
    play << begins
    assert not waiting.done
    play << ends
    assert waiting.done
    assert play.shard.consumers.assignments.running("g") is None


def test_member_joining_during_the_computation_waits_for_the_next_one() -> None:
    play = LargePlay()
    (
        play
        << joins("a")
        << begins
        << joins("b")
        >> receives("b", 1, {})
        << ends
        >> counts(a=MANY)
        >> in_state("Assigning")
    )
    play << beat("b", 1, {}) >> receives("b", 2) << assigned >> counts(a=MANY // 2, b=MANY // 2)


def test_member_leaving_during_the_computation_gets_no_target() -> None:
    play = LargePlay()
    play << joins("a") << joins("b") << begins << beat("b", -1) << ends >> counts(a=MANY // 2)
    play << beat("a", 1, {}) >> receives("a", 1, {}) << assigned >> counts(a=MANY)


def test_group_may_become_empty_during_the_computation() -> None:
    play = LargePlay()
    play << joins("a") << begins << beat("a", -1) << ends >> counts() >> in_state("Empty")


def test_static_member_replaced_during_the_computation_keeps_its_target() -> None:
    play = LargePlay()
    play << joins("a", instance_id="i") << begins << beat("a", -2, instance_id="i") << joins("b", instance_id="i")
    play << ends >> counts(b=MANY)


def test_result_is_discarded_if_the_group_was_deleted() -> None:
    play = LargePlay()
    play << joins("a") << begins << beat("a", -1) << delete_groups("x") << ends
    assert play.group is None


def test_result_is_discarded_if_the_group_was_recreated() -> None:
    play = LargePlay()
    play << joins("a") << begins << beat("a", -1) << delete_groups("x") << joins("b") << ends >> counts()
    play << beat("b", 1, {}) << assigned >> counts(b=MANY)


def test_result_is_discarded_if_the_shard_was_unloaded() -> None:
    play = LargePlay()
    play << joins("a") << begins
    waiting = play.shard.consumers.assignments.running("g")
    shard, (computation,) = play.shard, play.context.computations
    end = play.log.log_bounds(play.context.tp)[1]
    play << reload
    assert waiting is not None
    assert waiting.done
    play.context.computed(shard, computation, computation.compute())
    assert play.log.log_bounds(play.context.tp)[1] == end
    play << beat("a", 1, {}) << assigned >> counts(a=MANY)


def test_assignment_is_recomputed_after_a_failed_write() -> None:
    play = LargePlay()
    play << joins("a") << begins
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << ends >> counts()
    play << beat("a", 1, {}) << assigned >> counts(a=MANY)


def test_waiter_is_notified_if_an_unexpected_append_forces_a_reload() -> None:
    """Another writer has appended to the log, so the shard is reloaded."""
    play = LargePlay()
    play << joins("a") << begins
    waiting = play.shard.consumers.assignments.running("g")
    assert waiting is not None
    play.log.append_raw(play.context.tp, build_batch([(b"k", b"v", [], 0)]))
    ends(play)
    assert play.context.state == "loading"
    assert waiting.done


def test_failed_join_write_starts_no_computation() -> None:
    play = LargePlay()
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << joins("a") >> rejected("a", E.NOT_ENOUGH_REPLICAS) << after(0)
    assert not play.context.computations
    assert play.shard.consumers.assignments.running("g") is None


def test_failed_computation_is_retried() -> None:
    play = LargePlay()
    play << joins("a") << begins
    (computation,) = play.context.computations
    play.context.computations.clear()
    play.context.computed(play.shard, computation, None)
    play << beat("a", 1, {}) << assigned >> counts(a=MANY)


def test_exception_while_storing_the_result_reloads_the_shard() -> None:
    play = LargePlay()
    play << joins("a") >> receives("a", 1, {})

    def store(result: object) -> None:
        raise RuntimeError("a bug")

    play.context.computed(play.shard, Computation(lambda: None, store), None)
    assert play.context.state == "loading"


def test_small_group_is_assigned_immediately() -> None:
    play = LargePlay()
    play << joins("a", "u") >> receives("a", 2, {"u": [0]}) << after(0)
    assert not play.context.computations
    assert ASSIGNMENT in play.shard.consumers.TIMERS
