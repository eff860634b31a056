"""Makes one run of a passing test for each planned topic, and collects the results. Does no I/O."""

from collections.abc import Generator, Sequence

from pykbroker.shake import wording
from pykbroker.shake.judge import Abandoned, Step, why_not_shaken
from pykbroker.shake.loss_check.plan import NOT_APPLICABLE
from pykbroker.shake.plan import MishapPlan
from pykbroker.shake.table import Fact
from pykbroker.shake.target import with_broker
from pykbroker.shake.verdict import R, ShakeFinding, Verdict


def judge_loss(plans: Sequence[MishapPlan], verdict: Verdict[R] | None = None) -> Generator[Step, R, Verdict[R]]:
    """Yields the runs like judge() of shaking, but ignores whether they pass.

    A loss is a failure of the verdict. `allowed` has the topics that held, and `left_out` those that were not checked.
    """
    verdict = verdict or Verdict()
    verdict.note_plans(plans)
    verdict.left_out += [line for plan in plans for line in plan.left_out]
    try:
        for broker, plan in enumerate(plans):
            if plan.not_shaken not in (None, *NOT_APPLICABLE):
                verdict.left_out.append(str(plan.not_shaken))
            for texts in zip(plan.mishaps, plan.numbered, strict=True):
                yield from _check(verdict, broker, *texts)
    except Abandoned as error:
        verdict.left_out.append(str(error))
    if not (verdict.reached or verdict.left_out):
        verdict.not_shaken, verdict.is_exempt = why_not_shaken(plans), True
    return verdict


def _check(verdict: Verdict[R], broker: int, named: str, numbered: str) -> Generator[Step, R, None]:
    for mishap in dict.fromkeys([named, numbered]):  # The position is tried if the name differs in each run.
        text = with_broker(mishap, broker)
        verdict.runs += 1
        result = yield Step(mishap, text, broker)
        if not ((state := result.state) and state.is_name_unused):
            break
    note_result(verdict, text, result)


def note_result(verdict: Verdict[R], text: str, result: R) -> Verdict[R]:
    """Adds one run to the verdict. A replay has no other."""
    facts = ((state := result.state) and state.facts) or []
    verdict.used_names += [fact for fact in facts if "=" in fact]
    if not (state and state.reached):
        verdict.left_out.append(f"{text}: {wording.why_not_reached(state)}")
    elif Fact.UNCHECKED in facts:
        verdict.left_out += state.records
    elif Fact.LOST in facts:
        lines = [f"Input was lost. {state.what}", *(f"  {line}" for line in (*state.records, state.remedy))]
        verdict.reached += 1
        verdict.findings.append(ShakeFinding("failure", text, lines, result))
    else:
        verdict.reached += 1
        verdict.allowed += state.records
    return verdict
