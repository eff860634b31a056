"""The summary and the exit code of the loss check, for pytest and for `pykbroker run`."""

import json
from collections import Counter
from collections.abc import Callable, Mapping, Sequence

from pykbroker.project.service import Service
from pykbroker.shake.loss_check.declaration import propose
from pykbroker.shake.runs.tally import (
    Tally,
    lines_to_paste,
    some_tests,
    tests_by,
    unused_names,
)
from pykbroker.system.exit_codes import BROKEN, MISUSED
from pykbroker.system.terminal import for_shell
from pykbroker.text.words import count, listed

RESULTS = LOST, HELD, NOT_APPLICABLE, NOT_CHECKED = "lost", "held", "not applicable", "not checked"
_NEEDS_DECLARATION = "The loss check needs that table."
_CHECK_ALTERNATIVES = (
    "Does each of these topics contain the failed record itself: {}? A write to `dead_letters` or `retries` counts as "
    "keeping the record. Remove a topic that does not, such as one for alerts, or move it to `writes` if it is "
    "ordinary output."
)
_LEFT_OUT = (
    "These topics are not in `writes`, because the service reads them or a test may write them: {}. Add those that "
    "only the service writes."
)
_MEANING_OF_HELD = (
    '"Held" means that no loss was proven, and not that the service is safe. The check rejects all writes to one '
    "topic. It misses a service that logs the error, continues, and commits a later record. It does not try what "
    "happens if only some writes fail, if two topics fail together, or if the service crashes."
)
_TRY_WRITE_FAILED = (
    "The mishap write-failed fails only the first write, so it shows whether a later commit loses that record. The "
    "test must send at least two records to one partition. Correct services can fail under this mishap too, so use it "
    "to investigate, and not in CI."
)

# Returns the user's command line, changed to shake with only these comma-separated mishaps.
ShakeCommand = Callable[[str], Sequence[str]]


def conclude(tallies: Mapping[str, Tally], shake_command: ShakeCommand) -> tuple[list[str], int]:
    """Returns the lines of the summary, and the exit code. The caller prints the losses."""
    results = Counter(map(_result, tallies.values()))
    lines = [f"{some_tests(tests)}: {line}" for line, tests in tests_by(_reasons, tallies).items()]
    problems = [
        f"No selected test used these {key} of [service]: {json.dumps(names, ensure_ascii=False)}. Check the spelling."
        for key, names in unused_names(tallies).items()
    ]
    if not (results[LOST] or results[HELD]):
        has_service = any(tally.service and not tally.service["is_inferred"] for tally in tallies.values())
        if has_service and not results[NOT_CHECKED]:
            lines.append("warning: Nothing was checked, because the loss check applies to no test.")
        elif not has_service and (declaration := _declaration_lines(tallies)):
            return declaration, MISUSED
        else:
            problems.append("No test was checked, so the exit code is not 0.")
    if results[HELD]:
        lines.append(_MEANING_OF_HELD)
    if mishaps := sorted({mishap for tally in tallies.values() for mishap in tally.to_try}):
        command = " ".join(map(for_shell, shake_command(",".join(mishaps))))
        lines += [_TRY_WRITE_FAILED, f"To try it:  {command}"]
    counts = [count(len(tallies), "test"), *(f"{results[result]} {result}" for result in RESULTS)]
    if partly := sum(bool(tally.reached and (tally.left_out or tally.not_shaken)) for tally in tallies.values()):
        counts.append(f"{partly} checked only in part")
    return [*lines, *problems, f"kafka-loss-check: {', '.join(counts)}"], BROKEN if problems or results[LOST] else 0


def _declaration_lines(tallies: Mapping[str, Tally]) -> list[str]:
    inferred = (Service(**tally.service) for tally in tallies.values() if tally.service)
    service, inputs = propose(inferred, {entry for tally in tallies.values() for entry in tally.used_names})
    if not (service.groups or service.writes):
        return []
    alternatives = [*service.dead_letters, *service.retries]
    return [
        *lines_to_paste(service.as_toml()),
        *([_CHECK_ALTERNATIVES.format(listed(alternatives))] if alternatives else []),
        *([_LEFT_OUT.format(listed(inputs))] if inputs else []),
        _NEEDS_DECLARATION,
    ]


def _result(tally: Tally) -> str:
    if tally.reached:
        return LOST if tally.verdict == "broke" else HELD
    return NOT_APPLICABLE if tally.is_exempt else NOT_CHECKED


def _reasons(tally: Tally) -> list[str]:
    label = NOT_APPLICABLE if tally.is_exempt else NOT_CHECKED
    reasons = (f"{label}: {line}" for line in (tally.not_shaken, *tally.left_out) if line)
    return [*tally.allowed, *reasons, *(f"warning: {note}" for note in tally.notes)]
