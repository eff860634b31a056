import pytest
import trio
from trio.testing import MockClock

from pykbroker.broker.handlers.broker.delete_records import handle
from pykbroker.broker.replica.delayed_delete_records import DelayedDeleteRecords
from pykbroker.broker.replica.partition import Partition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.delete_records import DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic
from pykbroker.record.builder import build_batch
from tests.support.memory_replicas import NODE_ID, MemoryBroker, context, partition_image

IMAGE = partition_image(NODE_ID, 0)._replace(replicas=(NODE_ID, 2), isr=(NODE_ID,))


def deleted(stand: MemoryBroker) -> Partition:
    """Returns a partition whose leader has deleted 3 of 5 records. Broker 2 has deleted none."""
    stand.register(NODE_ID, 2, epoch=50)
    stand.create("t")
    stand.set_partition("t", IMAGE)
    partition = stand.partition("t")
    partition.append(build_batch([(b"k", b"v", [], 1_700_000_000_000)] * 5), 1, stand.clock.wall_ms())
    partition.follower_fetched(2, 5, 0, 5, 50)
    assert partition.delete_records_before(3) == 3
    return partition


def wait(partition: Partition, wakes: list[bool]) -> DelayedDeleteRecords:
    waiting = DelayedDeleteRecords({partition: 3}, lambda: wakes.append(True))
    waiting.arm()
    return waiting


def test_completes_when_the_last_replica_has_deleted_the_records(stand: MemoryBroker) -> None:
    partition = deleted(stand)
    wakes: list[bool] = []
    waiting = wait(partition, wakes)
    partition.follower_fetched(2, 5, 2, 5, 50)
    partition.append(build_batch([(b"k", b"v", [], 1_700_000_000_000)]), 1, stand.clock.wall_ms())
    assert not wakes
    partition.follower_fetched(2, 6, 3, 6, 50)
    assert (wakes, waiting.results) == ([True], {partition: (0, 3)})
    assert not partition.low_watermark_waiters


def test_a_replica_that_is_fenced_is_not_waited_for(stand: MemoryBroker) -> None:
    partition = deleted(stand)
    assert partition.low_watermark() == 0
    stand.register(2, epoch=50, fenced=True)
    assert partition.low_watermark() == 3


def test_a_leader_change_completes_with_an_error(stand: MemoryBroker) -> None:
    partition = deleted(stand)
    wakes: list[bool] = []
    waiting = wait(partition, wakes)
    stand.set_partition("t", IMAGE._replace(leader=2, leader_epoch=1))
    assert (wakes, waiting.results) == ([True], {partition: (ErrorCode.NOT_LEADER_OR_FOLLOWER, -1)})


def test_an_incomplete_deletion_times_out(stand: MemoryBroker) -> None:
    partition = deleted(stand)
    waiting = wait(partition, [])
    waiting.disarm()
    assert waiting.results == {partition: (ErrorCode.REQUEST_TIMED_OUT, 0)}
    assert not partition.low_watermark_waiters


@pytest.mark.parametrize(("follower_start", "result"), [(3, (0, 3)), (2, (ErrorCode.REQUEST_TIMED_OUT, 0))])
async def test_the_response_waits_until_the_follower_has_deleted_the_records(
    stand: MemoryBroker, autojump_clock: MockClock, follower_start: int, result: tuple[int, int]
) -> None:
    partition = deleted(stand)

    async def fetch_later() -> None:
        await trio.sleep(1)
        partition.follower_fetched(2, 5, follower_start, 5, 50)

    request = DeleteRecordsRequest([DeleteRecordsTopic("t", [DeleteRecordsPartition(0, 3)])], timeout_ms=5000)
    ctx = context(request.API_KEY, 2)
    ctx.received_at = trio.current_time()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(fetch_later)
        (entry,) = (await handle(stand, ctx, request)).topics[0].partitions
    assert (entry.error_code, entry.low_watermark) == result
    assert not partition.low_watermark_waiters
