"""The summary and the exit code of the loss check, for pytest and for `pykbroker run`."""

import json
import re
from collections import Counter
from collections.abc import Mapping

from pykbroker.shake import report
from pykbroker.shake.report import Tally
from pykbroker.system.exit_codes import BROKEN, MISUSED
from pykbroker.text.words import count

RESULTS = LOST, HELD, NOT_APPLICABLE, NOT_CHECKED = "lost", "held", "not applicable", "not checked"
_NEEDS_DECLARATION = "The loss check needs that table. Put topics for failed records into `dead_letters` or `retries`."


def conclude(tallies: Mapping[str, Tally]) -> tuple[list[str], int]:
    """Returns the lines of the summary, and the exit code. The caller prints the losses."""
    results = Counter(map(_result, tallies.values()))
    lines = [f"{report.some_tests(tests)}: {line}" for line, tests in report.tests_by(_reasons, tallies).items()]
    problems = [
        f"No selected test used these {key} of [service]: {json.dumps(names, ensure_ascii=False)}. Check the spelling."
        for key, names in report.unused_names(tallies).items()
    ]
    if not (results[LOST] or results[HELD]):
        has_service = any(tally.service and not tally.service["is_inferred"] for tally in tallies.values())
        if has_service and not results[NOT_CHECKED]:
            lines.append("warning: Nothing was checked, because the loss check applies to no test.")
        elif not has_service and (declaration := report.declaration_lines(tallies)):
            return [*declaration, _NEEDS_DECLARATION], MISUSED
        else:
            problems.append("No test was checked, so the exit code is not 0.")
    counts = [count(len(tallies), "test"), *(f"{results[result]} {result}" for result in RESULTS)]
    if partly := sum(bool(tally.reached and (tally.left_out or tally.not_shaken)) for tally in tallies.values()):
        counts.append(f"{partly} checked only in part")
    return [*lines, *problems, f"kafka-loss-check: {', '.join(counts)}"], BROKEN if problems or results[LOST] else 0


def _result(tally: Tally) -> str:
    if tally.reached:
        return LOST if tally.verdict == "broke" else HELD
    return NOT_APPLICABLE if tally.is_exempt else NOT_CHECKED


def _reasons(tally: Tally) -> list[str]:
    label = NOT_APPLICABLE if tally.is_exempt else NOT_CHECKED
    reasons = (f"{label}: {_reworded(line)}" for line in (tally.not_shaken, *tally.left_out) if line)
    return [*tally.allowed, *reasons, *(f"warning: {note}" for note in tally.notes)]


def _reworded(reason: str) -> str:
    """The runners word their reasons for shaking."""
    reason = re.sub(r"(--kafka-|--)shake\b", r"\1loss-check", reason)
    return re.sub(r"(?<= )shake(?= )", "check", reason.replace(" shaken", " checked"))
