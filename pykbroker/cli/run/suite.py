"""Shakes the tests that have named their kits, each by itself, in the same starts of the command."""

from collections.abc import Callable, Mapping

from pykbroker.cli.run.kits import CleanKit, CleanKits, ShakenKits
from pykbroker.cli.run.matching import Names
from pykbroker.cli.run.named_kits import Named, RunKits
from pykbroker.cli.run.reported import Expected, Output, Reported
from pykbroker.cli.run.rounds import Round, Rounds, Seen, Start, Trial
from pykbroker.cli.run.shaken_run import Launch, Run
from pykbroker.text.words import count, listed
from pykbroker.workbench.shake import wording
from pykbroker.workbench.shake.judge import Judging, judge
from pykbroker.workbench.shake.loss_check.judge import judge_loss
from pykbroker.workbench.shake.runs.verdict import Result, Verdict

_SKIPPED = "it was skipped"
_SEPARATE_TESTS = "give each test its own kit, or select one test at a time"
_STRIKES_ONCE = "each mishap strikes only one of them, usually the first. To shake them all"
_CHECKS_ONCE = "only the first that writes a topic is checked for it. To check them all"


class Suite:
    """`is_clean` is whether the command has succeeded in the clean run. The attributes are set by judge()."""

    def __init__(
        self, named: Mapping[str, Named[CleanKits]], launch: Launch, judging: Judging, *, is_clean: bool
    ) -> None:
        self._launch, self._judging, self._is_clean = launch, judging, is_clean
        self._kits: dict[str, list[CleanKit]] = {name: each.kits.results for name, each in named.items() if each.kits}
        self._expected = {name: Expected(each.results) for name, each in named.items()}
        self._names = Names(named)
        self.has_lost_tests = False
        self.unexplained: list[str] = []

    @property
    def has_failing_tests(self) -> bool:
        return any(expected.failing for expected in self._expected.values())

    def judge(self) -> dict[str, Verdict[Result]]:
        """Returns the verdicts by name. They are sorted, because parallel tests start in any order."""
        obstacles = {name: self._obstacle(name) for name in sorted(self._expected)}
        trials = {name: self._trial(name) for name, obstacle in obstacles.items() if obstacle is None}
        rounds = Rounds(trials, self._are_related, is_clean=self._is_clean)

        def progress(steps: Round) -> str:
            done = f"{len(rounds.verdicts)} of {count(len(trials), 'test')} done"
            return ", ".join([done, *(step.progress for step in steps.values())][:2])

        rounds.play(lambda steps: self._start(steps, progress(steps)))
        self.has_lost_tests, self.unexplained = bool(rounds.lost), list(dict.fromkeys(rounds.unexplained))
        for name, verdict in rounds.verdicts.items():
            if failing := self._expected[name].failing:
                verdict.left_out.append(f"left out {listed(failing)}, because {wording.FAILS_ANYWAY}")
            tests = len(self._expected[name].passes)
            if verdict.reached and tests > len(self._kits[name]):
                limit = _CHECKS_ONCE if self._judging.is_loss_check else _STRIKES_ONCE
                verdict.left_out.append(f"{tests:,} tests share a kit, and {limit}, {_SEPARATE_TESTS}")
        return {
            name: rounds.verdicts.get(name) or Verdict(not_shaken=reason, is_exempt=reason == _SKIPPED)
            for name, reason in obstacles.items()
        }

    def _obstacle(self, name: str) -> str | None:
        expected = self._expected[name]
        if expected.passes:
            return None
        if expected.tests:
            return wording.FAILS_ANYWAY if expected.failing else _SKIPPED
        return None if self._is_clean else "it reported no result, and the command fails without a mishap"

    def _trial(self, name: str) -> Trial:
        kits = self._kits[name]
        clean: Result = Reported(damage=[damage for kit in kits for damage in kit.damage])
        plans = [kit.plan for kit in kits]
        return judge_loss(plans) if self._judging.is_loss_check else judge(plans, clean, name, self._judging)

    def _are_related(self, one: str, other: str) -> bool:
        """A test may use the kits of two names, and a Go test fails with its subtests."""
        is_nested = one.startswith(f"{other}/") or other.startswith(f"{one}/")
        is_related = is_nested or not self._expected[one].tests.isdisjoint(self._expected[other].tests)
        return is_related and not self._judging.is_loss_check

    def _start(self, steps: Round, progress: str) -> Start:
        def observer_for(name: str) -> ShakenKits | None:
            return ShakenKits.at(steps[name].mishap, steps[name].broker, self._kits[name]) if name in steps else None

        kits = RunKits(None, observer_for, self._names.find)
        kits.expected = len(steps)
        run = self._launch(kits, progress)
        start = start_of(run, kits.named, lambda name: self._expected.get(name) or Expected([]))
        if self._judging.is_loss_check:  # Every result is final, like that of a test that has reported its failure.
            names = [name for name, each in kits.named.items() if run.finished is None or each.kits in run.finished]
            return Start({name: start.tests[name]._replace(status="failed") for name in names})
        return start


def start_of(run: Run, named: Mapping[str, Named[ShakenKits]], expected_of: Callable[[str], Expected]) -> Start:
    """Splits one run of the command into the runs of its tests."""
    reports = [report for each in named.values() for report in each.reports]
    errors = [result.error for each in named.values() for result in each.results if result.error]
    output, tests = Output(run.whole_output, reports, errors), {}
    for name, each in named.items():
        expected, kit = expected_of(name), each.kits.judged if each.kits else None
        reported = output.reported(expected.new_failures(each.results), kit, next(iter(each.reports), ""))
        tests[name] = Seen(expected.status(each.results, has_command_failed=not run.passed), reported, run.seen_by(kit))
    return Start(tests, not run.passed, run.outcome.has_timed_out, run.error)
