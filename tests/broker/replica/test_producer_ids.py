import pytest
import trio
import trio.testing

from pykbroker.broker.replica.producer_ids import ProducerIdManager
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode


class Controller:
    """A fake controller that allocates a block of three ids after one second, or fails while `broken` is set."""

    def __init__(self) -> None:
        self.asked = 0
        self.broken = False

    async def allocate_producer_ids(self) -> tuple[int, int]:
        self.asked += 1
        first = self.asked * 100
        await trio.sleep(1)
        if self.broken:
            raise KafkaError(ErrorCode.NOT_CONTROLLER)
        return first, 3


async def test_each_block_is_used_up_before_the_next(autojump_clock: trio.testing.MockClock) -> None:
    ids = ProducerIdManager(Controller())
    assert [await ids.next() for _ in range(7)] == [100, 101, 102, 200, 201, 202, 300]


async def test_concurrent_callers_share_one_block_request(autojump_clock: trio.testing.MockClock) -> None:
    controller = Controller()
    ids = ProducerIdManager(controller)
    given: list[int] = []

    async def one() -> None:
        given.append(await ids.next())

    async with trio.open_nursery() as nursery:
        for _ in range(7):
            nursery.start_soon(one)
    assert sorted(given) == [100, 101, 102, 200, 201, 202, 300]
    assert controller.asked == 3


async def test_a_controller_error_becomes_a_retriable_error(autojump_clock: trio.testing.MockClock) -> None:
    controller = Controller()
    controller.broken = True
    ids = ProducerIdManager(controller)
    for _ in range(2):
        with pytest.raises(KafkaError) as caught:
            await ids.next()
        assert caught.value.code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    controller.broken = False
    assert await ids.next() == 300


async def test_after_a_cancelled_caller_the_next_one_requests_a_block(autojump_clock: trio.testing.MockClock) -> None:
    controller = Controller()
    ids = ProducerIdManager(controller)

    async def impatient() -> None:
        with trio.move_on_after(0.5):
            await ids.next()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(impatient)
        await trio.testing.wait_all_tasks_blocked()
        assert await ids.next() == 200
    assert controller.asked == 2


async def test_take_returns_reserved_ids_without_waiting(autojump_clock: trio.testing.MockClock) -> None:
    controller = Controller()
    ids = ProducerIdManager(controller)
    assert ids.take() is None
    await ids.reserve()
    await ids.reserve()
    assert controller.asked == 1
    assert [ids.take() for _ in range(4)] == [100, 101, 102, None]
