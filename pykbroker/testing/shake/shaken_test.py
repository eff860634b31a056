"""Makes the runs of one pytest test.

The first run is the one that pytest would make. If it has used a shared broker, the other runs wait until no later
test needs that broker. Each of them then gets new instances of the fixtures that start a broker.
"""

import threading
import warnings
from collections.abc import Iterable, Iterator
from dataclasses import replace
from math import inf

import pytest

from pykbroker.testing.failure_report import broker_in
from pykbroker.testing.kafka_broker import KafkaBroker
from pykbroker.testing.link import Face
from pykbroker.testing.running import RUNNING
from pykbroker.testing.shake import internals
from pykbroker.testing.shake.held_reports import TALLY, send_copies
from pykbroker.testing.shake.item_run import ItemRun
from pykbroker.testing.shake.markers import Marked
from pykbroker.testing.shake.outcome import failed_so_far, show_failures, show_replay
from pykbroker.testing.shake.own_clients import own_clients
from pykbroker.testing.shake.run_brokers import RunBrokers
from pykbroker.testing.shake.stage import Stage, Uses
from pykbroker.workbench.shake.judge import judge
from pykbroker.workbench.shake.loss_check.judge import judge_loss
from pykbroker.workbench.shake.observation.baseline import Baseline
from pykbroker.workbench.shake.runs.plan import NO_CLIENT
from pykbroker.workbench.shake.runs.steps import Step, drive, stuck_after, time_limit
from pykbroker.workbench.shake.runs.tally import Tally, tally_of
from pykbroker.workbench.shake.runs.target import split_broker
from pykbroker.workbench.shake.runs.verdict import Verdict
from pykbroker.workbench.shake.wording import FAILS_ANYWAY

TIMEOUT = pytest.StashKey[float]()  # the test's limit from pytest-timeout
NOT_SHAKEN = pytest.StashKey[str]()  # a reason that is known before the first run has ended
_STOPPED = "pytest stopped before it was {}"
_WORKER_STOPPED = "its worker stopped before it was {}"
_REPEATED = "it failed on a healthy Kafka, and another plugin has repeated it"
_ASSUMED_CLEAN_SECONDS = 6.0  # for the time limit of a replay that has no clean run


