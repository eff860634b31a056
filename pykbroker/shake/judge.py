"""Decides which runs a passing test gets, and whether a failure is blamed on a mishap. Does no I/O."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Generic, NamedTuple, Protocol, TypeVar

from pykbroker.shake.operations import MishapState
from pykbroker.shake.plan import MishapPlan

FAILURES_NEEDED = 3
# A run hangs if it exceeds MIN_TIME_LIMIT plus this multiple of the clean run's time.
MIN_TIME_LIMIT, TIME_LIMIT_FACTOR = 30.0, 5
_CUT_BATCH = (
    "it fails if records that a producer sent in one batch arrive separately ({}). Kafka delivers a batch whole, so "
    "this is a bug only if they can be sent separately. To test that, use the kit's produce() or flush each record"
)


class Result(Protocol):
    @property
    def passed(self) -> bool: ...

    @property
    def state(self) -> MishapState | None:
        """The mishap's final state. None if the run had no mishap, or ended before its broker had started."""


R = TypeVar("R", bound=Result)


class Step(NamedTuple):
    """A run to make. `mishap` is None for the control run, which has the waits of a shaken run but no mishap."""

    mishap: str | None
    progress: str


class Finding(NamedTuple, Generic[R]):
    mishap: str
    state: MishapState
    run: R


@dataclass
class Verdict(Generic[R]):
    """`runs` includes the clean run. `unstable` and `not_reached` have one explanation for each mishap."""

    runs: int = 1
    finding: Finding[R] | None = None
    unstable: list[str] = field(default_factory=list)
    not_reached: list[str] = field(default_factory=list)
    not_shaken: str | None = None
    left_out: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def time_limit(clean_seconds: float) -> float:
    return MIN_TIME_LIMIT + TIME_LIMIT_FACTOR * clean_seconds


def why_not_reached(state: MishapState | None) -> str:
    return state.what if state else "The mishap was not reached, because no broker started."


def judge(plan: MishapPlan, run: Callable[[Step], R]) -> Verdict[R]:
    """Calls `run` for each mishap of the plan, until a failure is confirmed.

    A mishap is blamed only if the test fails three times after it was reached, and then passes without it. It is not
    blamed if it has cut a client's batch, because Kafka never does that.
    """
    verdict = Verdict[R](left_out=list(plan.left_out))
    if plan.not_shaken or not plan.mishaps:
        verdict.not_shaken = plan.not_shaken or "no mishap applies to its requests"
        return verdict

    def attempt(mishap: str | None, progress: str) -> R:
        verdict.runs += 1
        return run(Step(mishap, progress))

    total = len(plan.mishaps)
    has_random_names = False
    for number, (named, numbered) in enumerate(zip(plan.mishaps, plan.numbered, strict=True), 1):
        mishap = numbered if has_random_names else named
        result = attempt(mishap, f"{number}/{total} {mishap}")
        if mishap != numbered and result.state and result.state.is_name_unused and not result.state.reached:
            has_random_names, mishap = True, numbered
            result = attempt(mishap, f"{number}/{total} {mishap}")
        if result.passed:
            if not (result.state and result.state.reached):
                verdict.not_reached.append(f"{mishap}: {why_not_reached(result.state)}")
            continue

        failures = 0
        while not result.passed and result.state and result.state.reached and not result.state.is_only_late:
            failures += 1
            if failures == FAILURES_NEEDED:
                break
            result = attempt(mishap, f"{number}/{total} confirming {mishap}")
        if result.passed:
            verdict.unstable.append(f"{mishap}: it failed {failures} of {failures + 1} times")
        elif result.state and result.state.is_only_late:
            verdict.unstable.append(
                f"{mishap}: it failed, but the records were only late. Use the kit's waits or a longer timeout"
            )
        elif not attempt(None, f"{number}/{total} checking without a mishap").passed:
            untried = f", so {total - number} more were not tried" if number < total else ""
            verdict.unstable.append(f"{mishap}: it failed, but also when it was repeated without a mishap{untried}")
            break
        elif failures < FAILURES_NEEDED:
            verdict.unstable.append(f"{mishap}: it failed before the mishap was reached")
        elif result.state and result.state.is_batch_cut:
            verdict.unstable.append(f"{mishap}: it failed, but a producer's batch was cut")
            verdict.warnings = verdict.warnings or [_CUT_BATCH.format(mishap)]
        else:
            assert result.state is not None
            verdict.finding = Finding(mishap, result.state, result)
            break
    return verdict
