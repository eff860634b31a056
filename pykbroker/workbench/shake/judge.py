"""Decides which runs a passing test gets, and what is blamed on a mishap. Does no I/O."""

from collections.abc import Collection, Generator, Hashable, Sequence
from dataclasses import dataclass, field

from pykbroker.text.words import count
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake import wording
from pykbroker.workbench.shake.observation.damage import NOT_CHECKED, Damage
from pykbroker.workbench.shake.runs.doubt import Doubt
from pykbroker.workbench.shake.runs.inference import Feeder
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.plan import ALL_LEFT_OUT, NO_CLIENT, MishapPlan, why_not_shaken
from pykbroker.workbench.shake.runs.steps import Abandoned, Step
from pykbroker.workbench.shake.runs.table import Fact, Row, Ruling, decide
from pykbroker.workbench.shake.runs.target import name_of, with_broker
from pykbroker.workbench.shake.runs.verdict import Level, Origin, Result, ShakeFinding, Verdict, why_not_reached

FAILURES_NEEDED = 3


@dataclass
class Judging:
    """State shared by all tests of one command. `is_strict` turns warnings into failures."""

    is_strict: bool = False
    is_loss_check: bool = False
    causes: dict[Hashable, Origin] = field(default_factory=dict)

    @property
    def terms(self) -> wording.Terms:
        return wording.LOSS_CHECK if self.is_loss_check else wording.SHAKING


def judge[R: Result](
    plans: Sequence[MishapPlan],
    clean: R,
    test: str,
    judging: Judging,
    verdict: Verdict[R] | None = None,
    *,
    own_clients: Collection[str] = ("Producer", "Consumer"),
) -> Generator[Step, R, Verdict[R]]:
    """Yields the runs that a test needs after its clean run has passed, and must be sent the result of each.

    A failure is blamed on a mishap only if it occurs three times after the mishap was reached, and the test then
    passes without the mishap. One failure is enough if its cause has been confirmed before. A given `verdict` is
    filled after each mishap, so that an interrupted caller has the findings so far. `own_clients` has "Producer" or
    "Consumer" if the test may create such a client itself.
    """
    return _Trial(clean, test, judging, verdict or Verdict(), own_clients).steps(plans)


def judge_replay[R: Result](text: str, run: R, service: Service | None, *, is_strict: bool) -> Verdict[R]:
    """Judges the only run of a replay. A failed test is a failure, whatever the declaration allows."""
    if not ((state := run.state) and state.reached):
        return Verdict(not_shaken=why_not_reached(state))
    verdict, row = Verdict[R](reached=1), decide(service, run.passed, state.facts or ())
    _list_if_excused(verdict, row, text, run, state)
    if not run.passed:
        verdict.findings.append(ShakeFinding("failure", text, wording.explanation(wording.REPLAYED, state), run))
    elif run.damage or row.ruling is Ruling.BROKE:
        level: Level = "failure" if is_strict or row.ruling is Ruling.BROKE else "warning"
        verdict.findings.append(ShakeFinding(level, text, wording.damaged(run.damage, state), run))
    return verdict


def _list_if_excused[R: Result](verdict: Verdict[R], row: Row, text: str, run: R, state: MishapState) -> None:
    if row.ruling is Ruling.DOUBT:
        verdict.doubts.append(wording.doubted(text, run, state, row.reason))
    elif row.ruling is Ruling.ALLOWED:
        verdict.allowed.append(wording.allowed(text, run, state, row.reason))


