"""Which tests of a suite get a mishap at each start, and who is blamed. The suite is simulated."""

import random
from collections import defaultdict

import pytest

from pykbroker.cli.run.matching import Names
from pykbroker.cli.run.once import Outcome
from pykbroker.cli.run.reported import Expected, Output, Reported
from pykbroker.cli.run.rounds import NO_RESULT, NOT_REPEATED, Rounds, Seen, Start
from pykbroker.cli.run.shaken_run import Run
from pykbroker.workbench.kit_server.fresh_kits import KitTestResult
from pykbroker.workbench.shake.judge import Judging, judge
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.plan import MishapPlan
from pykbroker.workbench.shake.runs.table import Fact

MISHAPS = [f"mishap-{number}" for number in range(14)]
STATUSES = {None: "passed", "later": "passed", "fail": "failed", "bail": "failed", "stop": "failed", "skip": "skipped"}


class Suite:
    """`bugs` says what a test does under a mishap: fail, bail, skip, crash, hang, exit, or fail the command later.

    A test that "stops" fails after a correct reaction.
    """

    def __init__(self, size, bugs=None, *, is_parallel=False, parents=None):
        self.tests, self.bugs, self.parents = [f"t{number}" for number in range(size)], bugs or {}, parents or {}
        self.is_parallel, self.starts, self.passed = is_parallel, 1, defaultdict(set)

    def start(self, steps):
        mishaps = {test: step.mishap for test, step in steps.items()}
        acts = {test: self.bugs.get((test, mishaps.get(test))) for test in self.tests}
        acts |= {parent: "fail" for test, parent in self.parents.items() if acts[test] == "fail"}
        statuses, is_over = {}, False
        for test, act in acts.items():
            if not is_over:
                statuses[test] = STATUSES.get(act, "unknown")
                is_over = act in ("bail", "crash", "hang", "exit")
            elif self.is_parallel:
                statuses[test], acts[test] = "unknown", None
        done = {acts[test] for test in statuses}
        has_failed = bool(done - {None, "skip", "exit"})
        tests = {test: self.seen(test, status, mishaps.get(test), has_failed) for test, status in statuses.items()}
        return Start(tests, has_failed, "hang" in done, "the command has failed")

    def seen(self, test, status, mishap, has_failed):
        state = mishap and MishapState(mishap, True, 0, "What.", "Why.", "", [], False)
        if self.bugs.get((test, mishap)) == "stop":
            state = state._replace(has_reacted_correctly=True, facts=[Fact.PENDING])
        if status == "passed":
            self.passed[test].add(mishap)
        failures = {test: "the same error"} if status == "failed" else {}
        return Seen(
            status,
            Reported(failures, state, cause=failures.get(test)),
            Run(Outcome(int(has_failed), False, False, 0), state),
        )

    def shake(self):
        judging, plan = Judging(), MishapPlan(MISHAPS, None, MISHAPS, [])
        trials = {test: judge([plan], Reported(), test, judging) for test in self.tests}
        rounds = Rounds(trials, lambda a, b: self.parents.get(a) == b or self.parents.get(b) == a, is_clean=True)

        def start(steps):
            self.starts += 1
            assert self.starts < 1000
            return self.start(steps)

        rounds.play(start)
        assert rounds.verdicts.keys() == set(self.tests)
        return rounds


def blamed(rounds):
    return {(test, each.mishap) for test, verdict in rounds.verdicts.items() for each in verdict.failures}


def assert_all_judged(rounds):
    assert {(each.reached, len(each.unstable), each.not_shaken) for each in rounds.verdicts.values()} == {(14, 0, None)}
    assert (rounds.lost, rounds.unexplained) == ([], [])


@pytest.mark.parametrize("size", [2, 200])
def test_the_number_of_starts_does_not_depend_on_the_number_of_tests(size):
    suite = Suite(size, {("t0", "mishap-2"): "fail", ("t1", "mishap-9"): "fail"})
    rounds = suite.shake()
    assert blamed(rounds) == suite.bugs.keys()
    assert suite.starts == 1 + 14 + 3
    assert_all_judged(rounds)


def test_two_tests_with_one_cause_are_both_named_and_it_is_explained_once():
    rounds = Suite(3, {("t0", "mishap-2"): "fail", ("t2", "mishap-2"): "fail"}).shake()
    assert [rounds.verdicts[test].failures[0].same_as for test in ("t0", "t2")] == [None, ("t0", "mishap-2")]


@pytest.mark.parametrize("is_parallel", [False, True])
@pytest.mark.parametrize("act", ["bail", "crash", "hang", "later"])
def test_only_the_test_that_ends_or_fails_the_command_is_blamed_and_the_others_get_all_mishaps(act, is_parallel):
    suite = Suite(64, {("t20", "mishap-5"): act}, is_parallel=is_parallel)
    rounds = suite.shake()
    assert blamed(rounds) == suite.bugs.keys()
    assert_all_judged(rounds)
    assert all(suite.passed[test] >= set(MISHAPS) for test in suite.tests if test != "t20")
    assert suite.starts <= (36 if act == "later" else 32)


def test_an_excused_failure_does_not_hide_a_failure_of_the_command():
    rounds = Suite(8, {("t0", "mishap-5"): "stop", ("t6", "mishap-5"): "later"}).shake()
    assert blamed(rounds) == {("t6", "mishap-5")}
    assert_all_judged(rounds)


def test_the_excused_failures_of_a_round_cost_one_start():
    suite = Suite(200, {(f"t{number}", "mishap-5"): "stop" for number in range(100)})
    rounds = suite.shake()
    assert (blamed(rounds), suite.starts) == (set(), 1 + 14 + 1)
    assert_all_judged(rounds)


