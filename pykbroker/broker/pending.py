"""Pending, a future that sans-I/O code can complete, and helpers that keep handlers from blocking the event loop.

Code that uses them does not have to import Trio.
"""

from collections import deque
from collections.abc import Callable, Coroutine, Generator, Iterable
from heapq import heapify, heappop, heappush
from itertools import islice
from math import inf
from types import CoroutineType
from typing import Any, Final, cast

import outcome
import trio

from pykbroker.system.threads import SHORT_TURNS

# The return type of hot-path functions: the result if it is ready (avoiding a task switch), or else a coroutine.
type NowOrLater[T] = T | Coroutine[Any, Any, T]

# Entries that a handler builds before it yields to the event loop. This takes a few milliseconds.
SLICE: Final = 200
# The number of entries that can be scanned in a few milliseconds. compute() uses a thread for more than this.
MANY: Final = 2000
_WAITING = object()
_GIVE_WAY: trio.lowlevel.RunVar[trio.StrictFIFOLock] = trio.lowlevel.RunVar("those who give way")
_IN_STEPS: trio.lowlevel.RunVar[trio.CapacityLimiter] = trio.lowlevel.RunVar("computations in steps")
_MAX_IN_STEPS: Final = 16  # limits the memory that unfinished computations hold
_LIMITED_THREADS: trio.lowlevel.RunVar[trio.CapacityLimiter] = trio.lowlevel.RunVar("limited threads")
_MAX_LIMITED_THREADS: Final = 4
# An empty fetch is released at most this many seconds after its deadline, however many others are ahead of it.
MAX_LATE_SECONDS: Final = 0.25
_MIN_ENTRIES_TO_PURGE: Final = 100
_POLL_TIMER: trio.lowlevel.RunVar[_PollTimer] = trio.lowlevel.RunVar("timer of long polls")


class Pending[T]:
    """A future: completed once, on the event loop's thread, and awaited by any number of tasks.

    If no task is waiting, completing it needs no running loop, so state machines can be tested without Trio.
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
        """Sets the result. Raises RuntimeError if already done, so use try_complete where a race is expected."""
        if not self.try_complete(value):
            raise RuntimeError("Pending completed twice")

    def fail(self, error: BaseException) -> None:
        """Raises `error` in every waiting task. Raises RuntimeError if already done."""
        if not self.try_fail(error):
            raise RuntimeError("Pending completed twice") from error

    def try_complete(self, value: T) -> bool:
        """Sets the result, or returns False if already done."""
        if self.done:
            return False
        self._value = value
        self._wake()
        return True

    def try_fail(self, error: BaseException) -> bool:
        """Sets the error, or returns False if already done."""
        if self.done:
            return False
        self._error = error
        self._wake()
        return True

    def result(self) -> T:
        """Returns the value or raises the error. Raises RuntimeError if not done yet."""
        if self._error is not None:
            raise self._error
        if self._value is _WAITING:
            raise RuntimeError("the pending operation has not completed yet")
        return cast(T, self._value)

    def add_callback(self, callback: Callable[[Pending[T]], None]) -> None:
        """Calls callback(self) on completion, or now if already done. It runs inside complete() and must not raise."""
        if self.done:
            callback(self)
        elif self._callbacks is None:
            self._callbacks = [callback]
        else:
            self._callbacks.append(callback)

    async def wait(self) -> T:
        """Waits, then returns the value or raises the error. Is not a Trio checkpoint if already done."""
        if not self.done:
            await self._park()
        return self.result()

    async def wait_until(self, deadline: float) -> bool:
        """Waits until `deadline` (clock.monotonic seconds) and returns False on timeout.

        Does not raise the error set by fail(). Call result() for that.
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


async def long_poll(change: Pending[None], deadline: float, is_empty: Callable[[], bool]) -> bool:
    """Waits for `change`. After `deadline` (clock.monotonic seconds), completes `change` and returns False.

    If `is_empty` returns true at the deadline, other work goes first for up to MAX_LATE_SECONDS (see _PollTimer).
    """
    if change.done:
        return True
    try:
        timer = _POLL_TIMER.get()
    except LookupError:
        timer = _PollTimer()
        _POLL_TIMER.set(timer)
    poll = _Poll(change, deadline, is_empty)
    timer.add(poll)
    try:
        await change.wait()
    finally:
        timer.remove(poll)
    return not poll.has_expired


