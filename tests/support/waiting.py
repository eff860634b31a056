"""Waits for a state that another process, thread or task reaches without signalling it."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import trio
import trio.testing

TIMEOUT_SECONDS = 60.0
_MAX_PAUSE_SECONDS = 0.1
# Trio wakes only the waiters with the shortest idle time, so the two functions that wait for idleness use the same.
_IDLE_SECONDS = 0.001
_STEP_SECONDS = 0.005


def eventually[T](
    read: Callable[[], T],
    holds: Callable[[T], Any] = bool,
    *,
    seconds: float = TIMEOUT_SECONDS,
    retry_on: tuple[type[Exception], ...] = (),
    describe: Callable[[], object] | None = None,
) -> T:
    """Calls `read` until `holds` accepts its result, and returns that result.

    An exception in `retry_on` counts as a result that is not accepted. After `seconds`, the test fails with the last
    result, and with what `describe` returns.
    """
    deadline = time.monotonic() + seconds
    pause = 0.001
    while True:
        last: object
        try:
            last = value = read()
            if holds(value):
                return value
        except retry_on as error:
            last = error
        if time.monotonic() > deadline:
            details = f"\n{describe()}" if describe else ""
            raise AssertionError(f"The condition did not hold within {seconds:g} s. Last result: {last!r}{details}")
        time.sleep(pause)
        pause = min(pause * 2, _MAX_PAUSE_SECONDS)


async def run_tasks_until(holds: Callable[[], object], *, seconds: float = TIMEOUT_SECONDS) -> None:
    """Lets the other Trio tasks and their threads run until `holds` returns true. `seconds` is real time."""
    deadline = time.monotonic() + seconds
    while not holds():
        assert time.monotonic() < deadline, f"The condition did not hold within {seconds:g} s."
        await trio.testing.wait_all_tasks_blocked(_IDLE_SECONDS)


@contextmanager
def advancing_while_idle() -> Iterator[None]:
    """Advances Trio's stopped clock in small steps, but only while no task and no worker thread has work.

    A whole broker needs this for its heartbeats and retries. `autojump_clock` would instead let sessions expire while
    a thread writes to the disk. Within the block, wait with `run_tasks_until`, not `wait_all_tasks_blocked(cushion)`.
    """
    scope = trio.CancelScope()

    async def advance(clock: trio.testing.MockClock) -> None:
        with scope:
            while True:
                await trio.testing.wait_all_tasks_blocked(_IDLE_SECONDS)
                if not trio.testing.active_thread_count():
                    clock.jump(_STEP_SECONDS)

    if isinstance(clock := trio.lowlevel.current_clock(), trio.testing.MockClock):  # any other clock runs by itself
        trio.lowlevel.spawn_system_task(advance, clock)  # a nursery would wrap the block's exceptions in a group
    try:
        yield
    finally:
        scope.cancel()
