"""One run of a pytest test: its three phases and its time limit."""

import asyncio
import gc
import inspect
import re
import sys
import traceback
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial, wraps
from math import inf
from typing import Any, Literal

import pytest
import trio

from pykbroker.system.alarm import Alarm
from pykbroker.testing.aio import AsyncFace, awaitable
from pykbroker.testing.loop_thread import running_loop
from pykbroker.testing.shake.run_brokers import RunBrokers
from pykbroker.text.words import duration
from pykbroker.workbench.admin import shaken_waits
from pykbroker.workbench.shake.observation.damage import Damage
from pykbroker.workbench.shake.program_errors import with_program_errors
from pykbroker.workbench.shake.runs.operations import MishapState

Phase = Literal["setup", "call", "teardown"]
_SETTLING_SECONDS = 8.0  # the longest time that the waits of a run spend on settle_after_mishap()
_THREAD_CRASH = re.compile(r'Exception in thread .*File "[^\n]+", line \d+.*?\n(\w[^\n]*)', re.DOTALL)


class ItemRun:
    """Only a test's first run has no `time_limit`. A call that is older than `stuck_after` ends if it is stuck."""

    def __init__(
        self, item: pytest.Function, brokers: RunBrokers, time_limit: float | None = None, stuck_after: float = inf
    ) -> None:
        self.item, self.brokers = item, brokers
        self.is_first = time_limit is None
        self._time_limit, self._stuck_after = time_limit, stuck_after
        self._is_ending_trio = self._is_hanging = False
        self._task: asyncio.Task[Any] | None = None  # of an asyncio test, while it runs
        self._why_stuck: str | None = None
        self.alarm = Alarm(self._end, self._is_stuck)
        self._phase: Phase = "setup"
        self.reports: dict[Phase, pytest.TestReport] = {}
        self.calls: dict[Phase, pytest.CallInfo[None]] = {}
        self.warnings: list[str] = []
        self.has_subtests = self.has_fixed_port = self.is_replay = False
        self.old_listeners: list[dict[str, str]] = []  # the next brokers that start get these ports
        self.cause: str | None = None  # the type and the place of the first exception
        self._exceptions: list[str] = []  # the messages of all, without the source that a traceback quotes

    @property
    def failure(self) -> pytest.TestReport | None:
        return next((report for report in self.reports.values() if report.failed), None)

    @property
    def passed(self) -> bool:
        return self.failure is None

    @property
    def seconds(self) -> float:
        return sum(report.duration for report in self.reports.values())

    @property
    def state(self) -> MishapState | None:
        return self._observed()[0]

    @property
    def damage(self) -> Sequence[Damage]:
        return self._observed()[1]

    def _observed(self) -> tuple[MishapState | None, Sequence[Damage]]:
        brokers, reports = self.brokers, self.reports.values()
        captured = (text for each in reports for title, text in each.sections if title.startswith("Captured"))
        damage, output = [each for seen in brokers.seen for each in seen.damage], [*self._exceptions, *captured]
        return with_program_errors(brokers.state, damage, brokers.service, self.error or "", "\n\n".join(output))

    @property
    def error(self) -> str | None:
        """The exception of a thread comes first, because the test fails only after it."""
        if thread := next(filter(None, map(_THREAD_CRASH.search, self.warnings)), None):
            return thread[1]
        crash = getattr(self.failure.longrepr if self.failure else None, "reprcrash", None)
        return crash.message.splitlines()[0] if crash and crash.message else None

    def watching(self) -> AbstractContextManager[None]:
        """Returns the context in which the time limit applies."""
        return nullcontext() if self.is_first else self.alarm.watching()

    def set_up_and_call(self) -> None:
        if self._run_phase("setup", partial(self.item.ihook.pytest_runtest_setup, item=self.item)).passed:
            self._run_phase("call", self._call)

    def tear_down(self, next_item: pytest.Item | None) -> None:
        """Tears down the test, and all wider scopes that `next_item` does not need."""
        try:
            hook = self.item.ihook.pytest_runtest_teardown
            self._run_phase("teardown", partial(hook, item=self.item, nextitem=next_item))
        finally:
            self.item.funcargs = {}  # a client that is never closed disconnects when its last reference goes

    def tear_down_more(self, copy: pytest.Function, next_item: pytest.Item | None) -> None:
        """Ends a class, module or session that tear_down() has kept, and adds the outcome to its report.

        Plugins expect a setup before each teardown, so a `copy` of the test goes through both, without its fixtures.
        """
        vars(copy).update(setup=lambda: None, teardown=lambda: None)

        def both() -> None:
            try:
                copy.ihook.pytest_runtest_setup(item=copy)
            except pytest.skip.Exception:  # a skipif marker, which the test's own report has
                pass
            finally:
                copy.ihook.pytest_runtest_teardown(item=copy, nextitem=next_item)

        self.add_to_teardown(copy, both)

    def add_to_teardown(self, copy: pytest.Function, work: Callable[[], None]) -> None:
        self._attempt(copy, "setup", lambda: None)  # pytest-rerunfailures crashes unless a setup was reported
        teardown, (call, more) = self.reports["teardown"], self._attempt(copy, "teardown", work)
        teardown.sections += more.sections
        teardown.duration += more.duration
        if more.failed and not teardown.failed:
            teardown.outcome, teardown.longrepr, self.calls["teardown"] = "failed", more.longrepr, call

    def release_frames(self) -> None:
        """Frees the variables of a failed run. Its unclosed clients would otherwise reconnect during later runs."""
        if self.passed or self.is_first or self.is_replay:  # pytest shows the last two, and may debug them
            return
        self.item.funcargs = {}
        self.calls.clear()
        for name in ("last_type", "last_value", "last_traceback", "last_exc"):  # pytest sets them for debuggers
            vars(sys).pop(name, None)
        with warnings.catch_warnings(action="ignore", category=ResourceWarning):  # the failure has skipped the close()
            gc.collect()

    def _call(self) -> None:
        """Calls the test, and lets the clients settle while its fixtures still run the application."""
        __tracebackhide__ = True
        try:
            with self._settling_in_event_loop():
                self.item.ihook.pytest_runtest_call(item=self.item)
        except (Exception, pytest.fail.Exception):
            if self.brokers.step is not None and not self._is_hanging:
                self.brokers.settle()
            raise
        self.brokers.settle()

    @contextmanager
    def _settling_in_event_loop(self) -> Iterator[None]:
        """Makes an async test settle before it returns, because the tasks of its fixtures run only until then."""
        test = self.item.obj
        if not ((self.brokers.seen or not self.is_first) and inspect.iscoroutinefunction(test)):
            yield
            return

        @wraps(test)
        async def settled(*arguments: Any, **named: Any) -> Any:
            __tracebackhide__ = True
            settle = partial(awaitable(RunBrokers.settle), AsyncFace(self.brokers))
            self._task = asyncio.current_task() if running_loop() == "asyncio" else None
            try:
                result = await test(*arguments, **named)
            except asyncio.CancelledError as error:
                if self._is_hanging:
                    raise pytest.fail.Exception(self._hanging).with_traceback(error.__traceback__) from None
                raise
            except Exception:
                if self.brokers.step is not None:
                    await settle()
                raise
            finally:
                self._task = None
            await settle()
            return result

        self.item.obj = settled
        try:
            yield
        finally:
            self.item.obj = test

    def _run_phase(self, phase: Phase, work: Callable[[], None]) -> pytest.TestReport:
        self.calls[phase], self.reports[phase] = call, report = self._attempt(self.item, phase, work)
        if report.failed and self.is_first:
            self.item.ihook.pytest_exception_interact(node=self.item, call=call, report=report)  # for --pdb
        return report

    def _attempt(
        self, item: pytest.Function, phase: Phase, work: Callable[[], None]
    ) -> tuple[pytest.CallInfo[None], pytest.TestReport]:
        def limited() -> None:
            try:
                with self.alarm.after(self._limit):
                    work()
            except trio.TrioInternalError:
                if not self._is_ending_trio:
                    raise
                failure = self._hanging
            except BaseException:  # keeps every real exception from the next clause
                raise
            except:  # noqa: E722  # confluent-kafka's KafkaError is no BaseException, so pytest cannot catch it
                _, error, frames = sys.exc_info()
                failure = "".join([f"{error}\n", *traceback.format_tb(frames, -3)])
                traceback.clear_frames(frames)  # ends the hook wrappers of pytest, which have missed it too
            else:
                return
            pytest.fail(failure, pytrace=False)

        self._phase, self._why_stuck = phase, None
        call = pytest.CallInfo[None].from_call(limited, phase, reraise=(pytest.exit.Exception, KeyboardInterrupt))
        report: pytest.TestReport = item.ihook.pytest_runtest_makereport(item=item, call=call)
        crash, error = getattr(report.longrepr, "reprcrash", None), call.excinfo
        self._exceptions += traceback.format_exception(error.value, limit=0) if error and not self.is_first else ()
        # Unrelated bugs end at the same timeout, so its place is no cause.
        if self.passed and crash and error and not (self._is_hanging or error.errisinstance(TimeoutError)):
            self.cause = f"{error.typename} at {crash.path}:{crash.lineno}"
        return call, report

    @property
    def _limit(self) -> float:
        if self._time_limit is None:
            return inf
        return self._time_limit + self.brokers.delay + shaken_waits.RECOVERY_SECONDS + _SETTLING_SECONDS

    def _is_stuck(self, age: float) -> bool:
        is_old = self._phase == "call" and age >= self._stuck_after + self.brokers.delay
        if self._phase != "teardown" and (reason := self.brokers.why_to_end()):
            self._why_stuck = reason
        elif is_old and (reason := self.brokers.why_stuck()):
            self._why_stuck = f"the run was ended because no client made progress: {reason}"
        return self._why_stuck is not None

    def _end(self) -> None:
        """Ends the code that hangs. The alarm calls it between any two instructions of the main thread."""
        __tracebackhide__ = True
        if "pydevd" in sys.modules:  # the debugger of an IDE may be waiting at a breakpoint
            return
        self._is_hanging = True
        if (task := self._task) is not None:
            # An exception in the loop would leave the test's task pending, and its clients open, during the teardown.
            self._task = None
            task.get_loop().call_soon_threadsafe(task.cancel)
        elif trio.lowlevel.in_trio_run() and trio.lowlevel.currently_ki_protected() and not self._is_ending_trio:
            # An exception in Trio's scheduler would break all later Trio tests. One in a callback cancels every task.
            self._is_ending_trio = True
            trio.lowlevel.current_trio_token().run_sync_soon(self._fail_as_hanging)
        else:
            self._fail_as_hanging()

    def _fail_as_hanging(self) -> None:
        __tracebackhide__ = True
        pytest.fail(self._hanging, pytrace=not self._is_ending_trio)

    @property
    def _hanging(self) -> str:
        return self._why_stuck or f"the run was ended at its time limit of {duration(self._limit)}"
