"""One run of a command after its clean run, as the judge sees it."""

import math
import os
import re
import tempfile
from collections.abc import Callable, Sequence
from typing import NamedTuple

from pykbroker.cli.run.kits import ShakenKit, ShakenKits
from pykbroker.cli.run.named_kits import RunKits
from pykbroker.cli.run.once import Outcome, Setup, run_once
from pykbroker.shake.commit_errors import after_crash
from pykbroker.shake.judge import stuck_after, time_limit
from pykbroker.shake.observation.damage import Damage
from pykbroker.shake.operations import MishapState
from pykbroker.shake.reported_errors import unless_reported, with_reported_error
from pykbroker.system.foreground import Unattended
from pykbroker.text.words import duration

MAX_OUTPUT_BYTES = 20_000  # of the end of a failed run's output
_MAX_SEARCHED_BYTES = 8 * 2**20  # of the end of the output, for the parts that belong to each test
_CAUSE_LINES = 40  # more than the advice that Maven and npm print after every failure
_VARYING = re.compile(r"\b[0-9a-f]{6,}\b|0x[0-9a-f]+|\d+(?:\.\d+)+(?::\d+)?|(?<![:\d])\d+|(?<=\d:)\d+", re.IGNORECASE)


class Run(NamedTuple):
    """`stuck` says why the command was ended before its time limit. `output` is the end of `whole_output`."""

    outcome: Outcome
    state: MishapState | None = None
    damage: Sequence[Damage] = ()
    output: str = ""
    stuck: str | None = None
    whole_output: str = ""

    @property
    def passed(self) -> bool:
        return not self.outcome.exit_code and not self.outcome.has_timed_out

    @property
    def cause(self) -> str | None:
        """The end of the output, without times, counts, ids and addresses. The 12 of "main.go:12" stays."""
        lines = self.output.strip().splitlines()[-_CAUSE_LINES:]
        if self.passed or not lines:
            return None
        return "\n".join([str(self.outcome.exit_code), *map(without_varying, lines)])

    @property
    def error(self) -> str | None:
        lines = self.output.strip().splitlines()
        return f"the command {self.ending}" + (f", and its last line was: {lines[-1].strip()}" if lines else "")

    @property
    def ending(self) -> str:
        if not self.outcome.has_timed_out:
            return f"exited with code {self.outcome.exit_code}"
        reason = f"no client made progress: {self.stuck.rstrip('.')}" if self.stuck else "it reached its time limit"
        return f"was ended after {duration(self.outcome.seconds)}, because {reason}"

    def seen_by(self, kit: ShakenKit | None) -> "Run":
        if kit is None:
            return self
        state = kit.state and after_crash(with_reported_error(kit.state, self.output), self.output)
        return self._replace(state=state, damage=kit.damage and unless_reported(kit.damage, self.output))


Launch = Callable[[RunKits[ShakenKits], str], Run]  # starts the command, and shows a line of progress


def without_varying(text: str) -> str:
    return _VARYING.sub("#", text)


def run_unattended(command: Sequence[str], setup: Setup, kits: RunKits[ShakenKits], clean_seconds: float) -> Run:
    """Runs the command without input, keeps its output instead of showing it, and ends it if it hangs.

    The limits count from the last start or end of a named test, so that the delays of many mishaps may add up.
    """
    stuck = None

    def must_end(age: float) -> bool:
        nonlocal stuck
        observers, seconds = list(kits.observers()), age - kits.active_age
        delay = max((each.delay for each in observers), default=0)
        if seconds > stuck_after(clean_seconds) + delay:
            reasons = [reason for each in observers for reason in each.why_stuck()]
            stuck = reasons[-1] if reasons and all(reasons) else None
        return stuck is not None or (math.isinf(limit) and seconds > time_limit(clean_seconds) + delay)

    limit = time_limit(clean_seconds) if kits.unnamed else math.inf
    with tempfile.TemporaryFile() as output:
        outcome = run_once(command, setup._replace(observer=kits), Unattended(output, limit, must_end))
        output.seek(max(output.seek(0, os.SEEK_END) - _MAX_SEARCHED_BYTES, 0))
        data = output.read()
    tail, whole = (part.decode(errors="replace") for part in (data[-MAX_OUTPUT_BYTES:], data))
    return Run(outcome, output=tail, stuck=stuck, whole_output=whole)
