"""How shaking judges a test and summarizes the verdicts, checked with scripted runs."""

import json
import shutil
from typing import NamedTuple

import pytest

from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.judge import Judging, judge
from pykbroker.workbench.shake.observation.damage import Damage
from pykbroker.workbench.shake.report import (
    NOTHING_SHAKEN,
    NOTHING_TO_SHAKE,
    has_failed_to_shake,
    start_report,
    summary,
    write_report,
)
from pykbroker.workbench.shake.runs.inference import Feeder
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.plan import ALL_LEFT_OUT, NO_CLIENT, MishapPlan
from pykbroker.workbench.shake.runs.steps import drive
from pykbroker.workbench.shake.runs.tally import tally_of
from pykbroker.workbench.shake.runs.target import split_broker, with_broker
from pykbroker.workbench.shake.runs.verdict import Verdict

PLAN = MishapPlan(["a topic=x", "b topic=x"], None, ["a topic=#1", "b topic=#1"], [])
IDLE, FAULTY = MishapPlan([], NO_CLIENT, [], []), MishapPlan([], "it injects faults", [], [])
TWICE = Damage("written-twice", "A record was written twice.", "Deduplicate.")
FACTS = {"L": ["late"], "C": ["cut_batch"], "E": ["redelivered", "same_output"], "A": ["redelivered"]}
FACTS |= {"X": ["redelivered"]} | {letter: ["duplicated", "damaged"] for letter in "DBY"}


class Run(NamedTuple):
    passed: bool
    state: MishapState | None = None
    damage: tuple[Damage, ...] = ()
    cause: str | None = None
    error: str | None = "assert 1 == 2"


def judged(
    script: str, *plans: MishapPlan, judging: Judging | None = None, test: str = "test", clean: tuple[Damage, ...] = ()
) -> tuple[Verdict[Run], list[str | None]]:
    """Judges the runs in `script`, one per letter. Returns the verdict and the mishap of each run.

    P passes and F fails. In lower case, the run does not reach the mishap; u does not even use its topic. L fails
    although the records were only late, and C fails after a batch was cut. D passes with damage. E fails with a
    warning. X and Y fail with one cause, Y with damage too. T ends at a timeout, and A fails after records were
    delivered again. B passes with two kinds of damage.
    """
    letters, mishaps = list(script), []

    def run(step) -> Run:
        letter = letters.pop(0)
        mishaps.append(step.mishap and with_broker(step.mishap, step.broker))
        state = MishapState(step.mishap, letter.isupper(), 0, "what", "why", "remedy", [], letter == "u", letter == "L")
        state = state._replace(is_batch_cut=letter == "C", has_only_redelivered=letter == "A", facts=FACTS.get(letter))
        state = state._replace(excuse="so" if letter == "E" else None)
        damage, cause = (TWICE,) if letter in "DY" else (), "KeyError" if letter in "XYE" else None
        cause = "ConditionTimeoutException" if letter == "T" else cause
        damage = (TWICE, Damage("left-group", "It left.", "Stay.")) if letter == "B" else damage
        return Run(letter in "PpuDB", state if step.mishap else None, damage, cause)

    verdict = drive(judge(plans or [PLAN], Run(True, damage=clean), test, judging or Judging()), run)
    assert (letters, verdict.runs) == ([], len(script) + 1)
    return verdict, mishaps


def found(verdict: Verdict[Run]) -> list[tuple[str, str | None, bool]]:
    return [(finding.level, finding.mishap, finding.same_as is not None) for finding in verdict.findings]


@pytest.mark.parametrize(("is_accepted", "script", "count"), [(True, "A", 0), (True, "FFFp", 1), (False, "AAAp", 1)])
def test_leaving_out_evict_before_commit_accepts_the_duplicates_of_evict_after_commit(is_accepted, script, count):
    plan = MishapPlan(["evict-after-commit"], None, ["evict-after-commit"], [], is_accepted)
    assert len(judged(script, plan)[0].findings) == count


