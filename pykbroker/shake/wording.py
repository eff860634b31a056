"""The lines that explain one finding."""

from collections.abc import Sequence

from pykbroker.shake.observation.damage import Damage
from pykbroker.shake.operations import MishapState
from pykbroker.shake.verdict import Origin
from pykbroker.text.words import listed

_MAX_ERROR_LENGTH = 300
FAILS_ANYWAY = "it does not pass on a healthy Kafka"
REPLAYED = "Failed under this mishap:"
_CUT_BATCH = (
    "records that a producer sent in one batch were delivered separately. Kafka delivers a batch whole, so this is a "
    "bug only if they can be sent separately. To test that, use the kit's produce() or flush each record"
)


def explanation(headline: str, state: MishapState) -> list[str]:
    """Returns the lines that say what happened, why Kafka may do it, and what the user can do."""
    return _indented(headline, state.what, *state.records, f"{state.why} {state.remedy}")


def confirmed(failures: int, state: MishapState) -> list[str]:
    reason = _CUT_BATCH if state.is_batch_cut else state.excuse
    headline = f"Passes on a healthy Kafka, but failed {failures} of {failures} times under this mishap:"
    excuse = [f"  This may be no bug: {reason[0].lower()}{reason[1:].rstrip('.')}."] if reason else []
    return [*explanation(headline, state), *excuse]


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


def damaged_again(mishap: str, damage: Sequence[Damage], origin: Origin) -> list[str]:
    headline = f"Passes under {mishap}, but with the same kind of damage as under {origin.mishap}:"
    return _indented(headline, *(each.text for each in damage))


def also_under(mishaps: Sequence[str]) -> str:
    return f"  The same happens under {listed(mishaps)}."


def failed_with(error: str | None) -> list[str]:
    return [f"  The failure: {error[:_MAX_ERROR_LENGTH]}{'…' if error[_MAX_ERROR_LENGTH:] else ''}"] if error else []


def doubted(mishap: str, topic: str) -> str:
    exception = " ".join(mishap.split()[:2])  # the name and the topic, which is never quoted in a plan
    return (
        f"  The producer of {topic} may belong to the test. If so, write its records with the kit, or leave out "
        f'"{exception}" with shake_except (run: --shake-except).'
    )


def why_not_reached(state: MishapState | None) -> str:
    return state.what if state else "The mishap was not reached, because its broker did not start."


def _indented(headline: str, *lines: str) -> list[str]:
    return [headline, *(f"  {line}" for line in lines if line)]
