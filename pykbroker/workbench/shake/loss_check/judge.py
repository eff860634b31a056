"""Repeats a passing test for each planned topic, and collects the results. Does no I/O."""

from collections.abc import Generator, Sequence

from pykbroker.workbench.shake.loss_check import NEEDS_ALL_INPUT, NEEDS_BATCH, NEXT_RUN, SLOWER_RUN, UNPROVEN_TOPIC
from pykbroker.workbench.shake.loss_check.keeping import Kind
from pykbroker.workbench.shake.loss_check.plan import NOT_APPLICABLE, NOT_DECLARED
from pykbroker.workbench.shake.mishaps.text import parse
from pykbroker.workbench.shake.runs.plan import MishapPlan, why_not_shaken
from pykbroker.workbench.shake.runs.steps import Abandoned, Step
from pykbroker.workbench.shake.runs.table import Fact
from pykbroker.workbench.shake.runs.target import with_broker
from pykbroker.workbench.shake.runs.verdict import Result, ShakeFinding, Verdict, why_not_reached

_MAX_SLOWER_RUNS = 2


def judge_loss[R: Result](
    plans: Sequence[MishapPlan], verdict: Verdict[R] | None = None
) -> Generator[Step, R, Verdict[R]]:
    """Yields the runs like judge() of shaking, but ignores whether they pass.

    A loss is a failure of the verdict, and so is a suspect service. `allowed` has the topics that held, `doubts` those
    for which the test is too weak, and `left_out` those that were not checked.
    If a run could not be judged, it may have lost input, so the test does not count as "held" for its other topics.
    """
    verdict = verdict or Verdict()
    verdict.note_plans(plans)
    verdict.left_out += [line for plan in plans for line in plan.left_out]
    is_in_doubt = False
    try:
        for broker, plan in enumerate(plans):
            if plan.not_shaken not in (None, *NOT_APPLICABLE):
                verdict.left_out.append(str(plan.not_shaken))
            for texts in zip(plan.mishaps, plan.numbered, strict=True):
                facts = yield from _check(verdict, broker, *texts, is_declared=plan.not_shaken != NOT_DECLARED)
                is_in_doubt |= Fact.UNCHECKED in facts
    except Abandoned as error:
        verdict.left_out.append(str(error))
    if is_in_doubt and not verdict.findings:
        verdict.reached, verdict.doubts = 0, []
    if not (verdict.reached or verdict.left_out):
        verdict.not_shaken, verdict.is_exempt = why_not_shaken(plans), True
    return verdict


def _check[R: Result](
    verdict: Verdict[R], broker: int, named: str, numbered: str, *, is_declared: bool
) -> Generator[Step, R, list[str]]:
    """Checks one topic, and returns the facts of the run that counts."""

    def run_once(mishap: str) -> Generator[Step, R, tuple[str, R]]:
        verdict.runs += 1
        text = with_broker(mishap, broker)
        result = yield Step(mishap, text, broker)
        verdict.used_names += [] if is_declared else [fact for fact in _facts(result) if "=" in fact]
        return text, result

    def run(mishap: str) -> Generator[Step, R, tuple[str, R]]:
        """Repeats a run that was too fast for the service, so that the machine's speed does not decide."""
        text, result = yield from run_once(mishap)
        for _ in range(_MAX_SLOWER_RUNS):
            if not (asked := [fact for fact in _facts(result) if fact.startswith(SLOWER_RUN)]):
                break
            slower_text, slower = yield from run_once(asked[0].removeprefix(SLOWER_RUN))
            # The slower run may have outlasted the test, and then shows nothing.
            usable = {
                Fact.LOST,
                Kind.SUSPECT,
                Kind.HELD,
                *([Kind.HAS_NEXT] if Kind.WEAK_TEST in _facts(result) else []),
            }
            if usable.isdisjoint(_facts(slower)):
                break
            text, result = slower_text, slower
        return text, result

    text, result = yield from run(mishap := named)
    if result.state and result.state.is_name_unused and numbered != named:  # The name may differ in each run.
        text, result = yield from run(mishap := numbered)
    # The service may need several records to write or to commit, and the test may not wait that long for them.
    is_held_back = NEEDS_ALL_INPUT in (first := _facts(result))
    # The topic stays unproven if a later run cannot be judged.
    verdict.used_names += [fact for fact in first if fact.startswith(UNPROVEN_TOPIC)]
    for options in [fact.removeprefix(NEXT_RUN) for fact in first if fact.startswith(NEXT_RUN)]:
        text, result = yield from run(parse(f"{mishap} {options}").text)
        is_held_back = NEEDS_ALL_INPUT in first and not {Kind.HELD, Fact.LOST} & {*_facts(result)}
        if Kind.HELD not in _facts(result):
            break
    for each in dict.fromkeys([named, mishap]) if is_held_back else ():
        unpaced_text, unpaced = yield from run(parse(each)._replace(pace="off").text)
        is_worse = Fact.LOST in _facts(unpaced) or (Kind.HELD in _facts(result) and Kind.SUSPECT in _facts(unpaced))
        if is_worse or not (result.state and result.state.reached):
            text, result = unpaced_text, unpaced
        if not (unpaced.state and unpaced.state.is_name_unused):
            break
    if NEEDS_BATCH in _facts(result):
        verdict.used_names += [fact for fact in _facts(result) if fact.startswith(UNPROVEN_TOPIC)]
        text, result = yield from run(parse(mishap)._replace(pace="batch").text)
    if is_declared:
        note_result(verdict, text, result)
    return _facts(result)


def _facts(result: Result) -> list[str]:
    return (result.state and result.state.facts) or []


def note_result[R: Result](verdict: Verdict[R], text: str, result: R) -> Verdict[R]:
    """Adds one run to the verdict. A replay has no other."""
    state, facts = result.state, _facts(result)
    verdict.used_names += [fact for fact in facts if "=" in fact]
    if not (state and state.reached):
        verdict.left_out.append(f"{text}: {why_not_reached(state)}")
    elif Fact.UNCHECKED in facts:
        verdict.left_out += state.records
    elif Fact.LOST in facts:
        lines = [f"Input was lost. {state.what}", *(f"  {line}" for line in (*state.records, state.remedy))]
        verdict.has_lost = True
        verdict.reached += 1
        verdict.findings.append(ShakeFinding("failure", text, lines, result))
    elif Kind.SUSPECT in facts:
        verdict.reached += 1
        lines = [f"Not proven: {state.records[0]}", *(f"  {line}" for line in state.records[1:])]
        verdict.findings.append(ShakeFinding("failure", text, lines, result))
    else:
        verdict.reached += 1
        (verdict.allowed if Kind.HELD in facts else verdict.doubts).extend(state.records)
    return verdict