def test_a_mishap_is_blamed_after_three_failures_and_a_pass_without_it():
    verdict, mishaps = judged("FFFpP")
    assert mishaps == ["a topic=x"] * 3 + [None, "b topic=x"]
    assert (found(verdict), verdict.unstable) == ([("failure", "a topic=x", False)], [])


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("FPP", "it failed 1 of 2 times"),
        ("FFPP", "it failed 2 of 3 times"),
        ("FFpP", "it failed 2 of 3 times"),
        ("fpP", "it failed before the mishap was reached"),
        ("FFfpP", "it failed before the mishap was reached"),
        ("FFFf", "it failed, but also when it was repeated without a mishap"),
        ("ff", "it failed, but also when it was repeated without a mishap"),
    ],
)
def test_any_other_failure_is_unstable(script, reason):
    verdict, _ = judged(script)
    assert not verdict.findings
    [text] = verdict.unstable
    assert text.startswith(f"a topic=x: {reason}")


@pytest.mark.parametrize(("script", "start"), [("ff", "left out 1 more mishap"), ("Pff", "the last mishap was not")])
def test_the_summary_names_the_error_of_a_test_that_cannot_be_repeated(script, start):
    line = summary({"test": tally_of(judged(script)[0])}, is_verbose=False)[0]
    assert line.startswith(f"test: {start}")
    assert line.endswith("The failure: assert 1 == 2")


def test_a_failure_after_a_cut_batch_gives_one_warning_and_no_finding():
    verdict, _ = judged("CCCpCCCp")
    headline, what, _, excuse, error, others, _, line = summary({"test": tally_of(verdict)}, is_verbose=False)
    assert headline == "test: warning: Passes on a healthy Kafka, but failed 3 of 3 times under this mishap:"
    assert (what, error, others) == ("  what", "  The failure: assert 1 == 2", "  The same happens under b topic=x.")
    assert "sent in one batch were delivered separately" in excuse
    assert "0 broke, 1 unstable" in line


def test_a_topic_name_that_changes_between_runs_is_replaced_by_its_position():
    verdict, mishaps = judged("uPFFFp")
    assert mishaps[:3] == ["a topic=x", "a topic=#1", "b topic=#1"]
    assert (found(verdict), verdict.not_reached) == ([("failure", "b topic=#1", False)], [])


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
    assert summary(tallies, is_verbose=False) == [
        "faulty: not shaken: it injects faults",
        "idle: not shaken: no mishap applies to its requests",
        f"{line} (-v lists them)",
    ]
    assert summary(tallies, is_verbose=True) == [
        "broken: broke under b topic=x",
        "broken: unstable under a topic=x: it failed 1 of 2 times",
        "flaky: unstable under a topic=x: it failed 1 of 2 times",
        "flaky: b topic=x: what",
        "faulty: not shaken: it injects faults",
        "idle: not shaken: no mishap applies to its requests",
        line,
    ]


@pytest.mark.parametrize(
    ("script", "word", "findings"),
    [
        ("FFFpFFFp", "broke", [("failure", "a topic=x", False), ("failure", "b topic=x", False)]),
        ("XXXpX", "broke", [("failure", "a topic=x", False), ("failure", "b topic=x", True)]),
        ("XXXpYYYp", "broke", [("failure", "a topic=x", False), ("failure", "b topic=x", False)]),
        ("EEEpXXXp", "broke", [("warning", "a topic=x", False), ("failure", "b topic=x", False)]),
        ("EEEpP", "warned", [("warning", "a topic=x", False)]),
        ("DD", "warned", [("warning", "a topic=x", False)]),
        ("EEEpE", "warned", [("warning", "a topic=x", False)]),
        ("YYYpD", "broke", [("failure", "a topic=x", False), ("warning", "b topic=x", False)]),
        ("FPD", "warned", [("warning", "b topic=x", False)]),
        ("TTTpTTTp", "broke", [("failure", "a topic=x", False), ("failure", "b topic=x", False)]),
        ("FLP", "unstable", []),
        ("pp", "not-shaken", []),
    ],
)
def test_every_mishap_is_judged_and_a_known_cause_needs_one_run(script, word, findings):
    verdict, _ = judged(script)
    assert (verdict.word, found(verdict)) == (word, findings)


def test_the_cause_of_another_test_counts_only_under_the_same_mishap_and_after_a_control_run():
    judging = Judging()
    judged("XXXpP", judging=judging, test="first")
    [finding] = judged("XpP", judging=judging)[0].findings
    assert "in the same way as first under a topic=x" in finding.text
    assert not judged("Xf", judging=judging)[0].findings
    assert found(judged("PXXXp", judging=judging)[0]) == [("failure", "b topic=x", False)]


def test_each_kind_of_damage_gives_one_warning_that_lists_its_mishaps():
    twice, left = judged("DB")[0].findings
    assert twice.text.endswith("The same happens under b topic=x.")
    assert ("It left." in left.text, TWICE.text in left.text, left.others) == (True, False, ())


