"""A long poll never expires early. Empty ones let other work go first, but only for a bounded time."""

import weakref
from collections.abc import Callable

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from pykbroker.broker.pending import _POLL_TIMER, MAX_LATE_SECONDS, Pending, long_poll


class Polls:
    """Starts long polls, and records (result, time) of those that have ended."""

    def __init__(self, nursery: trio.Nursery) -> None:
        self.nursery = nursery
        self.ended: dict[Pending[None], tuple[bool, float]] = {}

    def start(self, deadline: float, is_empty: Callable[[], bool] = lambda: True) -> Pending[None]:
        change: Pending[None] = Pending()

        async def poll() -> None:
            self.ended[change] = await long_poll(change, deadline, is_empty), trio.current_time()

        self.nursery.start_soon(poll)
        return change


async def rounds(count: int) -> None:
    for _ in range(count):
        await trio.lowlevel.checkpoint()


async def test_polls_of_an_idle_broker_expire_exactly_at_their_deadlines(autojump_clock: MockClock) -> None:
    for deadlines in ([9, 5, 7, 5, 5, 1], [12, 10]):  # the timer's task ends in between
        async with trio.open_nursery() as nursery:
            polls = Polls(nursery)
            changes = []
            for deadline in deadlines:
                changes.append(polls.start(deadline))
                await wait_all_tasks_blocked()
        assert [polls.ended[change] for change in changes] == [(False, deadline) for deadline in deadlines]


async def test_other_work_and_fetches_with_records_go_before_empty_fetches(mock_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        polls = Polls(nursery)
        empty = []
        for _ in range(40):
            empty.append(polls.start(1))
            await wait_all_tasks_blocked()  # Trio starts the tasks of one round in a random order
        with_records = polls.start(1, lambda: False)
        await wait_all_tasks_blocked()
        mock_clock.jump(1)
        await rounds(10)
        assert with_records in polls.ended
        assert 5 <= len(polls.ended) <= 11
        empty[-1].complete(None)
        await rounds(2)
        assert empty[-1] in polls.ended
        assert empty[-2] not in polls.ended


async def test_empty_fetches_are_late_by_a_bounded_time(mock_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        polls = Polls(nursery)
        for _ in range(100):
            polls.start(1)
        await wait_all_tasks_blocked()
        mock_clock.jump(1)
        await rounds(5)
        mock_clock.jump(MAX_LATE_SECONDS)
        await rounds(3)
        assert len(polls.ended) == 100


async def test_a_change_ends_the_poll_before_its_deadline(autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        polls = Polls(nursery)
        early, late = polls.start(5), polls.start(5)
        early.complete(None)
        await trio.sleep(2)
        late.complete(None)
    assert polls.ended == {early: (True, 0), late: (True, 2)}


@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_ended_polls_with_distant_deadlines_are_forgotten(mock_clock: MockClock, is_cancelled: bool) -> None:
    for _ in range(300):
        change: Pending[None] = Pending()
        is_empty = lambda: True  # noqa: E731  # a new object for each poll
        reference = weakref.ref(is_empty)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(long_poll, change, 1e6, is_empty)
            await rounds(2)
            if is_cancelled:
                nursery.cancel_scope.cancel()
            else:
                change.complete(None)
    del is_empty
    assert reference() is None
    assert len(_POLL_TIMER.get()._deadlines) < 150
