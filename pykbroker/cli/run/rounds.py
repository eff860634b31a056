"""Decides which tests of a suite get their next mishap at each start of the command. Does no I/O.

A test that reports its result is judged by that report. A crash, a hang or an exit code belongs to no test, so it is
blamed on a test only in a start in which no other test has reached a mishap. A failed test hides such an exit code, so
the others repeat their mishaps if its failure is excused.
"""

from collections import Counter
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from typing import Literal, NamedTuple

from pykbroker.workbench.shake.runs.steps import Abandoned, Step
from pykbroker.workbench.shake.runs.verdict import Result, Verdict

MAX_MISSES = 2  # starts in a row without a result of the test, and without a failure that explains it
NOT_REPEATED = (
    "it did not run when the command was repeated. Turn off the cache of test results, and give the test the same "
    "name in each run"
)
NO_RESULT = "it was skipped or reported no result when the command was repeated"

Status = Literal["passed", "failed", "skipped", "unknown"]
Trial = Generator[Step, Result, Verdict[Result]]
Round = Mapping[str, Step]


class Seen(NamedTuple):
    """One test in one start. `reported` is based on its own results, and `by_exit_code` on the whole command."""

    status: Status
    reported: Result
    by_exit_code: Result


class Start(NamedTuple):
    """One start of the command. `tests` has those that have created a kit, with or without a mishap."""

    tests: Mapping[str, Seen]
    has_failed: bool = False
    has_timed_out: bool = False
    error: str | None = None

    def status_of(self, test: str) -> Status | None:
        return self.tests[test].status if test in self.tests else None

    def has_reached(self, test: str) -> bool:
        state = self.tests[test].reported.state if test in self.tests else None
        return state is not None and state.reached

    def is_excused(self, test: str) -> bool:
        state = self.tests[test].reported.state
        return state is not None and state.excuses_a_failure

    @property
    def has_failed_test(self) -> bool:
        return any(seen.status == "failed" for seen in self.tests.values())