@pytest.mark.parametrize(
    ("script", "names"), [("XXXpX", [[], ["a", "b"]]), ("XXXpYYYp", [["a"], ["b"]]), ("DD", [["a", "b"]])]
)
def test_the_failures_with_one_cause_are_accepted_together(script, names):
    verdict, _ = judged(script, judging=Judging(is_strict=True))
    assert list(map(verdict.names_to_accept, verdict.failures)) == names


@pytest.mark.parametrize(("script", "feeder"), [("LL", None), ("DF", Feeder("x", is_likely=False, is_sole=True))])
def test_a_doubt_neither_passes_nor_fails_in_strict_mode(script, feeder):
    plan = PLAN._replace(doubts=dict.fromkeys(PLAN.mishaps, feeder))
    verdict, _ = judged(script, plan, judging=Judging(is_strict=True))
    assert (verdict.word, verdict.findings, len(verdict.doubts)) == ("unstable", [], 2)


@pytest.mark.parametrize(("script", "word"), [("DDDpD", "broke"), ("DPP", "warned")])
def test_forbidden_damage_breaks_a_passing_test_if_it_repeats(script, word):
    verdict, _ = judged(script, PLAN._replace(service=Service(writes=("x",))))
    assert (verdict.word, TWICE.text in verdict.findings[0].text) == (word, True)


def test_an_allowed_failure_is_listed_and_does_not_fail_in_strict_mode():
    plan = PLAN._replace(service=Service(writes=("x",), duplicates="allowed"))
    verdict, _ = judged("AP", plan, judging=Judging(is_strict=True))
    [line] = verdict.allowed
    assert (verdict.findings, 'duplicates = "allowed"' in line) == ([], True)


def test_the_json_report_says_why_a_test_is_unstable_or_not_shaken(tmp_path):
    verdicts = judged("FPp", PLAN._replace(left_out=["c"]))[0], judged("", FAULTY)[0]
    write_report(tmp_path / "r.json", {str(number): tally_of(each) for number, each in enumerate(verdicts)})
    flaky, faulty = (test["reasons"] for test in json.loads((tmp_path / "r.json").read_bytes())["tests"])
    assert (flaky["unstable"], flaky["left_out"]) == (["a topic=x: it failed 1 of 2 times"], ["c"])
    assert (flaky["not_reached"], faulty["not_shaken"]) == (["b topic=x: what"], "it injects faults")


def test_damage_of_the_clean_run_is_not_blamed_on_a_mishap():
    assert found(judged("DD", clean=(TWICE,))[0]) == [("warning", None, False)]


def test_strict_mode_turns_each_warning_into_a_failure():
    other = TWICE._replace(kind="other")
    verdict, _ = judged("DEEEp", judging=Judging(is_strict=True), clean=(other,))
    assert [finding.mishap for finding in verdict.failures] == [None, "a topic=x", "b topic=x"]


def test_each_broker_gets_its_mishaps_or_is_named():
    verdict, mishaps = judged("PP", IDLE, FAULTY, PLAN)
    assert mishaps == ["a topic=x broker=3", "b topic=x broker=3"]
    assert summary({"test": tally_of(verdict)}, is_verbose=False) == [
        "test: broker=2: not shaken: it injects faults",
        "kafka-shake: 1 test, 3 runs, 0 broke, 0 unstable, 0 mishaps not reached, 0 tests not shaken, "
        "1 test shaken only in part",
    ]
    assert judged("", IDLE, FAULTY)[0].not_shaken == "it injects faults"


@pytest.mark.parametrize(
    ("script", "plan"),
    [("", FAULTY), ("", MishapPlan([], ALL_LEFT_OUT, [], ["an objection"])), ("pp", PLAN), ("FFFf", PLAN)],
)
def test_a_run_that_has_judged_no_mishap_says_so(script, plan):
    tallies = {"test": tally_of(judged(script, plan)[0]), "idle": tally_of(judged("", IDLE)[0])}
    assert has_failed_to_shake(tallies, is_strict=False)
    assert NOTHING_SHAKEN in summary(tallies, is_verbose=False)
    assert not has_failed_to_shake(tallies | {"other": tally_of(judged("PP")[0])}, is_strict=True)


OPTS_OUT = MishapPlan([], ALL_LEFT_OUT, [], [])


