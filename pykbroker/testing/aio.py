"""Methods that wait, made awaitable on asyncio and Trio: each has one implementation, which then waits in a thread."""

from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextvars import ContextVar
from functools import partial, wraps
from typing import Any, Concatenate, ParamSpec, TypeVar

import outcome
import trio

from pykbroker.testing.loop_thread import running_loop
from pykbroker.testing.monkey_patching import patching_library, start_beside_asyncio

P = ParamSpec("P")
T = TypeVar("T")
S = TypeVar("S")
# A greenlet sees the asyncio loop of its thread, but a worker's wait does not block that loop.
IS_WORKER = ContextVar("IS_WORKER", default=False)


class AsyncFace:
    """Of an object whose methods wait."""

    def __init__(self, waiting: Any) -> None:
        self._waiting = waiting


def awaitable(method: Callable[Concatenate[S, P], T]) -> Callable[Concatenate[AsyncFace, P], Coroutine[Any, Any, T]]:
    """The same method for the async face."""

    @wraps(method)
    async def call(self: AsyncFace, /, *arguments: P.args, **named: P.kwargs) -> T:
        return await _in_thread(partial(method, self._waiting, *arguments, **named))

    return call


async def _in_thread(work: Callable[[], T]) -> T:
    """Whoever is cancelled leaves the thread to itself: it waits until its time or the broker ends."""
    if running_loop() == "trio":
        unlimited = trio.CapacityLimiter(1)  # of this wait alone: the default one belongs to the program under test
        return await trio.to_thread.run_sync(work, abandon_on_cancel=True, limiter=unlimited)
    import asyncio

    done: Future[T] = Future()
    done.set_running_or_notify_cancel()

    def deliver(result: "outcome.Outcome[T]") -> None:
        try:
            done.set_result(result.unwrap())
        except BaseException as error:  # whoever has asked gets it
            done.set_exception(error)

    def in_greenlet() -> None:
        IS_WORKER.set(True)
        deliver(outcome.capture(work))

    # Not asyncio's own threads, which are few: those who wait here would keep them from the program under test.
    if patching_library():  # Trio's thread cache may mix patched threads with original locks
        start_beside_asyncio(in_greenlet)
    else:
        trio.lowlevel.start_thread_soon(work, deliver)
    return await asyncio.wrap_future(done)
