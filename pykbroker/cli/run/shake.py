"""--shake and --mishap: runs the command under mishaps, and judges each run by its exit code and its damage."""

import os
import shlex
import shutil
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from pykbroker.cli.run import matching
from pykbroker.cli.run.kits import CleanKit, CleanKits, ShakenKit, ShakenKits
from pykbroker.cli.run.matching import Birth
from pykbroker.cli.run.once import Outcome, Setup, run_once
from pykbroker.cli.run.shaken_run import Run, run_unattended
from pykbroker.shake import report, wording
from pykbroker.shake.judge import NO_CLIENT, Judging, Step, drive, judge
from pykbroker.shake.plan import MishapPlan
from pykbroker.shake.target import split_broker
from pykbroker.shake.verdict import Finding, Verdict
from pykbroker.system.exit_codes import BROKEN
from pykbroker.system.terminal import enable_ansi_escapes
from pykbroker.text.escaping import one_line
from pykbroker.text.words import count

MAX_SHAKEN_KITS = 8  # each mishap of each kit costs a run of the whole command
_ATTEMPTS = 3  # for a mishap that has hit the kit of another test
_DECOY = "write-unconfirmed topic=pykbroker.unused"
_INVISIBLE = "a broker that a Python test starts itself is not visible here: shake it with `pytest --kafka-shake`"


class Choices(NamedTuple):
    leave_out: list[str]
    also: list[str]
    is_strict: bool
    report: Path | None


class _Stopped(Exception):
    """A signal or a broker's crash has ended the shaking."""

    def __init__(self, outcome: Outcome) -> None:
        self.outcome = outcome


def shake(command: Sequence[str], setup: Setup, choices: Choices) -> tuple[Outcome, int]:
    """Runs the command cleanly and then under each mishap.

    Returns the outcome of the clean run, or of the run that was stopped, and the exit code to use if its own is 0.
    """
    program, verdict = os.path.basename(command[0]), Verdict[Run](not_shaken="the shaking was stopped")
    try:
        kits = CleanKits(choices.leave_out, choices.also)
        clean = run_once(command, setup._replace(observer=kits))
        if clean.is_interrupted or clean.broker_failure:
            return clean, BROKEN
        if clean.exit_code:
            verdict = Verdict(not_shaken=wording.FAILS_ANYWAY)
        else:
            verdict = _Shaking(command, setup, clean, kits.results).judge(program, choices.is_strict)
    except _Stopped as stopped:
        return stopped.outcome._replace(diagnoses=None), BROKEN
    finally:
        is_written = _write_report(choices.report, program, verdict)
    for finding in verdict.failures:
        _print_failure(program, finding, verdict.names_to_accept(finding))
    tallies = {program: report.tally_of(verdict)}
    _print(report.summary(tallies, is_verbose=True))
    return clean, BROKEN if verdict.failures or report.is_nothing_shaken(tallies) or not is_written else 0


class _Shaking:
    def __init__(self, command: Sequence[str], setup: Setup, clean: Outcome, kits: list[CleanKit]) -> None:
        self._command, self._setup, self._clean, self._kits = command, setup, clean, kits
        self._known = [kit.traits for kit in kits]
        self._repeats = 0
        self._is_order_fixed = not any(kit.later_kits for kit in self._known[1:])

    def judge(self, program: str, is_strict: bool) -> Verdict[Run]:
        plans, left_out = _limited([kit.plan for kit in self._kits])
        clean = Run(self._clean, damage=[damage for kit in self._kits for damage in kit.damage])
        verdict = drive(judge(plans, clean, program, Judging(is_strict)), self._run)
        verdict.runs += self._repeats
        verdict.left_out += left_out
        if places := [place for place in matching.confusable(self._known) if plans[place].mishaps]:
            verdict.left_out.append(
                f"{_brokers(places)}: kits with the same topics and groups ran at the same time, so some may have "
                "missed a mishap. Give each test names of its own, or run one test at a time"
            )
        if verdict.not_shaken == NO_CLIENT or any(os.path.basename(word) == "pytest" for word in self._command):
            verdict.left_out.append(_INVISIBLE)
        return verdict

    def _run(self, step: Step) -> Run:
        if (mishap := step.mishap) is None:
            # The kits of other tests may get a mishap that they never reach. A test can notice even that.
            run, kits = self._start(step, lambda birth: None if self._is_order_fixed or not birth.place else _DECOY)
            return run._replace(damage=[damage for kit in kits for damage in kit.damage])
        target = self._known[step.broker]

        def choose(birth: Birth) -> str | None:
            names = set() if self._is_order_fixed else matching.names_in(mishap)
            return mishap if matching.may_be(birth, target, self._known, names) else None

        for attempt in range(_ATTEMPTS):
            self._repeats += bool(attempt)
            run, kits = self._start(step, choose)
            hit = _with_mishap(kits)
            if all(target in matching.candidates(kit.traits, self._known) for kit in hit):
                return run.seen_by(hit[0] if hit else None)
            if len(hit) > 1 and not _is_reached(hit[0]):  # each kit had the mishap, so the right one had it too
                return run.seen_by(hit[0])
            self._is_order_fixed = False
        assert hit[0].state is not None
        what = "The mishap was not reached, because the kit of another test got it. Run one test at a time."
        return run._replace(state=hit[0].state._replace(reached=False, is_name_unused=False, what=what))

    def _start(self, step: Step, choose: Callable[[Birth], str | None]) -> tuple[Run, list[ShakenKit]]:
        kits = ShakenKits(choose, self._kits)
        _show_progress(f"kafka-shake: {step.progress}")
        try:
            run = run_unattended(self._command, self._setup, kits, self._clean.seconds)
        finally:
            _show_progress("")
        if run.outcome.is_interrupted or run.outcome.broker_failure:
            raise _Stopped(run.outcome)
        return run, kits.results


