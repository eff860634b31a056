"""Pending[T]: the one awaitable that a sans-I/O core may complete; and how handlers leave the loop to others. Knows
trio, so that they need not."""

from collections.abc import Callable, Coroutine, Iterable
from itertools import islice
from types import CoroutineType
from typing import Any, Final, Generic, TypeAlias, TypeVar, cast

import outcome
import trio

from pykbroker.system.threads import SHORT_TURNS

T = TypeVar("T")
# What a function gives that is asked often: the answer when it is there, which wakes no task, else a coroutine for it.
NowOrLater: TypeAlias = T | Coroutine[Any, Any, T]

# Rows that a handler makes between two pauses: a few milliseconds.
SLICE: Final = 200
MANY: Final = 2000  # rows that are only looked at in as long
_WAITING = object()
_GIVE_WAY: trio.lowlevel.RunVar[trio.StrictFIFOLock] = trio.lowlevel.RunVar("those who give way")


class Pending(Generic[T]):
    """A result that somebody will have later: completed once, from the loop's thread, awaited by any number of tasks.

    Completing needs no running loop as long as nobody waits, so state machines are tested without trio.
    """

    __slots__ = ("_callbacks", "_error", "_tasks", "_value")

    def __init__(self) -> None:
        self._value: object = _WAITING
        self._error: BaseException | None = None
        self._tasks: list[trio.lowlevel.Task] | None = None
        self._callbacks: list[Callable[[Pending[T]], None]] | None = None

    @property
    def done(self) -> bool:
        return self._value is not _WAITING or self._error is not None

    def complete(self, value: T) -> None:
        """Raises RuntimeError when it is done already: completing twice is a bug; a race says try_complete."""
        if not self.try_complete(value):
            raise RuntimeError("Pending completed twice")

    def fail(self, error: BaseException) -> None:
        """Every waiter gets `error` raised. Raises RuntimeError when it is done already."""
        if not self.try_fail(error):
            raise RuntimeError("Pending completed twice") from error

    def try_complete(self, value: T) -> bool:
        """False, and no effect, when it is done already."""
        if self.done:
            return False
        self._value = value
        self._wake()
        return True

    def try_fail(self, error: BaseException) -> bool:
        """False, and no effect, when it is done already."""
        if self.done:
            return False
        self._error = error
        self._wake()
        return True

    def result(self) -> T:
        """The value, or the error raised. Raises RuntimeError when it is not done."""
        if self._error is not None:
            raise self._error
        if self._value is _WAITING:
            raise RuntimeError("Pending is not done")
        return cast(T, self._value)

    def add_callback(self, callback: Callable[["Pending[T]"], None]) -> None:
        """Calls callback(self) once when done, at once if it is done now; inside complete(), so it must not raise."""
        if self.done:
            callback(self)
        elif self._callbacks is None:
            self._callbacks = [callback]
        else:
            self._callbacks.append(callback)

    async def wait(self) -> T:
        """The value, or the error raised; no checkpoint when it is done already."""
        if not self.done:
            await self._park()
        return self.result()

    async def wait_until(self, deadline: float) -> bool:
        """Waits for completion until `deadline` (seconds of the broker's clock.monotonic). False: timed out.

        Does not raise the error of fail(): ask result().
        """
        if not self.done:
            with trio.CancelScope(deadline=deadline):
                await self._park()
        return self.done

    async def _park(self) -> None:
        task = trio.lowlevel.current_task()
        if self._tasks is None:
            self._tasks = [task]
        else:
            self._tasks.append(task)

        def abort(_raise_cancel: Any) -> trio.lowlevel.Abort:
            if self._tasks is not None:
                self._tasks.remove(task)
            return trio.lowlevel.Abort.SUCCEEDED

        await trio.lowlevel.wait_task_rescheduled(abort)

    def _wake(self) -> None:
        tasks, self._tasks = self._tasks, None
        callbacks, self._callbacks = self._callbacks, None
        for task in tasks or ():
            trio.lowlevel.reschedule(task, outcome.Value(None))
        for callback in callbacks or ():
            callback(self)


async def eventually(result: NowOrLater[T]) -> T:
    """For who may wait."""
    return cast(T, await result if isinstance(result, CoroutineType) else result)


async def pause_after(count: int) -> None:
    """For who makes very many rows, after each of them, `count` so far: every SLICE rows all others have their turn.
    What is not the caller's own may be another afterwards."""
    if count % SLICE == 0:
        await give_way()


async def in_turns(rows: Iterable[T]) -> list[T]:
    """All of `rows`, which are made meanwhile: as pause_after says, without a call for each."""
    made: list[T] = []
    left = iter(rows)
    while len(piece := list(islice(left, SLICE))) == SLICE:
        made += piece
        await give_way()
    made += piece
    return made


async def give_way() -> None:
    """All others have their turn. Of many who give way one goes on at a time, and everybody else waits for it alone."""
    try:
        queue = _GIVE_WAY.get()
    except LookupError:
        queue = trio.StrictFIFOLock()
        _GIVE_WAY.set(queue)
    async with queue:
        pass  # whoever is next goes on a round later


class Turn:
    """For who does many things that take differently long: `if turn.is_over: await turn.pass_on()` between them."""

    SECONDS = 0.004
    __slots__ = ("_ends", "_monotonic")

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._ends = monotonic() + self.SECONDS

    @property
    def is_over(self) -> bool:
        return self._monotonic() > self._ends

    async def pass_on(self) -> None:
        """What is not the caller's own may be another afterwards."""
        await give_way()
        self._ends = self._monotonic() + self.SECONDS


async def in_thread(function: Callable[[], T]) -> T:
    """Runs a long computation that touches no shared state in a thread, while the event loop continues."""
    # An error raised through Trio's frame is part of a reference cycle, which would keep the buffers of `function`.
    results: list[outcome.Outcome[T]] = []
    with SHORT_TURNS:
        await trio.to_thread.run_sync(lambda: results.append(outcome.capture(function)))
    if isinstance(results[0], outcome.Error):
        raise cast(outcome.Error, results.pop()).error
    return results.pop().unwrap()


async def compute(function: Callable[[], T], rows: int) -> T:
    """As in_thread, but few `rows` that `function` goes through need no thread."""
    return await in_thread(function) if rows > MANY else function()


def compute_or_return(function: Callable[[], T], rows: int) -> NowOrLater[T]:
    """As compute, for a handler that is a plain function."""
    return in_thread(function) if rows > MANY else function()


def up_to_many(counts: Iterable[int]) -> int:
    """How many rows there are, for compute: nobody counts on when they are many."""
    total = 0
    for count in counts:
        total += count
        if total > MANY:
            break
    return total


async def at_once() -> None:
    """For who may have to wait, and need not."""
