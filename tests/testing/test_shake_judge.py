"""How shaking judges a test and summarizes the verdicts, checked with scripted runs."""

from typing import NamedTuple

import pytest

from pykbroker.shake.judge import Verdict, judge
from pykbroker.shake.operations import MishapState
from pykbroker.shake.plan import MishapPlan
from pykbroker.shake.report import summary, tally_of

PLAN = MishapPlan(["a topic=x", "b topic=x"], None, ["a topic=#1", "b topic=#1"], [])


class Run(NamedTuple):
    passed: bool
    state: MishapState | None


def judged(script: str, plan: MishapPlan = PLAN) -> tuple[Verdict[Run], list[str | None]]:
    """Judges the runs in `script`, one per letter. Returns the verdict and the mishap of each run.

    P passes and F fails. In lower case, the run does not reach the mishap; u does not even use its topic. L fails
    although the records were only late, and C fails after a batch was cut.
    """
    letters, mishaps = list(script), []

    def run(step) -> Run:
        letter = letters.pop(0)
        mishaps.append(step.mishap)
        state = MishapState(step.mishap, letter.isupper(), 0, "what", "why", "remedy", [], letter == "u", letter == "L")
        return Run(letter not in "FfLC", state._replace(is_batch_cut=letter == "C") if step.mishap else None)

    verdict = judge(plan, run)
    assert (letters, verdict.runs) == ([], len(script) + 1)
    return verdict, mishaps


def test_a_mishap_is_blamed_after_three_failures_and_a_pass_without_it():
    verdict, mishaps = judged("FFFp")
    assert mishaps == ["a topic=x"] * 3 + [None]
    assert (verdict.finding.mishap, verdict.unstable) == ("a topic=x", [])


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("FPP", "it failed 1 of 2 times"),
        ("LP", "it failed, but the records were only late"),
        ("FFLP", "it failed, but the records were only late"),
        ("FFPP", "it failed 2 of 3 times"),
        ("FFpP", "it failed 2 of 3 times"),
        ("fpP", "it failed before the mishap was reached"),
        ("FFfpP", "it failed before the mishap was reached"),
        ("FFFf", "it failed, but also when it was repeated without a mishap, so 1 more"),
        ("ff", "it failed, but also when it was repeated without a mishap, so 1 more"),
    ],
)
def test_any_other_failure_is_unstable(script, reason):
    verdict, _ = judged(script)
    assert verdict.finding is None
    [text] = verdict.unstable
    assert text.startswith(f"a topic=x: {reason}")


def test_a_failure_after_a_cut_batch_gives_one_warning_and_no_finding():
    verdict, _ = judged("CCCpCCCp")
    warning, line = summary({"test": tally_of(verdict)}, is_verbose=False)
    assert warning.startswith("test: warning: it fails if records that a producer sent in one batch arrive separately")
    assert "0 broke, 1 unstable" in line


def test_a_topic_name_that_changes_between_runs_is_replaced_by_its_position():
    verdict, mishaps = judged("uPFFFp")
    assert mishaps[:3] == ["a topic=x", "a topic=#1", "b topic=#1"]
    assert (verdict.finding.mishap, verdict.not_reached) == ("b topic=#1", [])


def test_the_summary_counts_everything_and_lists_it_on_request():
    verdicts = {
        "correct": judged("PP"),
        "broken": judged("FPFFFp"),
        "flaky": judged("FPp"),
        "faulty": judged("", PLAN._replace(not_shaken="it injects faults")),
        "idle": judged("", MishapPlan([], None, [], [])),
    }
    tallies = {name: tally_of(verdict) for name, (verdict, _) in verdicts.items()}
    line = "kafka-shake: 5 tests, 16 runs, 1 broke, 1 unstable, 1 mishap not reached, 2 tests not shaken"
    assert summary(tallies, is_verbose=False) == [f"{line} (-v lists them)"]
    assert summary(tallies, is_verbose=True) == [
        "broken: broke under b topic=x",
        "broken: unstable under a topic=x: it failed 1 of 2 times",
        "flaky: unstable under a topic=x: it failed 1 of 2 times",
        "flaky: b topic=x: what",
        "faulty: not shaken: it injects faults",
        "idle: not shaken: no mishap applies to its requests",
        line,
    ]
