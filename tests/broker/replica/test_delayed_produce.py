from pykbroker.broker.replica.delayed_produce import DelayedProduce
from pykbroker.broker.replica.partition import Partition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.builder import build_batch
from tests.support.memory_replicas import NODE_ID, MemoryBroker, partition_image

TWO = partition_image(NODE_ID, 0)._replace(replicas=(NODE_ID, 2), isr=(NODE_ID, 2))


def replicated(stand: MemoryBroker, topic: str = "t", **configs: str) -> Partition:
    """Returns a partition with one record that its in-sync follower has not fetched yet."""
    stand.create(topic, **configs)
    partition = stand.partition(topic)
    stand.set_partition(topic, TWO)
    partition.append(build_batch([(b"k", b"v", [], 1_700_000_000_000)]), -1, stand.clock.wall_ms())
    return partition


def wait(wakes: list[int], *partitions: Partition) -> DelayedProduce:
    delayed = DelayedProduce({each: (1, each.leader_epoch) for each in partitions}, lambda: wakes.append(1))
    delayed.arm()
    return delayed


def test_wakes_when_all_high_watermarks_have_passed(stand: MemoryBroker) -> None:
    first, second = replicated(stand, "t"), replicated(stand, "u")
    wakes: list[int] = []
    delayed = wait(wakes, first, second)
    stand.set_partition("t", TWO._replace(isr=(NODE_ID,)))
    assert (wakes, delayed.errors[first], delayed.errors[second]) == ([], 0, ErrorCode.REQUEST_TIMED_OUT)
    stand.set_partition("u", TWO._replace(isr=(NODE_ID,)))
    assert (wakes, delayed.errors) == ([1], {first: 0, second: 0})
    assert not first.waiters | second.waiters


def test_a_leader_change_completes_with_an_error(stand: MemoryBroker) -> None:
    partition = replicated(stand)
    wakes: list[int] = []
    delayed = wait(wakes, partition)
    stand.set_partition("t", TWO._replace(leader=2, leader_epoch=1))
    assert (wakes, delayed.errors) == ([1], {partition: ErrorCode.NOT_LEADER_OR_FOLLOWER})


def test_a_write_is_not_acknowledged_after_losing_and_regaining_leadership(stand: MemoryBroker) -> None:
    partition = replicated(stand)
    # A request arms its wait only after the flush, so it can miss both changes.
    delayed = DelayedProduce({partition: (1, partition.leader_epoch)}, lambda: None)
    stand.set_partition("t", TWO._replace(leader=2, leader_epoch=1))
    stand.set_partition("t", TWO._replace(leader_epoch=2, isr=(NODE_ID,)))
    assert (partition.is_leader, partition.log.high_watermark) == (True, 1)
    delayed.arm()
    delayed.on_change()
    assert delayed.errors == {partition: ErrorCode.NOT_LEADER_OR_FOLLOWER}


def test_an_isr_below_the_minimum_after_the_append_is_an_error(stand: MemoryBroker) -> None:
    partition = replicated(stand, min_insync_replicas="2")
    partition.log.update_high_watermark(1)
    wakes: list[int] = []
    delayed = wait(wakes, partition)
    stand.set_partition("t", TWO._replace(isr=(NODE_ID,)))
    assert (wakes, delayed.errors) == ([1], {partition: ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND})


def test_an_unreplicated_produce_times_out(stand: MemoryBroker) -> None:
    partition = replicated(stand)
    delayed = wait([], partition)
    delayed.disarm()
    assert delayed.errors == {partition: ErrorCode.REQUEST_TIMED_OUT}
    assert not partition.waiters


def test_without_followers_the_append_that_reaches_the_offset_completes_the_wait(stand: MemoryBroker) -> None:
    stand.create("t")
    partition, batch = stand.partition("t"), [(b"k", b"v", [], 1_700_000_000_000)]
    wakes: list[int] = []
    delayed = DelayedProduce({partition: (2, partition.leader_epoch)}, lambda: wakes.append(1))
    delayed.arm()
    partition.append(build_batch(batch), -1, stand.clock.wall_ms())
    assert not wakes
    partition.append(build_batch(batch), -1, stand.clock.wall_ms())
    assert (wakes, delayed.errors) == ([1], {partition: 0})
