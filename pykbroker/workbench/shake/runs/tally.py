"""The verdicts of all tests as plain values, and the parts that the summaries of shaking and the loss check share."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from pykbroker.text.escaping import escape_json
from pykbroker.workbench.project.service import NAME_KEYS
from pykbroker.workbench.shake.runs.verdict import Verdict

_INFERRED = "The service was inferred. Remove the tests' own groups and topics, and paste this into pykbroker.toml:"
_MAX_NAMED_TESTS = 3


class Tally(NamedTuple):
    """A test's verdict, as the reports use it. Its fields are plain values, so pytest-xdist can send them.

    A finding has the keys level, mishap, replay (the text that replays it), others, lines and is_repeat. `notes` are
    warnings about the runs, and not about the program. `service` has the fields of a Service, or is empty.
    """

    runs: int
    verdict: str
    findings: list[dict[str, Any]]
    unstable: list[str]
    not_reached: list[str]
    not_shaken: str | None
    left_out: list[str]
    reached: int
    notes: list[str]
    is_exempt: bool
    doubts: list[str]
    allowed: list[str]
    service: dict[str, Any]
    used_names: list[str]
    has_opted_out: bool
    has_lost: bool


def tally_of(verdict: Verdict[Any], notes: Iterable[str] = (), *, test: str | None = None) -> Tally:
    """`test` is given if the text that replays a mishap must name the test."""
    findings = [
        {
            "level": each.level,
            "mishap": each.mishap,
            "replay": each.replay_text(test),
            "lines": each.lines,
            "is_repeat": each.same_as is not None,
            "others": list(each.others),
        }
        for each in verdict.findings
    ]
    return Tally(
        runs=verdict.runs,
        verdict=verdict.word,
        findings=findings,
        unstable=verdict.unstable,
        not_reached=verdict.not_reached,
        not_shaken=verdict.not_shaken,
        left_out=verdict.left_out,
        reached=verdict.reached,
        is_exempt=verdict.is_exempt,
        doubts=verdict.doubts,
        allowed=verdict.allowed,
        notes=list(notes),
        service=verdict.service._asdict() if verdict.service else {},
        used_names=list(verdict.used_names),
        has_opted_out=verdict.has_opted_out,
        has_lost=verdict.has_lost,
    )


def is_excused(tallies: Mapping[str, Tally]) -> bool:
    """Returns whether a check may pass without checking anything: the service has an outbox, or every test opts out."""
    others = [tally for tally in tallies.values() if not tally.has_opted_out]
    if not others:
        return bool(tallies)
    services = [tally.service for tally in others if tally.service]
    return bool(services) and all(each["outbox"] for each in services) and all(tally.is_exempt for tally in others)


def tests_by[T](entries_of: Callable[[Tally], Iterable[T]], tallies: Mapping[str, Tally]) -> dict[T, list[str]]:
    tests: dict[T, list[str]] = {}
    for test, tally in tallies.items():
        for entry in entries_of(tally):
            tests.setdefault(entry, []).append(test)
    return tests


def some_tests(tests: list[str]) -> str:
    return ", ".join(tests) if len(tests) <= _MAX_NAMED_TESTS else f"{tests[0]} and {len(tests) - 1:,} other tests"


def service_names(tallies: Mapping[str, Tally], *, is_inferred: bool) -> dict[str, list[str]]:
    """Returns the names in all inferred services, or in all declared ones, by key."""
    services = [tally.service for tally in tallies.values() if tally.service.get("is_inferred") is is_inferred]
    return {key: sorted({name for service in services for name in service[key]}) for key in NAME_KEYS}


def unused_names(tallies: Mapping[str, Tally]) -> dict[str, list[str]]:
    used = {name for tally in tallies.values() if not tally.service.get("is_inferred") for name in tally.used_names}
    declared = service_names(tallies, is_inferred=False)
    unused = {key: [name for name in names if f"{key}={name}" not in used] for key, names in declared.items()}
    return {key: names for key, names in unused.items() if names}


def lines_to_paste(declaration: str) -> list[str]:
    return [_INFERRED, "", *map(escape_json, declaration.split("\n")), ""]
