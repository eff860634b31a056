"""--mishap: runs the command once, under one mishap."""

import os
from collections.abc import Sequence

from pykbroker.cli.run import printing
from pykbroker.cli.run.kits import ShakenKits
from pykbroker.cli.run.matching import mask_of, names_in
from pykbroker.cli.run.named_kits import RunKits
from pykbroker.cli.run.once import Outcome, Setup, run_once
from pykbroker.cli.run.reported import Expected
from pykbroker.cli.run.shake import Choices
from pykbroker.cli.run.shaken_run import Run
from pykbroker.cli.run.suite import start_of
from pykbroker.system.exit_codes import BROKEN
from pykbroker.text.escaping import one_line
from pykbroker.text.near_names import most_similar
from pykbroker.text.words import count
from pykbroker.workbench.shake import loss_check
from pykbroker.workbench.shake.judge import judge_replay
from pykbroker.workbench.shake.loss_check.judge import note_result
from pykbroker.workbench.shake.runs.tally import (
    tally_of,
)
from pykbroker.workbench.shake.runs.target import name_of, split_broker, split_test
from pykbroker.workbench.shake.runs.verdict import Result, Verdict

_MAX_LISTED_KITS = 5


def replay(command: Sequence[str], setup: Setup, text: str, choices: Choices) -> tuple[Outcome, int]:
    """Runs the command under one mishap. Returns the outcome, and the exit code to use if the command's own is 0."""
    rest, test = split_test(text)
    name, verdict = test or os.path.basename(command[0]), Verdict[Result](not_shaken="the replay was stopped")
    replaying = _Replay(command, setup, text, is_strict=choices.is_strict)
    try:
        outcome, judged = replaying.of_test(rest, one_line(test)) if test else replaying.of_command()
        if outcome.is_interrupted or outcome.broker_failure:
            return outcome, 0
        verdict = printing.naming_failed_tests(name, judged)
    finally:
        is_written = printing.write_report(choices.report, {name: tally_of(verdict)})
    if verdict.not_shaken:
        printing.print_lines([f"pykbroker run: {text}: {verdict.not_shaken}{replaying.hint}"])
    for finding in verdict.findings:
        printing.print_lines(finding.lines)
    for line in (*verdict.doubts, *verdict.allowed):
        _say(line)
    if verdict.reached and name_of(text) == loss_check.NAME:  # The test's own result means nothing.
        outcome = outcome._replace(exit_code=0, diagnoses=None)
    return outcome, BROKEN if verdict.not_shaken or verdict.failures or not is_written else 0


class _Replay:
    """`hint` is advice for the case that the mishap was not reached."""

    def __init__(self, command: Sequence[str], setup: Setup, text: str, *, is_strict: bool) -> None:
        self._command, self._setup, self._text, self._is_strict = command, setup, text, is_strict
        self.hint = ""

    def of_command(self) -> tuple[Outcome, Verdict[Result]]:
        mishap, place = split_broker(self._text)
        run = self._run(observer := RunKits(kits := ShakenKits.at(mishap, place)))
        names = names_in(mishap)
        users = [kit.traits.birth.place for kit in kits.results if names and names <= kit.traits.names]
        if place and len(users) == 1 and users[0] not in (0, place) and not run.outcome.is_interrupted:
            _say(f"the kits started in another order. Running again, with {mishap} for each of them")
            run = self._run(observer := RunKits(kits := ShakenKits(lambda birth: mishap if birth.place else None)))
        if created := kits.results[1:]:
            self.hint = f" The command created {count(len(created), 'kit')}: broker=2 selects the first one."
        elif tests := list(observer.named):
            self.hint = f" The kits are named after tests: select one with test=NAME, such as {tests[0]!r}."
        elif place:
            self.hint = " The command created no kit with POST /api/kits."
        return run.outcome, self._verdict(run.seen_by(kits.judged), kits)

    def of_test(self, text: str, test: str) -> tuple[Outcome, Verdict[Result]]:
        mishap, place = split_broker(text)

        def observer_for(name: str) -> ShakenKits | None:
            return ShakenKits.at(mishap, place) if name == test else None

        def rename(name: str) -> str:
            return test if mask_of(name) == mask_of(test) else name

        run = self._run(kits := RunKits(None, observer_for))
        if test not in kits.named and list(map(rename, kits.named)).count(test) == 1 and not run.outcome.is_interrupted:
            _say("the test's name differs in each run. Running again, with the mishap for the similar name")
            run = self._run(kits := RunKits(None, observer_for, rename))
        start = start_of(run, kits.named, lambda _: Expected([]))
        if (seen := start.tests.get(test)) is None:
            self.hint = _other_kits(test, list(kits.named))
            return run.outcome, Verdict(not_shaken="The mishap was not reached, because no kit has this name.")
        is_told = seen.status == "failed" or (seen.status == "passed" and start.has_failed_test)
        return run.outcome, self._verdict(seen.reported if is_told else seen.by_exit_code, next(kits.observers()))

    def _run(self, kits: RunKits[ShakenKits]) -> Run:
        return Run(run_once(self._command, self._setup._replace(observer=kits)))

    def _verdict(self, run: Result, kits: ShakenKits) -> Verdict[Result]:
        if name_of(self._text) == loss_check.NAME and (verdict := note_result(Verdict(), self._text, run)).reached:
            return verdict
        return judge_replay(self._text, run, kits.judged.service if kits.judged else None, is_strict=self._is_strict)


def _other_kits(test: str, names: list[str]) -> str:
    if not names:
        return " The command created no kit that is named after a test."
    similar = most_similar(test, names)
    more = f" and {len(names) - _MAX_LISTED_KITS:,} more" if len(names) > _MAX_LISTED_KITS else ""
    return (
        (f" Did you mean {similar!r}?" if similar else "")
        + f" The command created {', '.join(map(repr, names[:_MAX_LISTED_KITS]))}{more}."
        " A shared kit may be named after the first class that uses it, so run the same tests as when shaking."
    )


def _say(message: str) -> None:
    printing.print_lines([f"pykbroker run: {message}"])