class _Poll:
    """A waiting fetch. `waiter` is None after the wait, so that the timer does not keep the fetch in memory."""

    __slots__ = ("deadline", "has_expired", "waiter")

    def __init__(self, change: Pending[None], deadline: float, is_empty: Callable[[], bool]) -> None:
        self.waiter: tuple[Pending[None], Callable[[], bool]] | None = change, is_empty
        self.deadline = deadline
        self.has_expired = False

    def release(self) -> bool:
        """Ends the wait. Returns False if it had ended already."""
        return self.waiter is not None and self.waiter[0].try_complete(None)


class _PollTimer:
    """One timer for all waiting fetches of an event loop. Its task runs only while there are deadlines.

    An empty response only makes its consumer send the same fetch again. On a busy broker, many consumers with a short
    fetch.max.wait.ms would use up the event loop that way. So the timer releases one empty fetch in each round of
    Trio's scheduler. The rounds of an idle broker take microseconds. On a busy broker, each round also has a pass of
    other requests. A fetch that is not released yet still responds as soon as records arrive.
    """

    __slots__ = ("_added", "_deadlines", "_empty", "_is_running", "_sleep", "_waiting", "_wakes_at")

    def __init__(self) -> None:
        self._deadlines: list[tuple[float, int, _Poll]] = []  # a heap, which also has polls that have ended
        self._empty: deque[_Poll] = deque()  # expired, but not released yet
        self._added = 0  # orders equal deadlines
        self._waiting = 0
        self._is_running = False
        self._sleep = trio.CancelScope()
        self._wakes_at = -inf  # -inf while the task is awake

    def add(self, poll: _Poll) -> None:
        self._waiting += 1
        self._added += 1
        heappush(self._deadlines, (poll.deadline, self._added, poll))
        if not self._is_running:
            self._is_running = True
            trio.lowlevel.spawn_system_task(self._run, name="deadlines of waiting fetches")
        elif poll.deadline < self._wakes_at:
            self._sleep.deadline = self._wakes_at = poll.deadline

    def remove(self, poll: _Poll) -> None:
        poll.waiter = None
        self._waiting -= 1
        if len(self._deadlines) > 2 * self._waiting + _MIN_ENTRIES_TO_PURGE:
            self._deadlines = [entry for entry in self._deadlines if entry[2].waiter is not None]
            heapify(self._deadlines)

    async def _run(self) -> None:
        while True:
            if self._release(trio.current_time()):
                await trio.lowlevel.checkpoint()
            elif self._deadlines:
                self._wakes_at = self._deadlines[0][0]
                with trio.CancelScope(deadline=self._wakes_at) as self._sleep:
                    await trio.sleep_forever()
                self._wakes_at = -inf
            else:
                self._is_running = False
                return

    def _release(self, now: float) -> bool:
        """Releases the expired fetches, except the empty ones that may wait. Returns whether any of those remain."""
        deadlines, empty = self._deadlines, self._empty
        while deadlines and deadlines[0][0] <= now:
            poll = heappop(deadlines)[2]
            if poll.waiter is not None:
                poll.has_expired = True
                if poll.waiter[1]():
                    empty.append(poll)
                else:
                    poll.release()
        has_released = False
        while empty and (not has_released or empty[0].deadline + MAX_LATE_SECONDS <= now):
            has_released |= empty.popleft().release()
        return bool(empty)


async def eventually[T](result: NowOrLater[T]) -> T:
    """Returns `result`, awaiting it first if it is a coroutine."""
    return cast(T, await result if isinstance(result, CoroutineType) else result)


async def pause_after(count: int) -> None:
    """Yields to the event loop after every SLICE entries. Shared state may change during the call.

    Call it after each entry of a long loop, with the number of entries so far.
    """
    if count % SLICE == 0:
        await give_way()


