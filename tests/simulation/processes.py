"""Runs simulated processes. Each has its own greenlet and Trio loop, so only one runs at a time.

A process runs until its loop is idle. The scheduler then advances the time to the next event. A killed process never
runs again, so none of its cleanup code can hide the effects of a crash.
"""

import heapq
import sys
from collections import deque
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from math import inf
from typing import Any

import outcome
import trio
from greenlet import greenlet
from trio._core._run import GLOBAL_RUN_CONTEXT

from pykbroker.broker.node.loop_clock import LoopClock
from pykbroker.clock import SystemClock

START = 1000.0  # not 0, which the broker uses for "never"
_TIMER_LAG = 0.00001  # a real timer never fires exactly at its deadline
# A loop that is never idle pauses after this many iterations, as if they had taken _BUSY_SECONDS.
_MAX_BUSY_ITERATIONS = 100
_BUSY_SECONDS = 0.005


class Scheduler:
    def __init__(self) -> None:
        self.now = START
        self.running: Process
        self.ready: deque[Process] = deque()
        self.processes: list[Process] = []  # a greenlet would run its cleanup code if it were collected
        self._events: list[tuple[float, int, Callable[[], None]]] = []
        self._numbers = count()

    def at(self, time: float, action: Callable[[], None]) -> None:
        """Plans `action`, which may run in any process. It must not call Trio."""
        heapq.heappush(self._events, (time, next(self._numbers), action))

    def next_process(self) -> Process:
        """Advances the time until a process can run, and returns that process."""
        while True:
            while not self.ready:
                time, _, action = heapq.heappop(self._events)
                self.now = max(self.now, time)
                action()
            process = self.ready.popleft()
            process.is_queued = False
            if process.is_alive and not process.is_suspended:
                self.running = process
                return process

    def run(self, name: str, host: str, main: Callable[[], Awaitable[Any]]) -> Any:
        """Runs the first process, and returns its result. All other processes then stay blocked."""

        def run() -> Any:
            first = Process(self, name, host, main)
            self.next_process().greenlet.switch()
            return first.result.unwrap()

        with ThreadPoolExecutor(1) as thread:  # in the main thread, each Trio loop would install signal handlers
            return thread.submit(run).result()


class Process(LoopClock, trio.abc.Instrument):
    """A process, which is also the clock of its Trio loop. It starts when the running process is next idle."""

    def __init__(self, scheduler: Scheduler, name: str, host: str, main: Callable[[], Awaitable[Any]]) -> None:
        super().__init__()
        self.name, self.host = name, host
        self.is_alive, self.is_suspended, self.is_queued = True, False, False
        self.result: outcome.Outcome[Any] | None = None  # None while it runs, and if it was killed
        self.disk_delay = 0.0  # the mean number of seconds that a slow disk adds to the work of a thread
        self.on_exit: list[Callable[[], None]] = []
        self.greenlet = greenlet(lambda: self._run(main))
        self._scheduler = scheduler
        self._inbox: list[Callable[[], None]] = []
        self._alarm = inf
        self._busy_iterations = 0
        self._is_exiting = False
        scheduler.processes.append(self)
        self.wake()

    # What other processes and events do to this one

    def wake(self, action: Callable[[], None] | None = None) -> None:
        """Makes the process run soon, and call `action` in its Trio loop."""
        if action is not None:
            self._inbox.append(action)
        if not self.is_queued:
            self.is_queued = True
            self._scheduler.ready.append(self)

    def suspend(self) -> None:
        self.is_suspended = True

    def resume(self) -> None:
        self.is_suspended = False
        self.wake()

    def kill(self) -> None:
        """Ends the process. If it kills itself, this call never returns."""
        if self.is_alive:
            self._end()
        if self._scheduler.running is self:
            self._give_up_turn()

    async def call(self, function: Callable[[], Awaitable[Any]]) -> Any:
        """Runs `function` in this process for a task of another. Raises ProcessLookupError if this one ends first."""
        caller, results, is_done = self._scheduler.running, [], trio.Event()

        async def run() -> None:
            results.append(await outcome.acapture(function))
            notify()

        def notify() -> None:
            caller.wake(is_done.set)

        if self.is_alive:
            self.on_exit.append(notify)
            self.wake(lambda: trio.lowlevel.spawn_system_task(run))
            await is_done.wait()
            self.on_exit.remove(notify)
        if not results or not self.is_alive:
            raise ProcessLookupError(self.name)
        return results[0].unwrap()

    # Trio's hooks

    def deadline_to_sleep_time(self, deadline: float) -> float:
        if not self._is_exiting:  # Trio's own shutdown waits for a real socket
            self._busy_iterations = 0
            self._sleep(super().deadline_to_sleep_time(deadline))
        return 0

    def before_io_wait(self, timeout: float) -> None:
        self._busy_iterations += 1
        if self._busy_iterations > _MAX_BUSY_ITERATIONS:
            self._busy_iterations = 0
            self._sleep(_BUSY_SECONDS)

    # The greenlet

    def _run(self, main: Callable[[], Awaitable[Any]]) -> None:
        async def run_main() -> Any:
            try:
                return await main()
            finally:
                self._is_exiting = True

        _leave_out(0.0)
        self.result = outcome.capture(trio.run, run_main, clock=self, instruments=[self])
        self._end()
        if self is not self._scheduler.processes[0]:
            self._give_up_turn()

    def _end(self) -> None:
        self.is_alive = False
        for action in list(self.on_exit):
            action()

    def _sleep(self, seconds: float) -> None:
        if not self._inbox:
            alarm = self._scheduler.now + max(seconds, 0) + _TIMER_LAG
            if alarm < self._alarm:  # after an earlier alarm, the loop finds nothing to do and sleeps again
                self._alarm = alarm
                self._scheduler.at(alarm, self._ring)
            self._give_up_turn()
        actions, self._inbox = self._inbox, []
        for action in actions:
            action()

    def _ring(self) -> None:
        if self._alarm <= self._scheduler.now:
            self._alarm = inf
            self.wake()

    def _give_up_turn(self) -> None:
        """Runs other processes until it is this one's turn. They share Trio's thread-local state and SystemClock."""
        if (following := self._scheduler.next_process()) is self:
            return
        trio_state, hooks, left_out = dict(vars(GLOBAL_RUN_CONTEXT)), sys.get_asyncgen_hooks(), SystemClock.left_out
        vars(GLOBAL_RUN_CONTEXT).clear()
        following.greenlet.switch()
        vars(GLOBAL_RUN_CONTEXT).update(trio_state)
        sys.set_asyncgen_hooks(*hooks)
        _leave_out(left_out)


def _leave_out(seconds: float) -> None:
    """Sets the time for which the running process has been suspended."""
    if SystemClock.left_out != seconds:
        SystemClock.left_out = seconds
        SystemClock.follow(None)
