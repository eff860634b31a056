"""Makes blocking methods awaitable on asyncio and Trio, by running them in a worker thread."""

from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import ContextVar
from functools import partial, wraps
from typing import Any, Concatenate

import outcome
import trio

from pykbroker.testing.loop_thread import running_loop
from pykbroker.testing.monkey_patching import patching_library, start_beside_asyncio

# True in a worker, where blocking is allowed. A worker greenlet sees its thread's asyncio loop, but never blocks it.
IS_WORKER = ContextVar("IS_WORKER", default=False)


class AsyncFace:
    """The base class of the `.aio` objects. Wraps the object that has the blocking methods."""

    def __init__(self, waiting: Any) -> None:
        self._waiting = waiting


def awaitable[S, **P, T](
    method: Callable[Concatenate[S, P], T],
) -> Callable[Concatenate[AsyncFace, P], Coroutine[Any, Any, T]]:
    """Returns an async method that runs the blocking `method` in a worker thread."""

    @wraps(method)
    async def call(self: AsyncFace, /, *arguments: P.args, **named: P.kwargs) -> T:
        return await _in_thread(partial(method, self._waiting, *arguments, **named))

    return call


async def _in_thread[T](work: Callable[[], T]) -> T:
    """Runs `work` in a thread. If the caller is cancelled, `work` continues until it times out or the broker closes."""
    if running_loop() == "trio":
        # A separate limiter leaves Trio's default limiter to the program under test.
        unlimited = trio.CapacityLimiter(1)
        return await trio.to_thread.run_sync(work, abandon_on_cancel=True, limiter=unlimited)
    import asyncio

    loop = asyncio.get_running_loop()
    done: asyncio.Future[outcome.Outcome[T]] = loop.create_future()

    def complete(result: "outcome.Outcome[T]") -> None:
        if not done.cancelled():
            done.set_result(result)

    # Not asyncio.wrap_future(): in newer Pythons it does not wake the loop if a greenlet of the same thread calls it.
    def deliver(result: "outcome.Outcome[T]") -> None:
        with suppress(RuntimeError):  # the loop is closed, so no caller is waiting
            loop.call_soon_threadsafe(complete, result)

    def in_greenlet() -> None:
        IS_WORKER.set(True)
        deliver(outcome.capture(work))

    # asyncio's executor is not used, because it has few threads and the program under test may need them.
    if patching_library():  # Trio's thread cache is unsafe after monkey patching
        start_beside_asyncio(in_greenlet)
    else:
        trio.lowlevel.start_thread_soon(work, deliver)
    return (await done).unwrap()