async def in_turns[T](entries: Iterable[T]) -> list[T]:
    """Collects `entries` into a list, yielding to the event loop after every SLICE entries."""
    made: list[T] = []
    left = iter(entries)
    while len(piece := list(islice(left, SLICE))) == SLICE:
        made += piece
        await give_way()
    made += piece
    return made


async def give_way() -> None:
    """Yields to the event loop. Only one caller resumes per scheduler round, so many callers cannot starve others."""
    try:
        queue = _GIVE_WAY.get()
    except LookupError:
        queue = trio.StrictFIFOLock()
        _GIVE_WAY.set(queue)
    async with queue:
        pass  # Each task that waits for this lock resumes one scheduler round after the task before it.


class Turn:
    """A time slice for a loop whose steps vary in cost.

    To yield to the event loop when the slice has ended, run `if turn.is_over: await turn.pass_on()` between steps.
    """

    SECONDS = 0.004
    __slots__ = ("_ends", "_monotonic", "_seconds")

    def __init__(self, monotonic: Callable[[], float], max_seconds: float = inf) -> None:
        self._monotonic = monotonic
        self._seconds = min(self.SECONDS, max_seconds)
        self._ends = monotonic() + self._seconds

    @property
    def is_over(self) -> bool:
        return self._monotonic() > self._ends

    async def pass_on(self) -> None:
        """Yields to the event loop and starts a new time slice. Shared state may change during the call."""
        await give_way()
        self._ends = self._monotonic() + self._seconds


async def in_steps[T](steps: Generator[None, None, T], turn: Turn) -> T:
    """Runs a computation that yields often, and returns its result. Other tasks run whenever `turn` is over.

    This delays them less than a thread does, which takes the GIL at each of their system calls.
    """
    async with _limiter(_IN_STEPS, _MAX_IN_STEPS):
        while True:
            try:
                next(steps)
            except StopIteration as stop:
                return cast(T, stop.value)
            if turn.is_over:
                await turn.pass_on()


def _limiter(variable: trio.lowlevel.RunVar[trio.CapacityLimiter], capacity: int) -> trio.CapacityLimiter:
    try:
        return variable.get()
    except LookupError:
        variable.set(trio.CapacityLimiter(capacity))
        return variable.get()


async def in_limited_thread[T](function: Callable[[], T]) -> T:
    """Runs a computation that may need much memory, like in_thread(). Only a few of them run at a time."""
    async with _limiter(_LIMITED_THREADS, _MAX_LIMITED_THREADS):
        return await in_thread(function)


async def in_thread[T](function: Callable[[], T]) -> T:
    """Runs a long computation that touches no shared state in a thread, while the event loop continues."""
    # Return an error as a value. Raised through Trio, it would form a reference cycle that keeps buffers alive.
    results: list[outcome.Outcome[T]] = []
    with SHORT_TURNS:
        await trio.to_thread.run_sync(lambda: results.append(outcome.capture(function)))
    if isinstance(results[0], outcome.Error):
        raise cast(outcome.Error, results.pop()).error
    return results.pop().unwrap()


async def compute[T](function: Callable[[], T], entry_count: int) -> T:
    """Runs `function` inline, or in a thread if `entry_count`, the number of entries it processes, exceeds `MANY`."""
    return await in_thread(function) if entry_count > MANY else function()


def compute_or_return[T](function: Callable[[], T], entry_count: int) -> NowOrLater[T]:
    """Returns the result of `function`.

    If `entry_count` exceeds MANY, returns a coroutine that runs it in a thread instead.
    """
    return in_thread(function) if entry_count > MANY else function()


def up_to_many(counts: Iterable[int]) -> int:
    """Sums `counts` to decide whether work needs a thread. Stops as soon as the sum exceeds the threshold, `MANY`."""
    total = 0
    for count in counts:
        total += count
        if total > MANY:
            break
    return total


async def at_once() -> None:
    """Does nothing. Use it where an awaitable is required but there is nothing to wait for."""