class Rounds:
    """Advances the judge() of each test. `verdicts` is complete when play() has ended.

    `are_related` returns whether the failure of one test also fails the other. `is_clean` is false if the command
    fails without a mishap. `lost` has the tests that could not be repeated, and `unexplained` the failures of the
    command that are no test's.
    """

    def __init__(self, trials: Mapping[str, Trial], are_related: Callable[[str, str], bool], *, is_clean: bool) -> None:
        self._trials, self._are_related = trials, are_related
        self._trusts_exit_code = is_clean
        self._steps: dict[str, Step] = {}
        self._misses = Counter[str]()
        self.verdicts: dict[str, Verdict[Result]] = {}
        self.lost: list[str] = []
        self.unexplained: list[str] = []
        for test, trial in trials.items():
            self._resume(test, trial.__next__)

    def play(self, start: Callable[[Round], Start]) -> None:
        """Calls `start` for each start of the command. If it raises Abandoned, the tests keep what was found so far."""
        self._start = start
        try:
            while self._steps:
                self._round()
        except Abandoned as error:
            for test in list(self._steps):
                self._abandon(test, str(error))

    def _round(self) -> None:
        was_trusted = self._trusts_exit_code
        start = self._start(dict(self._steps))
        is_blamed = self._judge(list(self._steps), start)
        if was_trusted and self._is_unexplained(start) and not is_blamed:
            self.unexplained.append(f"no test was to blame, but {start.error}")

    def _judge(self, tests: Sequence[str], start: Start) -> bool:
        """Passes on the results that are certain, and repeats the others. Returns whether a repeated test failed."""
        reached = [test for test in tests if start.has_reached(test)]
        failed = [test for test in tests if start.status_of(test) == "failed"]
        passed = [test for test in tests if start.status_of(test) == "passed"]
        causes = [test for test in failed if start.has_reached(test)]
        doubted = [test for test in failed if any(test != other and self._are_related(test, other) for other in causes)]
        # A failed test may have ended the command. The others then get their turn once that test is done.
        is_explained = bool(failed) and not start.has_timed_out
        silent = [] if is_explained else [test for test in reached if start.status_of(test) in ("unknown", "skipped")]
        held = [test for test in passed if start.has_reached(test)] if self._is_unexplained(start) else []
        is_hiding = self._trusts_exit_code and failed and all(map(start.is_excused, failed))
        hidden = [test for test in passed if start.has_reached(test)] if is_hiding else []
        if len(tests) == 1:
            return self._alone(tests[0], start)
        if not (failed or silent or held):
            for test in [test for test in tests if start.status_of(test) != "passed"]:
                self._miss(test, start)
        self._pass_on(_without([*failed, *passed], [*doubted, *held, *hidden]), start)
        if len(reached) == 1 and (silent or held):
            return self._alone(reached[0], start)
        is_blamed = self._search([*doubted, *silent])
        is_blamed |= self._repeat(hidden)
        if held and not is_blamed and self._passes_without_mishaps():
            return self._search(held)
        self._pass_on(held, start)
        return is_blamed

    def _search(self, tests: Sequence[str]) -> bool:
        """Repeats each half of the tests."""
        is_blamed = self._repeat(tests[: len(tests) // 2])
        return self._repeat(tests[len(tests) // 2 :]) or is_blamed

    def _repeat(self, tests: Sequence[str]) -> bool:
        """Repeats the steps of the tests, while no other test has a mishap."""
        if not tests:
            return False
        start = self._start({test: self._steps[test] for test in tests})
        return self._judge(tests, start)

    def _alone(self, test: str, start: Start) -> bool:
        """Judges a start in which only `test` had a mishap. Confirms a failure in further starts of this kind."""
        first, has_failed = self._steps[test], False
        while True:
            if (result := self._result_alone(test, start)) is None:
                self._miss(test, start)
            else:
                has_failed |= not result.passed
                self._send(test, result)
            step = self._steps.get(test)
            is_confirming = step and (step.mishap is None or (step.mishap, step.broker) == (first.mishap, first.broker))
            if step is None or not (result is None or (has_failed and is_confirming)):
                return has_failed
            start = self._start({test: step})

    def _result_alone(self, test: str, start: Start) -> Result | None:
        status = start.status_of(test)
        if status == "unknown" and (start.has_timed_out or (start.has_failed and not start.has_failed_test)):
            return start.tests[test].by_exit_code
        if status == "passed" and self._is_unexplained(start):
            return start.tests[test].by_exit_code
        return start.tests[test].reported if status in ("passed", "failed") else None

    def _passes_without_mishaps(self) -> bool:
        """A command that always fails when it is repeated would otherwise cost several starts for each test."""
        start = self._start({})
        if self._is_unexplained(start):
            self._trusts_exit_code = False
            self.unexplained.append(f"its exit code was ignored, because even without a mishap {start.error}")
        return self._trusts_exit_code

    def _is_unexplained(self, start: Start) -> bool:
        return self._trusts_exit_code and start.has_failed and not start.has_failed_test

    def _pass_on(self, tests: Iterable[str], start: Start) -> None:
        for test in tests:
            self._send(test, start.tests[test].reported)

    def _send(self, test: str, result: Result) -> None:
        self._misses[test] = 0
        self._resume(test, lambda: self._trials[test].send(result))

    def _miss(self, test: str, start: Start) -> None:
        self._misses[test] += 1
        if self._misses[test] == MAX_MISSES:
            self.lost.append(test)
            self._abandon(test, NO_RESULT if test in start.tests else NOT_REPEATED)

    def _abandon(self, test: str, reason: str) -> None:
        self._resume(test, lambda: self._trials[test].throw(Abandoned(reason)))

    def _resume(self, test: str, resume: Callable[[], Step]) -> None:
        try:
            self._steps[test] = resume()
        except StopIteration as end:
            self._steps.pop(test, None)
            self.verdicts[test] = end.value


def _without(tests: Iterable[str], others: Iterable[str]) -> list[str]:
    excluded = set(others)
    return [test for test in tests if test not in excluded]
