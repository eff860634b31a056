"""Turns the runs of one test into the three reports that pytest shows for it."""

import json
from copy import copy

import pytest

from pykbroker.testing.shake.internals import explain
from pykbroker.testing.shake.item_run import ItemRun
from pykbroker.workbench.shake import loss_check, wording
from pykbroker.workbench.shake.judge import judge_replay
from pykbroker.workbench.shake.loss_check.judge import note_result
from pykbroker.workbench.shake.runs.target import name_of
from pykbroker.workbench.shake.runs.verdict import ShakeFinding, Verdict


def show_failures(verdict: Verdict[ItemRun], first: ItemRun) -> None:
    """Puts all findings in the report of the first run's call, so that the test is FAILED even if a fixture raised.

    A cause that was explained before has no traceback.
    """
    failures, lines = verdict.failures, _lines(verdict)
    traced = [(each, each.run.failure) for each in failures if each.run.failure and not (each.same_as or each.is_loss)]
    call = first.reports["call"]
    call.outcome = "failed"
    if failures[0].is_loss:  # The service's log of the rejected writes says more than that of the clean run.
        for phase, report in first.reports.items():
            report.sections = list(failures[0].run.reports.get(phase, report).sections)
    if not traced:
        call.longrepr = ("" if failures[0].same_as else _prefix(failures[0])) + "\n".join(lines)
        return
    (shown, failure), *others = traced
    explain(failure, [*lines, *([f"The run under {shown.mishap}:"] if failures[1:] else [])], _prefix(shown))
    call.longrepr, call.sections = failure.longrepr, list(failure.sections)
    first.reports["setup"].sections = list(shown.run.reports["setup"].sections)
    first.reports["teardown"].sections = list(shown.run.reports["teardown"].sections)
    if shown.run.warnings:  # such as the exception that ended the application's thread
        call.sections.append(("Warnings under the mishap", "\n".join(dict.fromkeys(shown.run.warnings))))
    for finding, failure in others:
        text = "\n".join([failure.longreprtext, *dict.fromkeys(finding.run.warnings)])
        call.sections.append((f"The run under {finding.mishap}", text))


def failed_so_far(verdict: Verdict[ItemRun], call: pytest.TestReport) -> pytest.TestReport:
    """Returns a copy of the report with the findings of a test whose shaking has not ended."""
    report = copy(call)
    report.outcome, report.longrepr = "failed", _prefix(verdict.failures[0]) + "\n".join(_lines(verdict))
    report.sections = [
        (f"The run under {each.mishap}", each.run.failure.longreprtext) for each in verdict.failures if each.run.failure
    ]
    return report


def _lines(verdict: Verdict[ItemRun]) -> list[str]:
    return [line for each in verdict.failures for line in (*each.lines, *_advice(each, verdict.names_to_accept(each)))]


def _prefix(finding: ShakeFinding[ItemRun]) -> str:
    return f"under {name_of(finding.mishap)}: " if finding.mishap else ""


def _advice(finding: ShakeFinding[ItemRun], names: list[str]) -> list[str]:
    if finding.mishap is None:
        return []
    return [
        f"To replay it:  @pytest.mark.kafka(mishap={json.dumps(finding.mishap, ensure_ascii=False)})",
        *([f"To accept it:  @pytest.mark.kafka(shake_except={json.dumps(names)})"] if names else []),
    ]


def show_replay(run: ItemRun, mishap: str, *, is_strict: bool) -> Verdict[ItemRun]:
    """Explains the outcome of a replay in its reports. The test fails if the mishap was not reached."""
    state, call = run.state, run.reports.get("call")
    if name_of(mishap) == loss_check.NAME and call and (verdict := note_result(Verdict(), mishap, run)).reached:
        call.outcome, call.longrepr = ("failed", "\n".join(_lines(verdict))) if verdict.failures else ("passed", None)
        return verdict
    verdict = Verdict[ItemRun](reached=int(bool(state and state.reached)))
    if (failure := run.failure) and state:
        if state.reached:
            explain(failure, wording.explanation(wording.REPLAYED, state), f"under {name_of(mishap)}: ")
        else:
            explain(failure, [f"Failed, but not because of the mishap. {state.what}"])
    elif call and call.passed:
        verdict = judge_replay(mishap, run, run.brokers.service, is_strict=is_strict)
        if verdict.not_shaken:
            call.outcome, call.longrepr = "failed", f"{mishap}: {verdict.not_shaken}"
        elif verdict.failures:
            call.outcome, call.longrepr = "failed", "\n".join(verdict.failures[0].lines)
    verdict.not_shaken = "it replays one mishap"
    for phase, report in run.reports.items():
        if report.failed and run.calls[phase].excinfo:
            run.item.ihook.pytest_exception_interact(node=run.item, call=run.calls[phase], report=report)
    return verdict
