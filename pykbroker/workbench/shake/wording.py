"""The lines that explain one finding, and the words for a run."""

from collections.abc import Sequence
from typing import NamedTuple

from pykbroker.text.words import count, listed
from pykbroker.workbench.shake.observation.damage import Damage
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.verdict import Origin, Result

_MAX_ERROR_LENGTH = 300
FAILS_ANYWAY = "it does not pass on a healthy Kafka"
REPLAYED = "Failed under this mishap:"


class Terms(NamedTuple):
    """The words in which the runners' messages differ between shaking and the loss check."""

    verb: str
    participle: str
    noun: str
    option: str  # of `pykbroker run`, without the dashes

    @property
    def label(self) -> str:
        """The option of pytest without the dashes, which also begins the lines of progress."""
        return f"kafka-{self.option}"


SHAKING, LOSS_CHECK = Terms("shake", "shaken", "shaking", "shake"), Terms("check", "checked", "check", "loss-check")


def explanation(headline: str, state: MishapState) -> list[str]:
    """Returns the lines that say what happened, why Kafka may do it, and what the user can do."""
    return _indented(headline, state.what, *state.records, f"{state.why} {state.remedy}")


def confirmed(failures: int, result: Result, state: MishapState, doubt: str) -> list[str]:
    """A failure with a `doubt` is a warning, which has no traceback, and so names the error."""
    headline = f"Passes on a healthy Kafka, but failed {failures} of {failures} times under this mishap:"
    lines = damaged(result.damage, state) if result.passed else explanation(headline, state)
    return [*lines, f"  Not proven to be a bug: {doubt}.", *_failed_with(result)] if doubt else lines


def repeated(mishap: str, state: MishapState, origin: Origin, test: str) -> list[str]:
    """Returns the lines for a failure whose cause has been explained before."""
    where = f"under {origin.mishap}" if origin.test == test else f"{origin.test} under {origin.mishap}"
    return _indented(f"Failed under {mishap}, in the same way as {where}:", state.what)


def damaged(damage: Sequence[Damage], state: MishapState | None) -> list[str]:
    """Returns the lines for a run that has passed. `state` is None for the clean run."""
    details = [*(each.text for each in damage), *dict.fromkeys(each.advice for each in damage)]
    if state is None:
        return _indented("Passes, but the broker saw a problem even without a mishap:", *details)
    return _indented("Passes under this mishap, but the broker saw damage:", state.what, *details)


def also_under(mishaps: Sequence[str]) -> str:
    return f"  The same happens under {listed(mishaps)}."


def _failed_with(result: Result) -> list[str]:
    error = None if result.passed else result.error
    return [f"  The failure: {error[:_MAX_ERROR_LENGTH]}{'…' if error[_MAX_ERROR_LENGTH:] else ''}"] if error else []


def not_repeatable(untried: int, control: Result) -> str:
    what = f"left out {count(untried, 'more mishap')}" if untried else "the last mishap was not judged"
    headline = f"{what}, because the test fails when it is repeated. Reset the state that it leaves behind"
    return ". ".join([headline, *map(str.strip, _failed_with(control))])


def doubted(mishap: str, result: Result, state: MishapState, doubt: str) -> str:
    headline = f"{mishap}: it {'passed' if result.passed else 'failed'}, but {doubt}."
    return " ".join([headline, *_details(result, state)])


def _details(result: Result, state: MishapState) -> list[str]:
    return [*state.records[:2], *map(str.strip, _failed_with(result))]


def allowed(mishap: str, result: Result, state: MishapState, key: str) -> str:
    what = "it passed, with damage" if result.passed else "it failed, but only after something"
    unchecked = [] if result.passed else ["Check the failure, because the broker cannot see a loss outside Kafka."]
    return " ".join([f"{mishap}: {what} that the declaration allows ({key}).", *unchecked, *_details(result, state)])


def _indented(headline: str, *lines: str) -> list[str]:
    return [headline, *(f"  {line}" for line in lines if line)]
