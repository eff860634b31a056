"""A pytest plugin that stops Trio's clock in every test, so that no timer fires because the machine is busy.

A test advances the clock with pytest-trio's `mock_clock` or `autojump_clock` fixture, and opts out with the marker
`real_clock`. SystemClock follows Trio's clock, as it does in a running broker.
"""

import signal
import threading
import traceback
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from inspect import iscoroutinefunction
from types import FrameType
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from pykbroker.clock import SystemClock

START = 1000.0  # not 0, which the broker uses for "never"
_trio_run = trio.run


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "real_clock(reason): Trio's clock runs in this test; by default it is stopped")


def pytest_itemcollected(item: pytest.Function) -> None:
    """Makes pytest-trio look up `trio.run` when the test starts. Otherwise it would keep the original function."""
    if iscoroutinefunction(item.obj):
        item.add_marker(pytest.mark.trio(run=lambda *args, **options: trio.run(*args, **options)))


@pytest.fixture(autouse=True)
def _stopped_clock(request: pytest.FixtureRequest) -> Iterator[None]:
    is_stopped = not request.node.get_closest_marker("real_clock")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(trio, "run", partial(_run, is_stopped))
        if is_stopped and request.node.get_closest_marker("trio"):
            # Synchronous fixtures are set up before Trio runs. They see the time at which each MockClock starts.
            patch.setattr(SystemClock, "monotonic", staticmethod(MockClock().current_time))
        yield


def _run(
    is_stopped: bool,
    function: Callable[..., Awaitable[Any]],
    *args: Any,
    clock: trio.abc.Clock | None = None,
    **options: Any,
) -> Any:
    """Replaces `trio.run`. Other threads, such as the kit's, are not affected."""
    if threading.current_thread() is not threading.main_thread():
        return _trio_run(function, *args, clock=clock, **options)
    if clock is None and is_stopped:
        clock = MockClock(rate=0)
        clock.jump(START)

    async def main() -> Any:
        with _cancelled_on_timeout():
            return await function(*args)

    with pytest.MonkeyPatch.context() as patch:
        if isinstance(clock, MockClock):
            patch.setattr(SystemClock, "monotonic", staticmethod(clock.current_time))
        return _trio_run(main, clock=clock, **options)


@contextmanager
def _cancelled_on_timeout() -> Iterator[None]:
    """Cancels the block when pytest's timeout expires, and fails the test with the stacks of its tasks.

    pytest-timeout alone would raise inside the idle event loop. That shows no line of the test, and can leave
    Trio in a state that fails later tests.
    """
    if not hasattr(signal, "SIGALRM") or not callable(raise_timeout := signal.getsignal(signal.SIGALRM)):
        yield
        return
    task, token, scope = trio.lowlevel.current_task(), trio.lowlevel.current_trio_token(), trio.CancelScope()
    reports: list[str] = []

    def cancel(timeout: BaseException) -> None:
        clock = trio.lowlevel.current_clock()
        reports.append(f"{timeout}\nTrio's clock: {clock}\n{_stacks(task)}")
        if isinstance(clock, MockClock):
            clock.rate = 1000  # cleanup may wait for a timer
        scope.cancel()

    def on_alarm(number: int, frame: FrameType | None) -> None:
        try:
            raise_timeout(number, frame)
        except pytest.fail.Exception as timeout:
            token.run_sync_soon(cancel, timeout)
            if not trio.lowlevel.currently_ki_protected():  # a task is running, and may never reach a checkpoint
                raise

    signal.signal(signal.SIGALRM, on_alarm)
    try:
        with scope:
            yield
    finally:
        signal.signal(signal.SIGALRM, raise_timeout)
        if reports:
            pytest.fail(reports[0], pytrace=False)


def _stacks(task: trio.lowlevel.Task) -> str:
    """Returns the stacks of `task` and of all its descendants, without the frames inside Trio."""
    frames = (each for each in task.iter_await_frames() if not each[0].f_code.co_filename.startswith(trio.__path__[0]))
    own = "".join(traceback.StackSummary.extract(frames).format())
    children = (child for nursery in task.child_nurseries for child in nursery.child_tasks)
    return f"\nTask {task.name} waits at:\n{own}" + "".join(map(_stacks, children))
