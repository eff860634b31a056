"""One run of a command after its clean run, as the judge sees it."""

import math
import os
import tempfile
from collections import Counter
from collections.abc import Callable, Sequence
from typing import NamedTuple

from pykbroker.cli.run.kits import ShakenKit, ShakenKits
from pykbroker.cli.run.named_kits import RunKits
from pykbroker.cli.run.once import Outcome, Setup, run_once
from pykbroker.system.foreground import Unattended
from pykbroker.text.words import duration
from pykbroker.workbench.shake.observation.damage import Damage
from pykbroker.workbench.shake.program_errors import with_program_errors
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.run import CheckStage
from pykbroker.workbench.shake.runs.steps import stuck_after, time_limit

MAX_OUTPUT_BYTES = 20_000  # of the end of a failed run's output
_MAX_SEARCHED_BYTES = 8 * 2**20  # of the end of the output, for the parts that belong to each test


class Yardstick(NamedTuple):
    """The clean run: its duration, its age when its last named kit ended, and the events of each name."""

    seconds: float
    last_event_age: float
    events: Counter[str]

    def is_complete(self, kits: RunKits[ShakenKits]) -> bool:
        """Returns whether every expected test has reported and ended its kits. Unnamed kits must have no mishap."""
        return kits.unnamed is None and kits.have_all_ended and kits.events >= self.events

    def exit_age(self, kits: RunKits[ShakenKits]) -> float:
        """Returns the age by which a complete run should exit. A test that fails early does not speed up the others."""
        rest = max(self.seconds - self.last_event_age, 0)
        return max(kits.last_event_age, self.last_event_age) + stuck_after(rest)


class Run(NamedTuple):
    """`stuck` says why the command was ended before its time limit. `output` is the end of `whole_output`.

    `has_lingered`: it was ended after its tests, or after a failed one, while no named kit was running.
    `finished` is set if the loss check has ended the command. Only those observers have a result that counts.
    """

    outcome: Outcome
    state: MishapState | None = None
    damage: Sequence[Damage] = ()
    output: str = ""
    stuck: str | None = None
    whole_output: str = ""
    has_lingered: bool = False
    cause: str | None = None  # Unrelated failures can end with one text, so the judge compares only their damage.
    finished: Sequence[ShakenKits] | None = None

    @property
    def passed(self) -> bool:
        return not self.outcome.exit_code and not self.outcome.has_timed_out

    @property
    def error(self) -> str | None:
        lines = self.output.strip().splitlines()
        return f"the command {self.ending}" + (f", and its last line was: {lines[-1].strip()}" if lines else "")

    @property
    def ending(self) -> str:
        if not self.outcome.has_timed_out:
            return f"exited with code {self.outcome.exit_code}"
        reason = f"no client made progress: {self.stuck.rstrip('.')}" if self.stuck else "it reached its time limit"
        if self.has_lingered:
            reason = "it did not exit after its tests"
        return f"was ended after {duration(self.outcome.seconds)}, because {reason}"

    def seen_by(self, kit: ShakenKit | None) -> Run:
        if kit is None:
            return self
        state, damage = with_program_errors(kit.state, kit.damage, kit.service, self.output)
        return self._replace(state=state, damage=damage)


Launch = Callable[[RunKits[ShakenKits], str], Run]  # starts the command and shows progress, or raises Abandoned


def run_unattended(
    command: Sequence[str], setup: Setup, kits: RunKits[ShakenKits], clean: Yardstick, signals: Sequence[int] = ()
) -> Run:
    """Runs the command without input, keeps its output instead of showing it, and ends it if it hangs.

    The limits count from the last start or end of a named test, so that the delays of many mishaps may add up.
    `signals` is filled with the stop signals that arrive while the broker starts. Any of them ends the command too.
    """
    stuck, finished = None, None

    def must_end(age: float) -> bool:
        nonlocal stuck, finished
        if signals or (clean.is_complete(kits) and age > clean.exit_age(kits)):
            return True
        observers, seconds = list(kits.observers()), age - kits.active_age
        # A new start needs about this long to get back to the running test.
        is_restart_faster = seconds > min(kits.active_age, clean.seconds)
        if finished := _finished_checks(observers, kits.expected, may_restart=is_restart_faster):
            return True
        delay = max((each.delay for each in observers), default=0)
        if seconds > stuck_after(clean.seconds) + delay:
            reasons = [reason for each in observers for reason in each.why_stuck()]
            stuck = reasons[-1] if reasons and all(reasons) else None
        return stuck is not None or (math.isinf(limit) and seconds > time_limit(clean.seconds) + delay)

    limit = time_limit(clean.seconds) if kits.unnamed else math.inf
    with tempfile.TemporaryFile() as output:
        outcome = run_once(command, setup._replace(observer=kits), Unattended(output, limit, must_end))
        output.seek(max(output.seek(0, os.SEEK_END) - _MAX_SEARCHED_BYTES, 0))
        data = output.read()
    tail, whole = (part.decode(errors="replace") for part in (data[-MAX_OUTPUT_BYTES:], data))
    is_over = clean.is_complete(kits) or (kits.have_all_ended and kits.has_failed_test)
    has_lingered = outcome.has_timed_out and is_over
    return Run(outcome, output=tail, stuck=stuck, whole_output=whole, has_lingered=has_lingered, finished=finished)


def _finished_checks(observers: list[ShakenKits], expected: int, *, may_restart: bool) -> list[ShakenKits] | None:
    """Returns the observers that have a result, if the command should be ended because a test waits in vain.

    A single test cannot be interrupted from outside its process. So the tests that have not had their turn need another
    start of the command.
    """
    stages = {each: each.check_stages() for each in observers}
    waiting = [each for each in observers if stages[each] & {CheckStage.OVER, CheckStage.AWAITS_CLOSE}]
    finished = [each for each in observers if each in waiting or each.struck]
    if waiting and len(finished) >= expected:
        return finished
    is_any_open = any(each & {CheckStage.RUNNING, CheckStage.AWAITS_CLOSE} for each in stages.values())
    return finished if waiting and may_restart and not is_any_open else None
