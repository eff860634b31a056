"""The runs that a judge requests from a runner, and their time limits."""

from collections.abc import Callable, Generator
from typing import NamedTuple

from pykbroker.workbench.shake.runs.verdict import Result, Verdict

# A run hangs if it exceeds MIN_TIME_LIMIT plus this multiple of the clean run's time.
MIN_TIME_LIMIT, TIME_LIMIT_FACTOR = 30.0, 5


class Step(NamedTuple):
    """A run to make. `mishap` is None for the control run, which has the waits of a shaken run but no mishap.

    `broker` is the index of the plan, and so of the broker that gets the mishap.
    """

    mishap: str | None
    progress: str
    broker: int = 0


class Abandoned(Exception):
    """Is thrown into a judge if the test cannot be run any more. The message says why."""


def drive[R: Result](steps: Generator[Step, R, Verdict[R]], run: Callable[[Step], R]) -> Verdict[R]:
    """Calls `run` for each step of a judge. It may raise Abandoned."""
    try:
        step = next(steps)
        while True:
            try:
                result = run(step)
            except Abandoned as error:
                step = steps.throw(error)
            else:
                step = steps.send(result)
    except StopIteration as end:
        verdict: Verdict[R] = end.value
        return verdict


def time_limit(clean_seconds: float) -> float:
    return MIN_TIME_LIMIT + TIME_LIMIT_FACTOR * clean_seconds


def stuck_after(clean_seconds: float) -> float:
    """Returns the age at which a run may be ended because of why_stuck(). A younger run may only be slow."""
    return 5.0 + 2 * clean_seconds
