"""Pending, which is completed once and awaited by many tasks, and the helpers with which long tasks yield."""

import threading

import pytest
import trio
import trio.testing

from pykbroker.broker.pending import SLICE, Pending, give_way, in_thread, pause_after


def test_pending_completes_without_an_event_loop() -> None:
    pending: Pending[int] = Pending()
    seen: list[int] = []
    pending.add_callback(lambda done: seen.append(done.result()))
    assert not pending.done
    with pytest.raises(RuntimeError):
        pending.result()
    pending.complete(3)
    assert pending.done
    assert pending.result() == 3
    pending.add_callback(lambda done: seen.append(done.result() + 1))
    assert seen == [3, 4]


def test_completing_twice_is_rejected() -> None:
    pending: Pending[int | None] = Pending()
    pending.complete(None)
    assert not pending.try_complete(1)
    assert not pending.try_fail(ValueError())
    with pytest.raises(RuntimeError):
        pending.complete(1)
    with pytest.raises(RuntimeError):
        pending.fail(ValueError("no"))
    assert pending.result() is None


async def test_completion_wakes_every_waiter(autojump_clock: trio.testing.MockClock) -> None:
    pending: Pending[str] = Pending()
    seen: list[str] = []

    async def waiter() -> None:
        seen.append(await pending.wait())

    async with trio.open_nursery() as nursery:
        nursery.start_soon(waiter)
        nursery.start_soon(waiter)
        await trio.testing.wait_all_tasks_blocked()
        pending.complete("x")
    assert seen == ["x", "x"]
    assert await pending.wait() == "x"


async def test_failure_is_raised_in_the_waiter() -> None:
    pending: Pending[str] = Pending()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(trio.testing.wait_all_tasks_blocked)
        pending.fail(ValueError("gone"))
        with pytest.raises(ValueError, match="gone"):
            await pending.wait()


async def test_wait_until_returns_false_at_the_deadline(autojump_clock: trio.testing.MockClock) -> None:
    pending: Pending[str] = Pending()
    start = trio.current_time()
    assert not await pending.wait_until(start + 5)
    assert trio.current_time() == start + 5
    assert not await pending.wait_until(start)
    pending.complete("late")
    assert await pending.wait_until(start)


async def test_wait_until_returns_true_on_completion_before_the_deadline(
    autojump_clock: trio.testing.MockClock,
) -> None:
    pending: Pending[str] = Pending()

    async def complete_later() -> None:
        await trio.sleep(1)
        pending.complete("in time")

    start = trio.current_time()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(complete_later)
        assert await pending.wait_until(start + 5)
    assert trio.current_time() == start + 1


async def test_pending_can_be_completed_after_its_waiter_was_cancelled(autojump_clock: trio.testing.MockClock) -> None:
    pending: Pending[str] = Pending()
    with trio.move_on_after(1):
        await pending.wait()
    pending.complete("nobody waits")
    assert pending.result() == "nobody waits"


# Yielding to other tasks


async def test_give_way_resumes_one_long_task_at_a_time() -> None:
    """Other tasks then wait for one step of one long task, not for a step of each."""
    steps: list[str] = []

    async def long() -> None:
        for _ in range(5):
            steps.append("long")
            await give_way()

    async def neighbour() -> None:
        await trio.lowlevel.checkpoint()
        steps.clear()
        while len(steps) < 60:
            steps.append("neighbour")
            await trio.lowlevel.checkpoint()

    async with trio.open_nursery() as nursery:
        for _ in range(5):
            nursery.start_soon(long)
        nursery.start_soon(neighbour)
    assert steps.count("long") >= 15
    assert "long long long" not in " ".join(steps)


async def test_pause_after_yields_once_per_slice() -> None:
    turns = 0

    async def another() -> None:
        nonlocal turns
        while True:
            turns += 1
            await trio.lowlevel.checkpoint()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(another)
        for count in range(1, SLICE):
            await pause_after(count)
        assert turns == 0
        for count in range(SLICE, 3 * SLICE + 1):
            await pause_after(count)
        assert turns in (2, 3)  # Trio runs ready tasks in random order.
        nursery.cancel_scope.cancel()


async def test_in_thread_does_not_block_the_event_loop() -> None:
    done = threading.Event()

    async def another() -> None:
        done.set()

    def work() -> int:
        assert done.wait(60)
        return 3

    async with trio.open_nursery() as nursery:
        nursery.start_soon(another)
        assert await in_thread(work) == 3
