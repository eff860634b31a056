"""Shakes a command as one test: its own broker and the kits without a name, judged by the exit code."""

from collections.abc import Callable, Sequence
from pathlib import Path

from pykbroker.cli.run import matching
from pykbroker.cli.run.kits import CleanKit, ShakenKits
from pykbroker.cli.run.matching import Birth
from pykbroker.cli.run.named_kits import RunKits
from pykbroker.cli.run.once import Outcome
from pykbroker.cli.run.shaken_run import Launch, Run
from pykbroker.text.words import count
from pykbroker.workbench.shake.judge import Judging, judge
from pykbroker.workbench.shake.loss_check.judge import judge_loss
from pykbroker.workbench.shake.runs.plan import NO_CLIENT, MishapPlan
from pykbroker.workbench.shake.runs.steps import Step, drive
from pykbroker.workbench.shake.runs.verdict import Verdict
from pykbroker.workbench.shake.wording import Terms

MAX_SHAKEN_KITS = 8  # each mishap of each kit costs a run of the whole command
_ATTEMPTS = 3  # for a mishap that has hit the kit of another test
_DECOY = "write-unconfirmed topic=pykbroker.unused"
_INVISIBLE = "a broker that a Python test starts itself is not visible here: {} it with `pytest --{}`"
_NOT_PYTHON = {"mvn", "mvnw", "gradle", "gradlew", "java", "go", "node", "npm", "npx", "pnpm", "yarn"}
_NO_TEST = "check that the tests ran, and that they use a kit or KAFKA_BOOTSTRAP_SERVERS"


class WholeCommand:
    def __init__(self, command: Sequence[str], launch: Launch, clean: Outcome, kits: list[CleanKit]) -> None:
        self._command, self._launch, self._clean, self._kits = command, launch, clean, kits
        self._known = [kit.traits for kit in kits]
        self._repeats, self._was_ended = 0, False
        self._is_order_fixed = not any(kit.later_kits for kit in self._known[1:])

    def judge(self, program: str, judging: Judging) -> Verdict[Run]:
        plans, left_out = _limited([kit.plan for kit in self._kits], judging.terms)
        clean = Run(self._clean, damage=[damage for kit in self._kits for damage in kit.damage])
        steps = judge_loss(plans) if judging.is_loss_check else judge(plans, clean, program, judging)
        verdict = drive(steps, self._run)
        verdict.runs += self._repeats
        verdict.left_out += left_out
        if judging.is_loss_check and self._was_ended:
            verdict.left_out.append("later or parallel tests on the same kit. If there are any, give each its own kit")
        if places := [place for place in matching.confusable(self._known) if plans[place].mishaps]:
            verdict.left_out.append(
                f"{_brokers(places)}: kits with the same topics and groups ran at the same time, so some may have "
                "missed a mishap. Give each test names of its own, or run one test at a time"
            )
        programs = [Path(word).stem for word in self._command]
        if verdict.not_shaken == NO_CLIENT and programs[0] in _NOT_PYTHON:
            verdict.left_out.append(_NO_TEST)
        elif verdict.not_shaken == NO_CLIENT or "pytest" in programs:
            verdict.left_out.append(_INVISIBLE.format(judging.terms.verb, judging.terms.label))
        return verdict

    def _run(self, step: Step) -> Run:
        if (mishap := step.mishap) is None:
            # The kits of other tests may get a mishap that they never reach. A test can notice even that.
            run, kits = self._start(step, lambda birth: None if self._is_order_fixed or not birth.place else _DECOY)
            return run._replace(damage=[damage for kit in kits.results for damage in kit.damage])
        target = self._known[step.broker]

        def choose(birth: Birth) -> str | None:
            names = set() if self._is_order_fixed else matching.names_in(mishap)
            return mishap if matching.may_be(birth, target, self._known, names) else None

        for attempt in range(_ATTEMPTS):
            self._repeats += bool(attempt)
            run, kits = self._start(step, choose)
            hit = kits.struck
            if all(target in matching.candidates(kit.traits, self._known) for kit in hit):
                return run.seen_by(hit[0] if hit else None)
            state = hit[0].state
            assert state is not None
            if len(hit) > 1 and not state.reached:  # each kit had the mishap, so the right one had it too
                return run.seen_by(hit[0])
            self._is_order_fixed = False
        what = "The mishap was not reached, because the kit of another test got it. Run one test at a time."
        return run._replace(state=state and state._replace(reached=False, is_name_unused=False, what=what))

    def _start(self, step: Step, choose: Callable[[Birth], str | None]) -> tuple[Run, ShakenKits]:
        kits = ShakenKits(choose, self._kits)
        run = self._launch(RunKits(kits), step.progress)
        self._was_ended |= run.outcome.has_timed_out
        return run, kits


def _limited(plans: list[MishapPlan], terms: Terms) -> tuple[list[MishapPlan], list[str]]:
    """Empties the plans after the first MAX_SHAKEN_KITS that have mishaps. Also returns a line that says so."""
    if not (places := [place for place, plan in enumerate(plans) if plan.mishaps][MAX_SHAKEN_KITS:]):
        return plans, []
    line = (
        f"{_brokers(places)}: left out {count(len(places), 'kit')}, because only {MAX_SHAKEN_KITS} are "
        f"{terms.participle} for one command, so {terms.verb} the other tests with a command of their own"
    )
    return [plan if place < places[0] else MishapPlan([], None, [], []) for place, plan in enumerate(plans)], [line]


def _brokers(places: list[int]) -> str:
    if len(places) > 2 and places[-1] - places[0] == len(places) - 1:
        return f"broker={places[0] + 1} to broker={places[-1] + 1}"
    return ", ".join(f"broker={place + 1}" for place in places)