class ShakenTest:
    def __init__(self, item: pytest.Function, marked: Marked, stage: Stage) -> None:
        self.item, self._marked, self._stage = item, marked, stage
        self._template = internals.Template(item)
        leave_out = [*stage.selection.leave_out, *marked.leave_out]
        self._selection = stage.selection._replace(leave_out=leave_out, marked_service=marked.service)
        self._shown = ItemRun(item, RunBrokers(self._selection, None))  # the run whose reports pytest gets
        self._shared: list[Face] = []  # the brokers of the first run that outlive the test
        self._kept: list[Face] = []  # those of them that no teardown closes
        self._started: list[Face] = []  # by the first run
        self._listeners: list[dict[str, str]] = []  # of the shared brokers that fixtures start
        self._has_same_ports = False
        self._more_runs = self._logged_findings = 0
        self._baselines: list[Baseline | None] = []
        self._verdict: Verdict[ItemRun] | None = None  # None for a test that is not counted
        self._note: str | None = None
        self._is_torn_down = False
        self.needs_runs = False

    @property
    def has_failed(self) -> bool:
        return not self._shown.passed

    @property
    def is_shared(self) -> bool:
        return bool(self._shared)

    @property
    def is_bound_to_module(self) -> bool:
        """Whether the import of the test's module has started its shared brokers. That module may close them too."""
        return not self.needs_new_fixtures and all(RUNNING.get(each) == str(self.item.path) for each in self._shared)

    @property
    def needs_new_fixtures(self) -> bool:
        return any(broker in self._stage.of_fixtures for broker in self._shared)

    def run_first(self, next_item: pytest.Item | None, *, keeps_scopes: bool) -> None:
        """Runs the test as pytest would. Wider scopes are kept if it has used a broker, or if `keeps_scopes`."""
        item, marked, stage, run = self.item, self._marked, self._stage, self._shown
        if marked.mishap is not None and not RUNNING:
            stop_timer(item)
            self._replay(marked.mishap, self._limit(_ASSUMED_CLEAN_SECONDS))
            return
        uses, stage.elsewhere.reason = Uses(list(RUNNING)), None
        with stage.showing(run, uses, is_recording=marked.shake and marked.mishap is None):
            run.set_up_and_call()
            names_broker = any(map(broker_in, internals.arguments_of(item)))
            is_done = not (keeps_scopes or uses.started or uses.used() or marked.mishap)
            run.tear_down(next_item if is_done else self._template.keeping(-1))
            self._is_torn_down = is_done
            self._finish(run)
        stage.longest_setup = max(stage.longest_setup, run.reports["setup"].duration)
        self._shared, self._started = uses.used(), uses.started
        replaced = [each for each in self._shared if each in stage.of_fixtures and isinstance(each, KafkaBroker)]
        self._listeners = [broker.listeners for broker in replaced]
        has_own = any(broker not in RUNNING or broker not in stage.of_fixtures for broker in uses.started)
        if self._shared or has_own or marked.mishap:
            reason = item.stash.get(NOT_SHAKEN, None) or self._why_not_shaken(run)
            self._verdict, self.needs_runs = self._not_shaken(reason), reason is None
        elif reason := item.stash.get(NOT_SHAKEN, stage.elsewhere.reason or (NO_CLIENT if names_broker else None)):
            self._verdict = self._not_shaken(reason)

    def run_again(self, last: "ShakenTest | None" = None) -> None:
        """Runs the test under each mishap, or under that of its marker. `last` is the test that it has waited for."""
        first = self._shown
        limit = self._limit(first.seconds) + (self._stage.longest_setup if self._shared else 0)
        for depth in self._depths_to_close(self._shared):
            self._end_scopes(depth, last)
        self._kept = [broker for broker in self._shared if broker in RUNNING]
        if any(broker in self._started for broker in self._kept):
            # Only another run tells a broker that starts on first use from one that each run starts and never closes.
            uses = Uses(self._kept)
            self._run(None, limit)
            self._kept = uses.used()
        if not first.passed:
            self._verdict = Verdict(not_shaken=FAILS_ANYWAY)
        elif (mishap := self._marked.mishap) is not None:
            if self._listeners:
                self._run_alone(limit)
            self._replay(mishap, limit)
        else:
            self._verdict = self._shake(first, limit)
            if self._verdict.failures:
                show_failures(self._verdict, first)
        self.needs_runs = False

    def leave(self, next_item: pytest.Item | None, last: "ShakenTest | None" = None) -> None:
        """Ends the classes, modules and session that were kept for more runs, unless `next_item` needs them."""
        if self._is_torn_down:
            return
        needed = self._depth_shared_with(next_item)
        own = max(needed, self._depth_shared_with(last.item if last else None))
        if own < len(self.item.listchain()) - 1:
            self._end_scopes(own, last)
        if needed < own:
            self._end_scopes(needed, last)

    def _depth_shared_with(self, other: pytest.Item | None) -> int:
        return sum(scope in other.listchain() for scope in self.item.listchain()[:-1]) if other else 0

    def _end_scopes(self, depth: int, last: "ShakenTest | None") -> None:
        """Keeps the `depth` outermost scopes. An error goes to the scope's last test, as it does without shaking."""
        run = last._shown if last and depth < self._depth_shared_with(last.item) else self._shown  # noqa: SLF001  # same class
        with self._stage.showing(run, is_recording=False):
            run.tear_down_more(self._template.copy(), self._template.keeping(depth) if depth else None)

    def hold(self) -> None:
        """Prepares for the death of this process before log()."""
        send_copies(self.item.config, self._reports(_WORKER_STOPPED))

    def log(self) -> None:
        internals.log(self.item, self._reports(_STOPPED))

    def count_as_repeated(self, teardown: pytest.TestReport) -> None:
        """Adds the tally to the report of a run that another plugin has made after the first run had failed."""
        if self._verdict:
            setattr(teardown, TALLY, list(tally_of(self._not_shaken(_REPEATED), [])))

    def tally(self, why_unfinished: str = _STOPPED) -> Tally | None:
        """Returns the result so far, or None for a test that is not counted."""
        verdict, reports = self._verdict, self._shown.reports.values()
        if verdict is None or any(each.skipped and not hasattr(each, "wasxfail") for each in reports):
            return None
        if self.needs_runs:
            why_unfinished = why_unfinished.format(self._stage.judging.terms.participle)
            reason = f"{why_unfinished} completely" if verdict.reached else why_unfinished
            verdict = replace(verdict, not_shaken=FAILS_ANYWAY if self.has_failed else reason)
        return tally_of(verdict, filter(None, [self._note]))

    def _reports(self, why_unfinished: str) -> Iterable[pytest.TestReport]:
        reports = dict(self._shown.reports)
        if tally := self.tally(why_unfinished):
            setattr(reports["teardown"], TALLY, list(tally))
        if self.needs_runs and self._verdict and self._verdict.failures:
            reports["call"] = failed_so_far(self._verdict, reports["call"])
        return reports.values()

    def _not_shaken(self, reason: str | None) -> Verdict[ItemRun]:
        has_opted_out = not self._marked.shake
        return Verdict(not_shaken=reason, is_exempt=reason == NO_CLIENT or has_opted_out, has_opted_out=has_opted_out)

    def _why_not_shaken(self, run: ItemRun) -> str | None:
        if not self._marked.shake and self._marked.mishap is None:
            return "it is marked shake=False"
        if any(hasattr(report, "wasxfail") for report in run.reports.values()):
            return "it is marked xfail"
        if not all(report.passed for report in run.reports.values()):
            return FAILS_ANYWAY
        return "it has subtests, which pytest would report once for each run" if run.has_subtests else None

    def _shake(self, first: ItemRun, limit: float) -> Verdict[ItemRun]:
        def run(step: Step) -> ItemRun:
            self.hold()
            self._show_progress(f"{self.item.name}: {step.progress}")
            return self._run(step, limit, stuck_after(clean.reports["call"].duration))

        # What earlier tests have left in a shared broker is not part of the other runs, so it must not shape the plan.
        clean = self._run_alone(limit) if self._shared else first
        if clean.passed and "call" in clean.reports:
            seen = clean.brokers.seen
            self._baselines = [each.baseline for each in seen]
            plans = [each.plan for each in seen if each.plan]
            if self._selection.is_loss_check:
                steps = judge_loss(plans, self._verdict)
            else:
                own = own_clients(internals.functions_of(self.item), self.item.config.rootpath)
                steps = judge(plans, clean, self.item.nodeid, self._stage.judging, self._verdict, own_clients=own)
            verdict = drive(steps, run)
        else:
            verdict = Verdict(not_shaken=self._why_not_again(clean))
        verdict.runs = 1 + self._more_runs
        self._show_progress("")
        return verdict

    def _show_progress(self, text: str) -> None:
        """Also logs the new findings, because a service's own SIGTERM handler or SIGKILL can prevent the summary."""
        for finding in self._verdict.findings[self._logged_findings :] if self._verdict else ():
            self._logged_findings += 1
            where = f"under {finding.mishap}" if finding.mishap else "in the clean run"
            self._stage.log(f"{self.item.nodeid}: found a {finding.level} {where}. {finding.text}")
        self._stage.show_progress(text)

    def _run_alone(self, limit: float) -> ItemRun:
        """Makes a clean run, and finds out whether the new brokers need the ports of the shared ones.

        The application may have kept the old address. But a client that was never closed disturbs a broker there.
        The old ports get two attempts, because the first may receive what a producer has queued while they were closed.
        """
        attempts = [True, True, False] if self._stage.prefers_same_ports else [False, True, True]
        for has_same_ports in attempts if self._listeners else attempts[:1]:
            self._has_same_ports = has_same_ports
            run = self._run(None, limit, stuck_after(self._shown.reports["call"].duration))
            if run.passed:
                self._stage.prefers_same_ports = self._has_same_ports
                break
        return run

    def _why_not_again(self, run: ItemRun) -> str:
        error = f" ({run.error[:100]})" if run.error else ""
        if run.failure and run.failure.when == "teardown":
            return f"a teardown fails when it runs again{error}"
        if self._kept:
            return f"it fails when it runs again on its shared broker{error}. Start the broker in a fixture"
        causes = "It may need an earlier test, or a fixture that cannot be set up twice"
        return f"it fails when it runs alone with a new instance of its shared broker{error}. {causes}"

    def _replay(self, mishap: str, limit: float) -> None:
        text, broker = split_broker(mishap)
        run = self._shown = self._run(Step(text, mishap, broker), limit, is_replay=True)
        if run.brokers.seen or any(marker.name == "kafka" for marker in self.item.own_markers):
            self._verdict = show_replay(run, mishap, is_strict=self._stage.judging.is_strict)

    def _limit(self, clean_seconds: float) -> float:
        return self.item.stash.get(TIMEOUT, None) or time_limit(clean_seconds)

    def _run(self, step: Step | None, limit: float, stuck: float = inf, *, is_replay: bool = False) -> ItemRun:
        run = ItemRun(self._template.copy(), RunBrokers(self._selection, step, self._baselines), limit, stuck)
        self._more_runs, run.is_replay = self._more_runs + 1, is_replay
        run.old_listeners = list(self._listeners) if self._has_same_ports else []
        threads, self._stage.survivors.crash = set(threading.enumerate()), None
        # pytest would list the warnings once for each run.
        with warnings.catch_warnings(record=not is_replay) as caught, self._stage.showing(run):
            for broker in self._kept:
                if broker in RUNNING:
                    run.brokers.add(broker)
            run.set_up_and_call()
            run.tear_down(self._template.keeping(-1))
            started = [seen.broker for seen in run.brokers.seen if seen.broker not in self._kept]
            for depth in self._depths_to_close(started):
                run.tear_down_more(self._template.copy(), self._template.keeping(depth) if depth else None)
            self._finish(run)
            if self._kept and not run.passed and not self.is_bound_to_module:
                # The mishap may have ended a consumer of the module, which the next run needs.
                run.tear_down_more(self._template.copy(), self._template.keeping(1))
        run.warnings = [f"{warning.category.__name__}: {warning.message}" for warning in caught or ()]
        if not run.passed:
            run.cause = self._stage.survivors.crash or run.cause  # the test fails only after its thread
        run.release_frames()
        if not (is_replay or self._kept):  # otherwise the threads may belong to wider fixtures, which are still in use
            self._note = self._stage.survivors.check(threads, is_port_fixed=run.has_fixed_port) or self._note
        return run

    def _depths_to_close(self, brokers: Iterable[Face]) -> Iterator[int]:
        """Yields the depth of the class, the module and so on, until the fixtures have closed their `brokers`."""
        closable = [broker for broker in brokers if broker in self._stage.of_fixtures]
        for depth in reversed(range(len(self.item.listchain()) - 1)):
            if any(broker in RUNNING for broker in closable):
                yield depth

    def _finish(self, run: ItemRun) -> None:
        if any(seen.is_open for seen in run.brokers.seen):
            run.add_to_teardown(self._template.copy(), run.brokers.finish)


def stop_timer(item: pytest.Item) -> None:
    """Stops pytest-timeout's timer for the whole test, because each further run has a limit of its own."""
    if item.stash.get(TIMEOUT, None):
        item.config.hook.pytest_timeout_cancel_timer(item=item)