@pytest.mark.parametrize("plans", [[], [IDLE], [IDLE, OPTS_OUT]])
def test_a_run_with_nothing_to_shake_fails(plans):
    tallies = {plan.not_shaken: tally_of(judged("", plan)[0]) for plan in plans}
    assert has_failed_to_shake(tallies, is_strict=False)
    assert NOTHING_SHAKEN in summary(tallies, is_verbose=False)


@pytest.mark.parametrize("plans", [[OPTS_OUT], [IDLE._replace(service=Service(outbox=True))]])
def test_a_run_that_opts_out_fails_only_if_it_is_strict(plans):
    tallies = {plan.not_shaken: tally_of(judged("", plan)[0]) for plan in plans}
    assert not has_failed_to_shake(tallies, is_strict=False)
    assert NOTHING_TO_SHAKE in summary(tallies, is_verbose=False)
    assert has_failed_to_shake(tallies, is_strict=True)


def test_the_json_report_has_the_names_of_the_mishaps(tmp_path):
    file = start_report(tmp_path / "new" / "report.json")
    shutil.rmtree(tmp_path / "new")  # as a build tool may do
    write_report(file, {"tést": tally_of(judged("FFFpP", clean=(TWICE,))[0])})
    [test] = json.loads(file.read_bytes())["tests"]
    texts = [finding.pop("text") for finding in test["findings"]]
    findings = [{"mishap": None, "level": "warning"}, {"mishap": "a", "level": "failure"}]
    reasons = {"unstable": [], "not_shaken": None, "left_out": [], "not_reached": [], "doubts": [], "allowed": []}
    assert test == {"id": "tést", "verdict": "broke", "findings": findings, "reasons": reasons}
    assert TWICE.text in texts[0]
    assert texts[1].endswith("a topic=x")


@pytest.mark.parametrize(
    ("text", "mishap", "broker"),
    [
        ("write-outage topic=#2", "write-outage topic=#2", 0),
        ("write-outage broker=3 topic=#2", "write-outage topic=#2", 2),
        ("evict-before-commit group='a broker=2'", "evict-before-commit group='a broker=2'", 0),
    ],
)
def test_the_broker_is_split_off_a_mishap(text, mishap, broker):
    assert split_broker(text) == (mishap, broker)


@pytest.mark.parametrize("option", ["broker=0", "broker=", "broker=two", "broker=2 broker=3"])
def test_an_invalid_broker_is_rejected(option):
    with pytest.raises(ValueError, match="broker"):
        split_broker(f"write-outage {option}")


def test_a_source_file_is_not_overwritten_by_the_report(tmp_path):
    (source := tmp_path / "test_mailer.py").write_text("import mailer")
    with pytest.raises(ValueError, match="exists and is no report"):
        start_report(source)
    assert source.read_text() == "import mailer"


def test_a_check_that_could_not_be_made_is_no_finding_but_is_named():
    verdict, _ = judged("PP", judging=Judging(is_strict=True), clean=(Damage("not-checked", "Too many.", "Sorry."),))
    assert (verdict.findings, verdict.left_out) == ([], ["Too many. Sorry."])


def test_unchecked_topics_with_random_names_are_named_once():
    gaps = tuple(Damage("not-checked", f"{topic} is gone.", "Sorry.") for topic in "ab")
    assert judged("PP", clean=gaps)[0].left_out == ["a is gone. Sorry."]


def test_each_broker_is_judged_by_its_own_declaration():
    plans = (PLAN._replace(service=Service(writes=("x",), duplicates=each)) for each in ("allowed", "forbidden"))
    verdict, _ = judged("APAAApP", *plans)
    assert (len(verdict.allowed), found(verdict)) == (1, [("failure", "a topic=x broker=2", False)])


def test_a_used_topic_does_not_hide_an_unused_group_of_the_same_name():
    verdict, _ = judged("PP", PLAN._replace(service=Service(("x",), ("x",)), used_names=["writes=x"]))
    unused, _ = summary({"test": tally_of(verdict)}, is_verbose=False)
    assert unused.startswith('No test used these groups of [service]: ["x"]')


def test_the_summary_of_a_stopped_run_does_not_contradict_itself():
    assert NOTHING_TO_SHAKE not in summary({}, is_verbose=False, is_stopped=True)
    tally = tally_of(judged("FFFpP")[0])._replace(not_shaken="it was stopped")
    assert summary({"test": tally}, is_verbose=True)[-1].endswith("0 tests not shaken, 1 test shaken only in part")
