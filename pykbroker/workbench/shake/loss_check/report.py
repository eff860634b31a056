"""The summary and the exit code of the loss check, for pytest and for `pykbroker run`."""

import json
from collections import Counter
from collections.abc import Mapping

from pykbroker.system.exit_codes import BROKEN, MISUSED
from pykbroker.text.words import count, listed
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.loss_check import HELD_TOPIC, UNPROVEN_TOPIC
from pykbroker.workbench.shake.loss_check.declaration import AFTER_FAILURE, propose
from pykbroker.workbench.shake.runs.tally import (
    Tally,
    is_excused,
    lines_to_paste,
    some_tests,
    tests_by,
    unused_names,
)

LOST, NOT_PROVEN, HELD, NOT_APPLICABLE, NOT_CHECKED = "lost", "not proven", "held", "not applicable", "not checked"
RESULTS = LOST, NOT_PROVEN, HELD, NOT_APPLICABLE, NOT_CHECKED
ONLY_PROPOSES = (
    "kafka-loss-check: the project has no [service] table, so this run only proposes that table. It checks only tests "
    "that have their own declaration."
)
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
# The table has these values only as comments, because a service that loses records sends the same requests.
_CHECK_AFTER_FAILURE = {
    "waits": (
        "The service was still retrying a failed write, or had not reacted, when a run ended. First set wait_seconds "
        'to more than all its retries take. Only if it never gives up, declare after_failure = "waits", because that '
        "line would hide a loss after the last retry."
    ),
    "combines": (
        "The service has committed a record whose write had failed. Does a later record include the failed one, as a "
        'running total does? Only then declare after_failure = "combines". Otherwise the service loses records.'
    ),
}
_NOTHING_CHECKED = "No test was checked, so the exit code is not 0."
_ADD_TEST = "Add a test in which the service reads two records, writes its results and commits."
_MEANING_OF_HELD = (
    '"Held" is about one outage of one topic. The check does not try what happens if only some writes fail, if two '
    "topics fail together, or if the service crashes."
)


def conclude(tallies: Mapping[str, Tally]) -> tuple[list[str], int]:
    """Returns the lines of the summary, and the exit code. The caller prints the losses."""
    results = Counter(map(_result, tallies.values()))
    lines = [f"{some_tests(tests)}: {line}" for line, tests in tests_by(_reasons, tallies).items()]
    problems = [
        f"No selected test used these {key} of [service]: {json.dumps(names, ensure_ascii=False)}. Check the spelling"
        + (", or create them before the test." if key in ("dead_letters", "retries") else ".")
        for key, names in unused_names(tallies).items()
    ]
    # A test that has failed has its own explanation.
    weak = {test: tally for test, tally in tallies.items() if not tally.findings}
    if unproven := _topics(weak, UNPROVEN_TOPIC) - _topics(tallies, HELD_TOPIC):
        problems.append(f"No test has proven that the records for {listed(sorted(unproven))} are kept.")
    if not (results[LOST] or results[HELD] or results[NOT_PROVEN]):
        has_service = any(tally.service and not tally.service["is_inferred"] for tally in tallies.values())
        if not has_service and (declaration := _declaration_lines(tallies)):
            return declaration, MISUSED
        if is_excused(tallies):
            lines.append("warning: Nothing was checked, because the service declares an outbox or every test opts out.")
        else:
            problems.append(_NOTHING_CHECKED if results[NOT_CHECKED] else f"{_NOTHING_CHECKED} {_ADD_TEST}")
    if results[HELD]:
        lines.append(_MEANING_OF_HELD)
    counts = [count(len(tallies), "test"), *(f"{results[result]} {result}" for result in RESULTS)]
    if partly := sum(bool(tally.reached and (tally.left_out or tally.not_shaken)) for tally in tallies.values()):
        counts.append(f"{partly} checked only in part")
    has_failed = problems or any(tally.verdict == "broke" for tally in tallies.values())
    return [*lines, *problems, f"kafka-loss-check: {', '.join(counts)}"], BROKEN if has_failed else 0


def _topics(tallies: Mapping[str, Tally], prefix: str) -> set[str]:
    names = (name for tally in tallies.values() for name in tally.used_names)
    return {name.removeprefix(prefix) for name in names if name.startswith(prefix)}


def _declaration_lines(tallies: Mapping[str, Tally]) -> list[str]:
    inferred = (Service(**tally.service) for tally in tallies.values() if tally.service)
    evidence = {entry for tally in tallies.values() for entry in tally.used_names}
    service, inputs = propose(inferred, evidence)
    if not (service.groups or service.writes):
        return []
    alternatives = [*service.dead_letters, *service.retries]
    values = [value for value in _CHECK_AFTER_FAILURE if f"{AFTER_FAILURE}={value}" in evidence]
    return [
        *lines_to_paste("\n".join([service.as_toml(), *(f'# {AFTER_FAILURE} = "{value}"' for value in values)])),
        *(_CHECK_AFTER_FAILURE[value] for value in values),
        *([_CHECK_ALTERNATIVES.format(listed(alternatives))] if alternatives else []),
        *([_LEFT_OUT.format(listed(inputs))] if inputs else []),
        _NEEDS_DECLARATION,
    ]


def _result(tally: Tally) -> str:
    if tally.has_lost:
        return LOST
    if tally.findings or tally.doubts:
        return NOT_PROVEN
    if tally.reached:
        return HELD
    return NOT_APPLICABLE if tally.is_exempt else NOT_CHECKED


def _reasons(tally: Tally) -> list[str]:
    label = NOT_APPLICABLE if tally.is_exempt else NOT_CHECKED
    reasons = (f"{label}: {line}" for line in (tally.not_shaken, *tally.left_out) if line)
    doubts = (f"{NOT_PROVEN}: {line}" for line in tally.doubts)
    return [*tally.allowed, *doubts, *reasons, *(f"warning: {note}" for note in tally.notes)]
