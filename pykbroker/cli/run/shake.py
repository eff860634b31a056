"""--shake and --mishap: runs the command under mishaps, and judges each run by its exit code."""

import os
import shlex
import shutil
import sys
import tempfile
from collections.abc import Sequence

from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.cli.run.once import Outcome, Setup, run_once
from pykbroker.shake import operations, report
from pykbroker.shake.judge import Step, Verdict, judge, time_limit
from pykbroker.shake.operations import MishapState
from pykbroker.shake.plan import MishapPlan, plan_mishaps
from pykbroker.shake.run import prepare_shaken_run
from pykbroker.system.exit_codes import BROKEN
from pykbroker.system.foreground import Unattended
from pykbroker.system.terminal import enable_ansi_escapes
from pykbroker.text.escaping import one_line
from pykbroker.text.words import duration

MAX_OUTPUT_BYTES = 20_000  # of the end of a failed run's output


class _Stopped(Exception):
    """A signal or a broker's crash has ended the shaking."""

    def __init__(self, outcome: Outcome) -> None:
        self.outcome = outcome


class _Run:
    """Runs the command with the waits of a shaken run, and under `mishap` unless that is None."""

    def __init__(self, command: Sequence[str], setup: Setup, mishap: str | None, seconds: float | None = None) -> None:
        """With a limit of `seconds`, the command gets no input, and its output is kept instead of shown."""
        self._mishap = mishap
        self.state: MishapState | None = None
        setup = setup._replace(
            preparations=[*setup.preparations, self._prepare], inspections=[*setup.inspections, self._inspect]
        )
        with tempfile.TemporaryFile() as output:
            self.outcome = run_once(command, setup, None if seconds is None else Unattended(output, seconds))
            output.seek(max(output.seek(0, os.SEEK_END) - MAX_OUTPUT_BYTES, 0))
            self.output = output.read().decode(errors="replace")
        self.passed = not self.outcome.exit_code and not self.outcome.has_timed_out

    async def _prepare(self, kit: LocalCluster) -> None:
        await prepare_shaken_run(kit, self._mishap)

    async def _inspect(self, kit: LocalCluster) -> None:
        if self._mishap is not None:
            self.state = await operations.mishap_state(kit)


def replay(command: Sequence[str], setup: Setup, mishap: str) -> tuple[Outcome, int]:
    """Runs the command under one mishap. Returns the outcome, and the exit code to use if the command's own is 0."""
    run = _Run(command, setup, mishap)
    if run.state is None or run.outcome.is_interrupted:
        return run.outcome, 0
    if not run.state.reached:
        _print([f"pykbroker run: {mishap}: {run.state.what}"])
        return run.outcome, BROKEN
    if not run.passed:
        _print(report.explanation(report.REPLAYED, run.state))
    return run.outcome, 0


def shake(command: Sequence[str], setup: Setup, leave_out: list[str]) -> tuple[Outcome, int]:
    """Runs the command cleanly and then under each mishap.

    Returns the outcome of the clean run, or of the run that was stopped, and the exit code to use if its own is 0.
    """
    plans: list[MishapPlan] = []

    async def plan(kit: LocalCluster) -> None:
        plans.append(await plan_mishaps(kit, leave_out))

    preparations, inspections = [*setup.preparations, operations.watch_for_mishaps], [*setup.inspections, plan]
    clean = run_once(command, setup._replace(preparations=preparations, inspections=inspections))
    if clean.is_interrupted or clean.broker_failure:
        return clean, BROKEN

    def run(step: Step) -> _Run:
        _show_progress(f"kafka-shake: {step.progress}")
        try:
            result = _Run(command, setup, step.mishap, time_limit(clean.seconds))
        finally:
            _show_progress("")
        if result.outcome.is_interrupted or result.outcome.broker_failure:
            raise _Stopped(result.outcome)
        return result

    try:
        verdict = Verdict[_Run](not_shaken=report.FAILS_ANYWAY) if clean.exit_code else judge(plans[0], run)
    except _Stopped as stopped:
        return stopped.outcome._replace(diagnoses=None), BROKEN
    program = os.path.basename(command[0])
    if finding := verdict.finding:
        outcome = finding.run.outcome
        if finding.run.output.strip():
            print(f"The output under the mishap:\n{finding.run.output.rstrip()}", file=sys.stderr)
        ending = f"exited with code {outcome.exit_code}"
        if outcome.has_timed_out:
            ending = f"hung, and was ended after {duration(outcome.seconds)}"
        _print(
            [
                *report.explanation(report.CONFIRMED, finding.state),
                f"To replay it:  --mishap {_quoted(finding.mishap)}",
                f"To accept it:  --shake-except {report.name_of(finding.mishap)}",
                f"{program} {ending}.",
                *(f"  {line}" for line in outcome.diagnoses or ()),
            ]
        )
    _print(report.summary({program: report.tally_of(verdict)}, is_verbose=True))
    return clean, BROKEN if finding else 0


def _quoted(text: str) -> str:
    """Prefers double quotes, which every shell understands."""
    return shlex.quote(text) if set(text) & set('"$`\\!') else f'"{text}"'


def _print(lines: list[str]) -> None:
    print(*map(one_line, lines), sep="\n", file=sys.stderr)


def _show_progress(line: str) -> None:
    if enable_ansi_escapes(sys.stderr):
        width = shutil.get_terminal_size().columns - 1
        print(f"{one_line(line):{width}.{width}}", end="\r", file=sys.stderr, flush=True)
