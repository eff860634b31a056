"""A Trio event loop in its own thread. A test calls it from another thread, which may run its own loop."""

import logging
import math
import sys
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from contextvars import Context
from typing import Any

import trio

from pykbroker.broker.config import loggers
from pykbroker.testing.monkey_patching import Signal, patching_library

WORKERS_TIMEOUT = 5.0  # seconds to wait for worker threads whose task was cancelled
PATCHED_TIMEOUT = 5.0  # seconds that stop() waits in a process that was patched after the start
PAUSE_TIMEOUT = 5.0  # seconds that pause() waits for a busy loop
PAUSE_WORKERS_TIMEOUT = 1.0  # the part of PAUSE_TIMEOUT spent waiting for worker threads


class LoopThread:
    """Runs a Trio event loop in its own thread. Call start() once. Other threads may then call run() until stop()."""

    def __init__(self, clock: trio.abc.Clock | None = None) -> None:
        self._clock = clock
        self.context = Context()  # all tasks inherit the variables that are set here before start()
        self.explain_failure: Callable[[str], str] = str  # the owner may add its advice to the message
        self._ready: Future[None] = Future()
        self._failure: BaseException | None = None
        self._token: trio.lowlevel.TrioToken
        self._is_over = Signal()
        self.nursery: trio.Nursery  # for tasks that live as long as the loop; use it in the loop's thread

    def start(self) -> None:
        """Starts the loop. Raises OSError if the process is out of file descriptors."""
        # Trio caches idle threads for a few seconds, which saves the next test a tenth of its broker's start time.
        trio.lowlevel.start_thread_soon(self._run, lambda _: self._is_over.set(), name="pykbroker")
        self._ready.result()

    def stop(self) -> None:
        """Cancels all tasks and waits for them to finish. Raises RuntimeError if a task has crashed the loop."""
        with suppress(trio.RunFinishedError):
            self._token.run_sync_soon(self.nursery.cancel_scope.cancel)
        # After a late patching, Trio's next worker thread is a greenlet, which blocks the loop's thread.
        library = patching_library()
        if not self._is_over.wait(PATCHED_TIMEOUT if library else math.inf):
            logging.getLogger("pykbroker.testing").warning(
                "A KafkaBroker could not be stopped, because %s patched this process after its start", library
            )
        if self._failure is not None:
            raise self._ended() from self._failure

    def pause(self) -> Callable[[], None]:
        """Blocks the loop between two steps, and returns the function that resumes it."""
        paused, resumed = Signal(), Signal()

        async def block() -> None:
            try:
                # A worker may be importing a module, and its import lock would stay held in a forked child.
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
            self.context.run(lambda: trio.run(self._main, clock=self._clock))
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
        return RuntimeError(self.explain_failure(f"this KafkaBroker has crashed: {self._failure!r}"))

    def run[T](self, work: Callable[..., Awaitable[T]], *arguments: Any) -> T:
        """Runs `work` on the loop, and returns its result or raises its exception.

        Ctrl-C cancels it. Raises RuntimeError if the loop stops first.
        """
        done: Future[T] = Future()
        scope = trio.CancelScope()

        async def task() -> None:
            with scope:
                try:
                    done.set_result(await work(*arguments))
                except Exception as error:
                    done.set_exception(error)
                finally:
                    done.cancel()  # does nothing if a result or exception is set

        def begin() -> None:
            if self.nursery.cancel_scope.cancel_called:
                done.cancel()
            else:
                self.nursery.start_soon(task)

        try:
            self._token.run_sync_soon(begin)
            return done.result()
        except CancelledError, trio.RunFinishedError:
            self._is_over.wait()
            raise self._ended() from self._failure
        finally:
            if not done.done():
                with suppress(trio.RunFinishedError):
                    self._token.run_sync_soon(scope.cancel)


async def _wait_for_workers() -> None:
    """Waits for abandoned worker threads, so that a recovery or copy does not write into a folder being deleted."""
    workers = trio.to_thread.current_default_thread_limiter()
    if workers.borrowed_tokens:
        workers.total_tokens = 1  # With a limit of one token, acquire() succeeds only after every worker has returned.
        with trio.move_on_after(WORKERS_TIMEOUT):
            await workers.acquire()


def running_loop() -> str:
    """Returns "asyncio" or "trio" if that event loop is running in this thread, otherwise an empty string."""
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