class _Trial[R: Result]:
    def __init__(self, clean: R, test: str, judging: Judging, verdict: Verdict[R], own: Collection[str]) -> None:
        self._clean, self._test, self._judging, self._verdict = clean, test, judging, verdict
        self._warning: Level = "failure" if judging.is_strict else "warning"
        self._usual_damage = {damage.kind for damage in clean.damage}
        self._warnings: dict[Hashable, int] = {}  # the index of the finding for each damage or cause
        self._own_causes: dict[Hashable, Origin] = {}
        self._own_clients = own
        self._feeder: Feeder | None = None  # is set if the mishap that is being tried may strike the test's producer
        self._service: Service | None = None  # of the broker that gets that mishap
        self._has_random_names = self._accepts_redelivery = False
        self._control: R | None = None  # the last control run

    def steps(self, plans: Sequence[MishapPlan]) -> Generator[Step, R, Verdict[R]]:
        verdict = self._verdict
        verdict.note_plans(plans)
        self._accepts_redelivery = any(plan.accepts_redelivery for plan in plans)
        if damage := self._damage_of(self._clean):
            verdict.findings.append(ShakeFinding(self._warning, None, wording.damaged(damage, None), self._clean))
        todo = [
            (broker, named, numbered)
            for broker, plan in enumerate(plans)
            if not plan.not_shaken
            for named, numbered in zip(plan.mishaps, plan.numbered, strict=True)
        ]
        verdict.left_out += _left_out(plans, is_shaken=bool(todo))
        if not todo:
            verdict.not_shaken = why_not_shaken(plans)
            # Only the mishaps that the user has left out have no explanation.
            verdict.is_exempt = not verdict.left_out and verdict.not_shaken in (NO_CLIENT, ALL_LEFT_OUT)
            verdict.has_opted_out = verdict.is_exempt and verdict.not_shaken == ALL_LEFT_OUT
        for number, (broker, named, numbered) in enumerate(todo, 1):
            self._service = plans[broker].service
            feeder = (plans[broker].doubts or {}).get(named)
            self._feeder = feeder if feeder and (feeder.is_likely or feeder.is_sole) else None
            try:
                yield from self._try(broker, named, numbered, f"{number}/{len(todo)}")
            except Abandoned as error:
                done = f"after {number - 1} of {count(len(todo), 'mishap')}, " if number > 1 else ""
                verdict.not_shaken = f"{done}{error}"
                break
            if self._control and not self._control.passed:
                verdict.left_out.append(wording.not_repeatable(len(todo) - number, self._control))
                break
        for index, finding in enumerate(verdict.findings):
            if finding.others:
                verdict.findings[index] = finding._replace(lines=[*finding.lines, wording.also_under(finding.others)])
        if not (verdict.not_shaken or verdict.reached or verdict.unstable):
            verdict.not_shaken = "none of its mishaps was reached"
        return verdict

    def _run(self, mishap: str | None, progress: str, broker: int = 0) -> Generator[Step, R, R]:
        self._verdict.runs += 1
        return (yield Step(mishap, progress, broker))

    def _try(self, broker: int, named: str, numbered: str, place: str) -> Generator[Step, R]:
        mishap = numbered if self._has_random_names else named
        result = yield from self._run(mishap, f"{place} {with_broker(mishap, broker)}", broker)
        if mishap != numbered and result.state and result.state.is_name_unused and not result.state.reached:
            self._has_random_names, mishap = True, numbered
            result = yield from self._run(mishap, f"{place} {with_broker(mishap, broker)}", broker)
        text = with_broker(mishap, broker)
        if result.passed and not (result.state and result.state.reached):
            self._verdict.not_reached.append(f"{text}: {why_not_reached(result.state)}")
        elif self._needs_proof(result):
            yield from self._confirm(mishap, broker, result, place)
        else:
            self._verdict.reached += 1
            self._note(text, result)

    def _row(self, result: R, state: MishapState) -> Row:
        if self._accepts_redelivery and name_of(state.text) == "evict-after-commit" and state.has_only_redelivered:
            if not result.passed and Fact.UNCHECKED in (state.facts or ()):
                return Row(set(), Ruling.DOUBT, Doubt.NOT_CHECKED)
            return Row(set(), Ruling.ALLOWED, "evict-before-commit is left out")
        own = [Fact.OWN_CLIENT] if self._feeder and not self._has_program_reordered(self._feeder, result, state) else []
        return decide(self._service, result.passed, [*(state.facts or ()), *own])

    def _has_program_reordered(self, feeder: Feeder, result: R, state: MishapState) -> bool:
        """Returns whether the test has failed after a reordering, and nothing suggests that the producer is its own.

        Only write-rejected counts, because the longer delay of an outage can fail a test that ignores the order.
        """
        is_own = "Producer" in self._own_clients or (feeder.is_likely and "Consumer" not in self._own_clients)
        is_reordered = name_of(state.text) == "write-rejected" and Fact.REORDERED in (state.facts or ())
        return is_reordered and not (result.passed or is_own)

    def _needs_proof(self, result: R) -> bool:
        if not ((state := result.state) and state.reached):
            return not result.passed
        ruling = self._row(result, state).ruling
        return ruling is Ruling.BROKE or (ruling is Ruling.WARNING and not result.passed)

    def _note(self, text: str, result: R) -> None:
        """Reports a run that is not blamed on its mishap."""
        if not ((state := result.state) and state.reached):
            return
        row = self._row(result, state)
        unusual = (each for each in self._damage_of(result) if each.kind not in self._usual_damage)
        damage = {(each.kind, each.advice): each for each in unusual}
        _list_if_excused(self._verdict, row, text, result, state)
        is_accepted = row.ruling is Ruling.ALLOWED and not row.facts
        if not (is_accepted or self._feeder) and (result.passed or row.ruling is Ruling.ALLOWED):
            new = [each for key, each in damage.items() if key not in self._warnings]
            self._warn(list(damage), text, wording.damaged(new, state), result)

    def _confirm(self, mishap: str, broker: int, result: R, place: str) -> Generator[Step, R]:
        """Repeats a run that has failed, and adds a finding or says why the test is unstable."""
        verdict, text, failures, origin, first = self._verdict, with_broker(mishap, broker), 0, None, result
        while (state := result.state) and state.reached and self._needs_proof(result):
            failures += 1
            if (origin := self._origin_of(text, result)) or failures == FAILURES_NEEDED:
                break
            result = yield from self._run(mishap, f"{place} confirming {text}", broker)
        if not self._needs_proof(result):
            verdict.reached += 1
            verdict.unstable.append(f"{text}: it failed {failures} of {failures + 1} times")
            self._note(text, first if first.passed else result)
            return
        if not (origin and self._control):
            self._control = yield from self._run(None, f"{place} checking without a mishap")
            self._usual_damage.update(damage.kind for damage in self._control.damage)
        if not self._control.passed:
            verdict.unstable.append(f"{text}: it failed, but also when it was repeated without a mishap")
        elif not (state and state.reached):
            verdict.unstable.append(f"{text}: it failed before the mishap was reached")
        else:  # a test that is judged at the same time may have confirmed the cause meanwhile
            self._blame(text, state, result, origin or self._origin_of(text, result))

    def _blame(self, text: str, state: MishapState, result: R, origin: Origin | None) -> None:
        self._verdict.reached += 1
        self._damage_of(result)
        row, cause = self._row(result, state), _cause_of(result)
        if origin:
            lines = wording.repeated(text, state, origin, self._test)
        else:
            lines = wording.confirmed(FAILURES_NEEDED, result, state, row.reason)
        if row.ruling is Ruling.WARNING:
            self._warn([row.reason], text, lines, result, origin)
        else:
            self._verdict.findings.append(ShakeFinding("failure", text, lines, result, origin))
        if state.is_batch_cut:
            self._verdict.unstable.append(f"{text}: it failed, but a producer's batch was cut")
        elif cause is not None:
            self._own_causes.setdefault(cause, origin or Origin(self._test, text))
            self._judging.causes.setdefault((name_of(text), cause), origin or Origin(self._test, text))

    def _origin_of(self, text: str, result: R) -> Origin | None:
        """Another test's cause counts only under the same mishap, because tests share helpers that can fail."""
        cause = _cause_of(result)
        return self._own_causes.get(cause) or self._judging.causes.get((name_of(text), cause))

    def _warn(
        self, causes: Sequence[Hashable], text: str, lines: list[str], run: R, origin: Origin | None = None
    ) -> None:
        """Adds the mishap to the warnings that have one of the causes. The other causes get one new warning."""
        findings, new_index = self._verdict.findings, len(self._verdict.findings)
        for index in {self._warnings.setdefault(cause, new_index) for cause in causes}:
            if index == new_index:
                findings.append(ShakeFinding(self._warning, text, lines, run, origin))
            else:
                findings[index] = findings[index]._replace(others=(*findings[index].others, text))

    def _damage_of(self, result: R) -> list[Damage]:
        """Returns the run's damage. A check that could not be made is noted as left out instead, once for a test."""
        for each in result.damage:
            if each.kind == NOT_CHECKED and not any(line.endswith(each.advice) for line in self._verdict.left_out):
                self._verdict.left_out.append(f"{each.text} {each.advice}")
        return [each for each in result.damage if each.kind != NOT_CHECKED]


def _cause_of[R: Result](result: R) -> Hashable | None:
    """Returns what two failures must share to be explained only once. One assertion can fail for many reasons."""
    if (state := result.state) is None:
        return None
    damage = [each for each in result.damage if each.kind != NOT_CHECKED]
    if not result.cause:
        return tuple((each, state.excuse) for each in damage) or None
    facts = state.facts or ()
    # Any problem can end at one timeout, so only what the broker saw can link the failures under two mishaps.
    seen = frozenset(each.kind for each in damage) or Fact.REDELIVERED in facts or name_of(state.text)
    return result.cause, seen, Fact.UNFINISHED in facts, state.excuse


def _left_out(plans: Sequence[MishapPlan], *, is_shaken: bool) -> list[str]:
    lines = []
    for number, plan in enumerate(plans, 1):
        prefix = f"broker={number}: " if len(plans) > 1 else ""
        lines += [prefix + line for line in plan.left_out]
        if is_shaken and plan.not_shaken not in (None, NO_CLIENT):
            lines.append(f"{prefix}not shaken: {plan.not_shaken}")
    return lines