@pytest.mark.parametrize("seed", range(40))
def test_a_mix_of_bugs_never_blames_a_correct_test(seed):
    chance = random.Random(seed)
    acts = ["fail", "bail", "crash", "hang", "stop"]
    bugs = {(f"t{chance.randrange(8)}", chance.choice(MISHAPS[:4])): chance.choice(acts) for _ in range(5)}
    rounds = Suite(8, bugs, is_parallel=bool(seed % 2)).shake()
    assert blamed(rounds) == {bug for bug, act in bugs.items() if act != "stop"}
    assert_all_judged(rounds)


def test_a_test_that_fails_with_its_subtest_is_not_blamed():
    rounds = Suite(4, {("t1", "mishap-3"): "fail"}, parents={"t1": "t0"}).shake()
    assert blamed(rounds) == {("t1", "mishap-3")}
    assert_all_judged(rounds)


@pytest.mark.parametrize("act", ["skip", "exit"])
def test_a_test_without_a_result_is_not_shaken_and_the_others_are(act):
    rounds = Suite(3, {("t1", "mishap-3"): act}).shake()
    assert rounds.lost == ["t1"]
    assert rounds.verdicts["t1"].not_shaken == f"after 3 of 14 mishaps, {NO_RESULT}"
    assert [rounds.verdicts[test].reached for test in ("t0", "t2")] == [14, 14]


def test_results_from_a_cache_are_not_taken_for_passes():
    suite = Suite(3)
    suite.start = lambda _: Start({})
    assert {each.not_shaken for each in suite.shake().verdicts.values()} == {NOT_REPEATED}
    assert suite.starts == 3


def test_the_findings_of_a_test_stay_when_it_is_lost():
    rounds = Suite(2, {("t0", "mishap-1"): "fail", ("t0", "mishap-3"): "skip"}).shake()
    assert (rounds.lost, rounds.verdicts["t0"].word) == (["t0"], "broke")


@pytest.mark.parametrize(("failing", "words"), [(range(2, 1000), "exit code was ignored"), ([4], "no test was")])
def test_a_failure_of_the_command_that_no_mishap_causes_is_reported_and_not_blamed(failing, words):
    suite = Suite(50)
    suite.start = lambda steps: Suite.start(suite, steps)._replace(has_failed=suite.starts in failing)
    rounds = suite.shake()
    assert not blamed(rounds)
    assert words in rounds.unexplained[0]
    assert suite.starts <= 18


def results(text):
    words = {"+": "passed", "-": "failed", "~": "skipped"}
    return [KitTestResult(word[1:], words[word[0]]) for word in text.split()]


@pytest.mark.parametrize(
    ("clean", "later", "status"),
    [
        ("+a +b", "+b +a", "passed"),
        ("+a +b", "+a", "unknown"),
        ("+a +a", "+a", "unknown"),
        ("+a +b", "+a ~b", "skipped"),
        ("+a ~b", "+a ~b", "passed"),
        ("+a -b", "+a -b", "passed"),
        ("+a -b", "-a -b", "failed"),
        ("+a", "-a +a", "failed"),
        ("+Order@1b6d3586", "+Order@4554617c", "passed"),
        ("+case-1001 +case-1002", "+case-1001 +case-1003", "unknown"),
        ("", "", "unknown"),
    ],
)
def test_each_test_of_a_kit_must_pass_again(clean, later, status):
    assert Expected(results(clean)).status(results(later), has_command_failed=True) == status


def test_only_random_parts_of_a_name_may_change():
    names = Names(["reads 123e4567-e89b-12d3-a456-426614174000", "faced [1]"])
    assert names.find("reads ffffffff-aaaa-bbbb-cccc-ddddddddddd0").endswith("4000")
    assert [names.find(name) for name in ("faced [2]", "added [1]")] == ["faced [2]", "added [1]"]


def test_a_go_test_gets_its_own_log_without_the_report_of_the_broker():
    text = (
        "--- FAIL: TestA (0.10s)\n    a_test.go:5: first\n    --- FAIL: TestA/v1.2 (0.00s)\n"
        "        a_test.go:9: got 2\n        kit.go:40: topic orders\n            Produce: UNKNOWN_SERVER_ERROR\nFAIL\n"
    )
    output = Output(text, ["topic orders\n  Produce: UNKNOWN_SERVER_ERROR"])
    failed = results("-example.com/shop.TestA -example.com/shop.TestA/v1.2")
    assert list(output.reported(failed, None, "").failures.values()) == ["a_test.go:5: first", "a_test.go:9: got 2"]


def test_a_go_test_gets_the_logs_of_its_failed_subtests_and_not_those_of_another_package():
    text = """\
--- FAIL: TestSuite (0.10s)
    --- FAIL: TestSuite/b (0.00s)
        --- FAIL: TestSuite/b/deep (0.00s)
            a_test.go:9: got 2
                --- FAIL: TestQuoted (0.00s)
    --- PASS: TestSuite/c (0.00s)
        --- PASS: TestSuite/c/deep (0.00s)
    --- FAIL: TestSuite/a (0.00s)
    a_test.go:5: after the subtests
FAIL
FAIL\texample.com/shop/a\t0.1s
--- FAIL: TestSuite (0.10s)
    b_test.go:7: other
FAIL\texample.com/shop/b\t0.1s
"""
    failed = results("-example.com/shop/a.TestSuite -example.com/shop/b.TestSuite")
    first, second = Output(text, []).reported(failed, None, "").failures.values()
    assert first.splitlines() == [
        "a_test.go:5: after the subtests",
        "TestSuite/a: failed",
        "TestSuite/b/deep: a_test.go:9: got 2",
        "--- FAIL: TestQuoted (0.00s)",
    ]
    assert second == "b_test.go:7: other"
