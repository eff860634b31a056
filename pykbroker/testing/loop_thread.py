"""An event loop in a thread of its own. Tests call from theirs, on which their own loop may run."""

import sys
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from typing import Any, TypeVar

import trio

from pykbroker.config import loggers
from pykbroker.testing.monkey_patching import Signal

T = TypeVar("T")
WORKERS_TIMEOUT = 5.0  # seconds for worker threads that go on after their task is cancelled
PAUSE_TIMEOUT = 5.0  # seconds that pause() waits for a busy loop
PAUSE_WORKERS_TIMEOUT = 1.0  # seconds of these that it waits for the loop's worker threads


class LoopThread:
    """start() once, then run() from any other threads, until stop()."""

    def __init__(self, clock: trio.abc.Clock | None = None) -> None:
        self._clock = clock
        self._ready: Future[None] = Future()
        self._failure: BaseException | None = None
        self._token: trio.lowlevel.TrioToken
        self._is_over = Signal()
        self.nursery: trio.Nursery  # for tasks that live as long as the loop; use it in the loop's thread

    def start(self) -> None:
        """Raises OSError where the process has no descriptors left for a loop."""
        # Trio keeps an idle thread for some seconds, which spares the next test a tenth of its broker's start.
        trio.lowlevel.start_thread_soon(self._run, lambda _: self._is_over.set(), name="pykbroker")
        self._ready.result()

    def stop(self) -> None:
        """Cancels all tasks and waits for their end. Raises RuntimeError if a task has crashed the loop."""
        with suppress(trio.RunFinishedError):
            self._token.run_sync_soon(self.nursery.cancel_scope.cancel)
        self._is_over.wait()
        if self._failure is not None:
            raise self._ended() from self._failure

    def pause(self) -> Callable[[], None]:
        """Blocks the loop between two steps, and returns the function that resumes it."""
        paused, resumed = Signal(), Signal()

        async def block() -> None:
            try:
                # A worker may be importing a module, whose lock would stay taken in a forked child.
                with trio.move_on_after(PAUSE_WORKERS_TIMEOUT):
                    while trio.to_thread.current_default_thread_limiter().borrowed_tokens:  # noqa: ASYNC110
                        await trio.sleep(0.001)
            finally:
                paused.set()
            resumed.wait()

        def begin() -> None:
            if self.nursery.cancel_scope.cancel_called:
                paused.set()
            else:
                self.nursery.start_soon(block)

        try:
            with suppress(trio.RunFinishedError):
                self._token.run_sync_soon(begin)
                paused.wait(PAUSE_TIMEOUT)
        except BaseException:
            resumed.set()
            raise
        return resumed.set

    def _run(self) -> None:
        try:
            trio.run(self._main, clock=self._clock)
        except BaseException as error:  # start(), run() and stop() raise it in the test's thread
            self._failure = error
            if not self._ready.done():
                self._ready.set_exception(error)
        finally:
            loggers.restore(threading.current_thread())

    async def _main(self) -> None:
        try:
            async with trio.open_nursery() as self.nursery:
                self._token = trio.lowlevel.current_trio_token()
                self._ready.set_result(None)
                await trio.sleep_forever()
        finally:
            await _wait_for_workers()

    def _ended(self) -> RuntimeError:
        if self._failure is None:
            return RuntimeError("this KafkaBroker was closed before the call had finished")
        return RuntimeError(f"this KafkaBroker has crashed: {self._failure!r}")

    def run(self, work: Callable[..., Awaitable[T]], *arguments: Any) -> T:
        """Returns or raises what `work` does on the loop; Ctrl-C cancels it. Raises RuntimeError if the loop ends."""
        done: Future[T] = Future()
        scope = trio.CancelScope()

        async def task() -> None:
            with scope:
                try:
                    done.set_result(await work(*arguments))
                except Exception as error:
                    done.set_exception(error)
                finally:
                    done.cancel()  # without effect once there is an outcome

        def begin() -> None:
            if self.nursery.cancel_scope.cancel_called:
                done.cancel()
            else:
                self.nursery.start_soon(task)

        try:
            self._token.run_sync_soon(begin)
            return done.result()
        except (CancelledError, trio.RunFinishedError):
            self._is_over.wait()
            raise self._ended() from self._failure
        finally:
            if not done.done():
                with suppress(trio.RunFinishedError):
                    self._token.run_sync_soon(scope.cancel)


async def _wait_for_workers() -> None:
    """A recovery or a copy that was abandoned in its thread must not write into a folder that is being removed."""
    workers = trio.to_thread.current_default_thread_limiter()
    if workers.borrowed_tokens:
        workers.total_tokens = 1  # which is free only when every worker has returned
        with trio.move_on_after(WORKERS_TIMEOUT):
            await workers.acquire()


def running_loop() -> str:
    """Of this thread: "asyncio", "trio" or "" for none. Whoever blocks it hangs what runs on it."""
    if "trio" in sys.modules and trio.lowlevel.in_trio_run():
        return "trio"
    if "asyncio" in sys.modules:
        import asyncio

        try:
            asyncio.get_running_loop()
        except RuntimeError:
            return ""
        return "asyncio"
    return ""
