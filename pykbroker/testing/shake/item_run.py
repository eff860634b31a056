"""One run of a pytest test: its three phases, its broker and its time limit."""

import gc
import sys
import warnings
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from functools import partial
from math import inf
from typing import Any, Literal

import pytest
import trio

from pykbroker.admin import shaken_waits
from pykbroker.node.shared_server import BrokerFailure
from pykbroker.shake import operations
from pykbroker.shake.operations import MishapState
from pykbroker.shake.plan import MishapPlan, plan_mishaps
from pykbroker.shake.run import prepare_shaken_run
from pykbroker.system.alarm import Alarm
from pykbroker.testing.kafka_broker import KafkaBroker
from pykbroker.testing.link import method
from pykbroker.text.words import duration

Phase = Literal["setup", "call", "teardown"]
_SETTLING_SECONDS = 8.0  # the longest time that the waits of a run spend on settle_after_mishap()


class ItemRun:
    """A clean run if `time_limit` is None. Otherwise the run has the waits of a shaken run, and perhaps a mishap."""

    def __init__(
        self,
        item: pytest.Function,
        mishap: str | None = None,
        time_limit: float | None = None,
        leave_out: Sequence[str] = (),
    ) -> None:
        self.item = item
        self.mishap = mishap
        self.is_clean = time_limit is None
        self._time_limit = time_limit
        self._leave_out = list(leave_out)
        self._extra_seconds = 0.0
        self._is_ending_trio = False
        self.alarm = Alarm(self._end)
        self.reports: dict[Phase, pytest.TestReport] = {}
        self.calls: dict[Phase, pytest.CallInfo[None]] = {}
        self.warnings: list[str] = []
        self.brokers = 0
        self.is_port_fixed = False
        self.has_subtests = False
        self.plan: MishapPlan | None = None
        self.no_plan = "it started no broker"  # the reason, if `plan` is None
        self.state: MishapState | None = None

    @property
    def failure(self) -> pytest.TestReport | None:
        return next((report for report in self.reports.values() if report.failed), None)

    @property
    def passed(self) -> bool:
        return self.failure is None

    @contextmanager
    def using(self, broker: KafkaBroker, options: Mapping[str, Any]) -> Iterator[None]:
        """Prepares a broker that has just started, and reads the outcome from it before it closes."""
        self.brokers += 1
        self.is_port_fixed |= bool(options.get("port"))
        if self.brokers > 1:
            if self.mishap is not None:
                pytest.fail("mishap= needs a test with one broker of its own, but this test has several", pytrace=False)
            yield
        elif self.is_clean:
            method(operations.watch_for_mishaps)(broker)
            yield
            try:
                self.plan = method(plan_mishaps)(broker, self._leave_out)
            except BrokerFailure:
                raise
            except RuntimeError as error:  # the test has closed its broker
                self.no_plan = str(error)
        else:
            delay = method(prepare_shaken_run)(broker, self.mishap)
            self._extra_seconds = delay + shaken_waits.RECOVERY_SECONDS + _SETTLING_SECONDS
            yield
            if self.mishap is not None:
                self.state = method(operations.mishap_state)(broker)

    def run(self, next_item: pytest.Item | None, *, calls_test: bool = True) -> None:
        """Sets the test up, calls it, and tears down all that `next_item` does not need. Logs no report."""
        try:
            with nullcontext() if self.is_clean else self.alarm.watching():
                if self._run_phase("setup").passed and calls_test:
                    self._run_phase("call")
                self._run_phase("teardown", nextitem=next_item)
        finally:
            self.item.funcargs = {}  # a client that is never closed disconnects when its last reference goes

    def release_frames(self) -> None:
        """Frees the variables of a failed run. Its unclosed clients would otherwise reconnect during later runs."""
        self.calls.clear()
        for name in ("last_type", "last_value", "last_traceback", "last_exc"):  # pytest sets them for debuggers
            vars(sys).pop(name, None)
        with warnings.catch_warnings(action="ignore", category=ResourceWarning):  # the failure has skipped the close()
            gc.collect()

    def _run_phase(self, phase: Phase, **arguments: pytest.Item | None) -> pytest.TestReport:
        item = self.item
        hook = partial(getattr(item.ihook, f"pytest_runtest_{phase}"), item=item, **arguments)

        def limited() -> None:
            try:
                with self.alarm.after(self._limit):
                    hook()
            except trio.TrioInternalError:
                if not self._is_ending_trio:
                    raise
            else:
                return
            self._fail_as_hanging()

        call = pytest.CallInfo[None].from_call(limited, phase, reraise=(pytest.exit.Exception, KeyboardInterrupt))
        report: pytest.TestReport = item.ihook.pytest_runtest_makereport(item=item, call=call)
        self.calls[phase], self.reports[phase] = call, report
        if report.failed and self.is_clean:
            item.ihook.pytest_exception_interact(node=item, call=call, report=report)  # for --pdb
        return report

    @property
    def _limit(self) -> float:
        return inf if self._time_limit is None else self._time_limit + self._extra_seconds

    def _end(self) -> None:
        """Ends the code that hangs. The alarm calls it between any two instructions of the main thread."""
        __tracebackhide__ = True
        if "pydevd" in sys.modules:  # the debugger of an IDE may be waiting at a breakpoint
            return
        if trio.lowlevel.in_trio_run() and trio.lowlevel.currently_ki_protected() and not self._is_ending_trio:
            # An exception in Trio's scheduler would break all later Trio tests. One in a callback cancels every task.
            self._is_ending_trio = True
            trio.lowlevel.current_trio_token().run_sync_soon(self._fail_as_hanging)
        else:
            self._fail_as_hanging()

    def _fail_as_hanging(self) -> None:
        __tracebackhide__ = True
        pytest.fail(f"the test hangs, so it was ended after {duration(self._limit)}", pytrace=not self._is_ending_trio)
