"""The ISR maintenance loop, on a mock clock."""

from typing import Any

import trio
from trio.testing import MockClock

from pykbroker.broker.replica.isr_loop import IsrLoop
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.alter_partition import AlterPartitionRequest, AlterPartitionResponse
from pykbroker.record.builder import build_batch
from tests.broker.replica.test_alter_partition_manager import answer
from tests.support.memory_replicas import NODE_ID, MemoryBroker, partition_image

IMAGE = partition_image(NODE_ID, 0)._replace(replicas=(NODE_ID, 2), isr=(NODE_ID, 2))


class TrioTime:
    """A broker clock that follows Trio's clock."""

    advancement = None

    def monotonic(self) -> float:
        return trio.current_time()

    def wall_ms(self) -> int:
        return 1_700_000_000_000


class Controller:
    """A fake controller whose first `failures` calls time out."""

    def __init__(self, stand: MemoryBroker, failures: int = 0) -> None:
        self.stand = stand
        self.failures = failures
        self.asked: list[tuple[float, list[int]]] = []

    async def call(self, api_key: int, request: Any) -> AlterPartitionResponse:
        assert api_key == ApiKey.ALTER_PARTITION
        assert isinstance(request, AlterPartitionRequest)
        await trio.sleep(0.1)
        row = request.topics[0].partitions[0]
        isr = [member.broker_id for member in row.new_isr_with_epochs]
        self.asked.append((trio.current_time(), isr))
        if len(self.asked) <= self.failures:
            raise KafkaError(ErrorCode.REQUEST_TIMED_OUT, "no controller answers")
        response = answer(self.stand.partition("t"))
        answered = response.topics[0].partitions[0]
        answered.isr, answered.leader_epoch = isr, row.leader_epoch
        return response


async def run(stand: MemoryBroker, controller: Controller, seconds: float) -> None:
    assert stand.replicas.replication is not None
    loop = IsrLoop(stand.replicas, stand.replicas.replication, controller)
    with trio.move_on_after(seconds):
        await loop.run()


def led(stand: MemoryBroker) -> None:
    stand.clock = stand.replicas.clock = TrioTime()
    stand.register(NODE_ID, 2, epoch=50)
    stand.create("t")
    stand.set_partition("t", IMAGE._replace(leader_epoch=1))


def append(stand: MemoryBroker) -> None:
    records = build_batch([(b"k", b"v", [], 1_700_000_000_000)])
    stand.partition("t").append(records, 1, stand.clock.wall_ms())


async def test_a_replica_that_stops_fetching_leaves_the_isr(stand: MemoryBroker, autojump_clock: MockClock) -> None:
    """The check runs at intervals of half of replica.lag.time.max.ms."""
    led(stand)
    append(stand)
    controller = Controller(stand)
    start = trio.current_time()
    await run(stand, controller, 100)
    assert [(round(at - start, 1), isr) for at, isr in controller.asked] == [(45.1, [NODE_ID])]
    assert (stand.partition("t").isr, stand.partition("t").log.high_watermark) == ((NODE_ID,), 1)


async def test_alter_partition_is_retried_until_the_controller_responds(
    stand: MemoryBroker, autojump_clock: MockClock
) -> None:
    led(stand)
    append(stand)
    controller = Controller(stand, failures=3)
    await run(stand, controller, 100)
    times = [at - controller.asked[0][0] for at, _ in controller.asked]
    assert [round(at, 2) for at in times] == [0, 0.15, 0.3, 0.45]
    assert stand.partition("t").isr == (NODE_ID,)


async def test_an_isr_expansion_is_sent_immediately(stand: MemoryBroker, autojump_clock: MockClock) -> None:
    led(stand)
    stand.set_partition("t", IMAGE._replace(isr=(NODE_ID,), leader_epoch=1))
    controller = Controller(stand)
    start = trio.current_time()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run, stand, controller, 10)
        await trio.sleep(1)
        stand.partition("t").follower_fetched(2, 0, 0, 0, 50)
    assert [(round(at - start, 1), isr) for at, isr in controller.asked] == [(1.1, [NODE_ID, 2])]
    assert stand.partition("t").isr == (NODE_ID, 2)
