"""Shakes a command as one test: its own broker and the kits without a name, judged by the exit code."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pykbroker.cli.run.kits import CleanKits, ShakenKits
from pykbroker.cli.run.named_kits import RunKits
from pykbroker.cli.run.once import Outcome
from pykbroker.cli.run.shaken_run import Launch, Run
from pykbroker.shake.judge import Abandoned, Judging, Step, drive, judge
from pykbroker.shake.plan import NO_CLIENT, MishapPlan
from pykbroker.shake.verdict import Verdict
from pykbroker.text.words import count

MAX_SHAKEN_KITS = 8  # each mishap of each kit costs a run of the whole command
_UNORDERED = (
    "kits without a name ran at the same time or in another order, so some may have missed a mishap. Name each kit "
    "after its test, or run one test at a time in a fixed order"
)
_OTHER_KIT = "The mishap was not reached, because the kit of another test got it."
_INVISIBLE = "a broker that a Python test starts itself is not visible here: shake it with `pytest --kafka-shake`"
_NOT_PYTHON = {"mvn", "mvnw", "gradle", "gradlew", "java", "go", "node", "npm", "npx", "pnpm", "yarn"}
_NO_TEST = "check that the tests ran, and that they use a kit or KAFKA_BOOTSTRAP_SERVERS"


class WholeCommand:
    """A kit is identified by its place in the order of creation. The run's own broker has the place 0."""

    def __init__(self, command: Sequence[str], launch: Launch, clean: Outcome, kits: CleanKits) -> None:
        self._command, self._launch, self._clean, self._kits = command, launch, clean, kits.results
        self._unordered = set(kits.overlapping)

    def judge(self, program: str, is_strict: bool) -> Verdict[Run]:
        plans, left_out = _limited([kit.plan for kit in self._kits])
        clean = Run(self._clean, damage=[damage for kit in self._kits for damage in kit.damage])
        verdict = Verdict[Run]()
        steps = judge(plans, clean, program, Judging(is_strict), verdict)
        try:
            drive(steps, self._run)
        except Abandoned as error:
            with suppress(StopIteration):
                steps.throw(error)
        verdict.left_out += left_out
        if places := [place for place in sorted(self._unordered) if plans[place].mishaps]:
            # If every mishap has missed, the order explains it, and a doubt does not fail the run.
            (verdict.left_out if verdict.reached else verdict.doubts).append(f"{_brokers(places)}: {_UNORDERED}")
        programs = [Path(word).stem for word in self._command]
        if verdict.not_shaken == NO_CLIENT and programs[0] in _NOT_PYTHON:
            verdict.left_out.append(_NO_TEST)
        elif verdict.not_shaken == NO_CLIENT or "pytest" in programs:
            verdict.left_out.append(_INVISIBLE)
        return verdict

    def _run(self, step: Step) -> Run:
        kits = ShakenKits(step.mishap, step.broker, self._kits)
        run = self._launch(RunKits(kits), step.progress).seen_by(kits.judged)
        if run.state and self._has_moved(step.broker, kits):
            self._unordered.add(step.broker)
            if run.damage or not run.passed:  # the mishap may have been left out for the test that got it
                return run._replace(state=run.state._replace(reached=False, what=_OTHER_KIT), damage=())
        return run

    def _has_moved(self, place: int, kits: ShakenKits) -> bool:
        """Returns whether the clean run's kit has appeared at another place, or one with its own faults at this one."""
        known = {kit.traits for kit in self._kits}
        changed = {kit.traits.place: kit.traits for kit in kits.results if kit.traits not in known}
        if not place or place not in changed:
            return False
        names = self._kits[place].traits.names
        return changed[place].has_own_faults or any(kit.names == names for kit in changed.values())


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