def _is_reached(kit: ShakenKit) -> bool:
    return bool(kit.state and kit.state.reached)


def _with_mishap(kits: list[ShakenKit]) -> list[ShakenKit]:
    """Returns the kits that have reached the mishap, or else all that had it, first those that use its names."""
    return [kit for kit in kits if _is_reached(kit)] or sorted(
        (kit for kit in kits if kit.state), key=lambda kit: bool(kit.state and kit.state.is_name_unused)
    )


def _limited(plans: list[MishapPlan]) -> tuple[list[MishapPlan], list[str]]:
    """Empties the plans after the first MAX_SHAKEN_KITS that have mishaps. Also returns a line that says so."""
    if not (places := [place for place, plan in enumerate(plans) if plan.mishaps][MAX_SHAKEN_KITS:]):
        return plans, []
    line = (
        f"{_brokers(places)}: left out {count(len(places), 'kit')}, because only {MAX_SHAKEN_KITS} are shaken for one "
        "command. Shake the other tests with a command of their own"
    )
    return [plan if place < places[0] else MishapPlan([], None, [], []) for place, plan in enumerate(plans)], [line]


def _brokers(places: list[int]) -> str:
    if len(places) > 2 and places[-1] - places[0] == len(places) - 1:
        return f"broker={places[0] + 1} to broker={places[-1] + 1}"
    return ", ".join(f"broker={place + 1}" for place in places)


def replay(command: Sequence[str], setup: Setup, text: str, choices: Choices) -> tuple[Outcome, int]:
    """Runs the command under one mishap. Returns the outcome, and the exit code to use if the command's own is 0."""
    program, verdict = os.path.basename(command[0]), Verdict[Run](not_shaken="the replay was stopped")
    try:
        run, hint = _replayed(command, setup, text)
        if run.outcome.is_interrupted or run.outcome.broker_failure:
            return run.outcome, 0
        verdict = _replay_verdict(run, text, choices.is_strict)
    finally:
        is_written = _write_report(choices.report, program, verdict)
    if verdict.not_shaken:
        _print([f"pykbroker run: {text}: {verdict.not_shaken}{hint}"])
    for finding in verdict.findings:
        _print(finding.lines)
    return run.outcome, BROKEN if verdict.not_shaken or verdict.failures or not is_written else 0


def _replayed(command: Sequence[str], setup: Setup, text: str) -> tuple[Run, str]:
    """Returns the run, and advice for the case that it has not reached the mishap."""
    mishap, place = split_broker(text)

    def start(is_chosen: Callable[[Birth], bool]) -> tuple[Run, list[ShakenKit]]:
        kits = ShakenKits(lambda birth: mishap if is_chosen(birth) else None)
        run = Run(run_once(command, setup._replace(observer=kits)))
        return run.seen_by(next(iter(_with_mishap(kits.results)), None)), kits.results

    run, kits = start(lambda birth: birth.place == place)
    names = matching.names_in(mishap)
    users = [kit.traits.birth.place for kit in kits if names and names <= kit.traits.names]
    if place and len(users) == 1 and users[0] not in (0, place) and not run.outcome.is_interrupted:
        _print([f"pykbroker run: the kits started in another order. Running again, with {mishap} for each of them"])
        run, kits = start(lambda birth: birth.place > 0)
    if len(kits) == 1:
        return run, " The command created no kit with POST /api/kits." if place else ""
    return run, f" The command created {count(len(kits) - 1, 'kit')}: broker=2 selects the first one."


def _replay_verdict(run: Run, text: str, is_strict: bool) -> Verdict[Run]:
    if not (run.state and run.state.reached):
        return Verdict(not_shaken=wording.why_not_reached(run.state))
    verdict = Verdict[Run](reached=1)
    if not run.passed:
        verdict.findings.append(Finding("failure", text, wording.explanation(wording.REPLAYED, run.state), run))
    elif run.damage:
        lines = wording.damaged(run.damage, run.state)
        verdict.findings.append(Finding("failure" if is_strict else "warning", text, lines, run))
    return verdict


def _print_failure(program: str, finding: Finding[Run], names: list[str]) -> None:
    run, lines = finding.run, list(finding.lines)
    is_explained = run.passed or finding.same_as is not None
    if not is_explained and run.output.strip():
        print(f"The output under the mishap:\n{run.output.rstrip()}", file=sys.stderr)
    if finding.mishap:
        lines.append(f"To replay it:  --mishap {_quoted(finding.mishap)}")
    if names:
        lines.append("To accept it:  " + " ".join(f"--shake-except {name}" for name in names))
    if not is_explained:
        lines += [f"{program} {run.ending}.", *(f"  {line}" for line in run.outcome.diagnoses or ())]
    _print([*lines, ""])


def _write_report(file: Path | None, program: str, verdict: Verdict[Run]) -> bool:
    """Returns False after printing why the file could not be written."""
    try:
        if file is not None:
            report.write_report(file, {program: report.tally_of(verdict)})
    except OSError as error:
        _print([f"pykbroker run: --shake-report: cannot write {file}: {error.strerror}"])
        return False
    return True


def _quoted(text: str) -> str:
    """Prefers double quotes, which every shell understands."""
    return shlex.quote(text) if set(text) & set('"$`\\!') else f'"{text}"'


def _print(lines: list[str]) -> None:
    print(*map(one_line, lines), sep="\n", file=sys.stderr)


def _show_progress(line: str) -> None:
    if enable_ansi_escapes(sys.stderr):
        width = shutil.get_terminal_size().columns - 1
        print(f"{one_line(line):{width}.{width}}", end="\r", file=sys.stderr, flush=True)
