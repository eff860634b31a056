"""The summary and the JSON report of all tests, for pytest and for `pykbroker run --shake`."""

import json
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from pykbroker.text.words import count
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.runs.plan import DECLARE_WRITES
from pykbroker.workbench.shake.runs.tally import (
    Tally,
    is_excused,
    lines_to_paste,
    service_names,
    some_tests,
    tests_by,
    unused_names,
)
from pykbroker.workbench.shake.runs.target import name_of

NOTHING_SHAKEN = "Nothing was shaken, so the exit code is not 0."
NOTHING_TO_SHAKE = "warning: Nothing was shaken, because the service declares an outbox or every test opts out."
_CHECK_NAMES = "They were not shaken, so check the spelling"
_UNTRIED = "warning: No write was shaken, because no test used `writes` of [service]."


def is_nothing_shaken(tallies: Mapping[str, Tally]) -> bool:
    """Returns whether no test has been judged under any mishap, and no doubt explains that."""
    return not any(tally.reached or tally.doubts for tally in tallies.values())


def has_failed_to_shake(tallies: Mapping[str, Tally], *, is_strict: bool) -> bool:
    """Returns whether the exit code must not be 0, because nothing was shaken."""
    return is_nothing_shaken(tallies) and (is_strict or not is_excused(tallies))


def _with_untried_writes(tallies: Mapping[str, Tally]) -> list[str]:
    """Returns the tests that wrote an undeclared topic, while no test at all has used their `writes`.

    They do not fail even in strict mode, because the tests that use `writes` may only be deselected.
    """
    unused = set(unused_names(tallies).get("writes", ()))
    undeclared = (test for test, tally in tallies.items() if any(DECLARE_WRITES in line for line in tally.left_out))
    return [test for test in undeclared if (writes := tallies[test].service["writes"]) and unused.issuperset(writes)]


def summary(
    tallies: Mapping[str, Tally], *, is_verbose: bool, is_strict: bool = False, is_stopped: bool = False
) -> list[str]:
    """Returns the warnings, doubts and omissions, more details if `is_verbose`, and then the summary line.

    The keys are the tests' names. The caller prints the failures.
    """
    lines = [*warnings_of(tallies), *(f"{test}: {_UNTRIED}" for test in _with_untried_writes(tallies))]
    if is_verbose:
        lines += [f"{test}: {line}" for test, tally in tallies.items() for line in (*_details(tally), *_remarks(tally))]
    else:
        lines += [f"{some_tests(tests)}: {line}" for line, tests in tests_by(_remarks, tallies).items()]
    for key, names in unused_names(tallies).items():
        advice = "Check the spelling, unless no record had to go there" if key == "dead_letters" else _CHECK_NAMES
        lines.append(f"No test used these {key} of [service]: {json.dumps(names, ensure_ascii=False)}. {advice}.")
    lines += _declaration_lines(tallies)
    if is_nothing_shaken(tallies):
        is_error = is_stopped or has_failed_to_shake(tallies, is_strict=is_strict)
        lines.append(NOTHING_SHAKEN if is_error else NOTHING_TO_SHAKE)
    return [*lines, _summary_line(list(tallies.values()), is_verbose)]


def _inferred_declaration(tallies: Mapping[str, Tally]) -> str | None:
    groups, writes, *_ = map(tuple, service_names(tallies, is_inferred=True).values())
    return Service(groups, writes).as_toml() if groups or writes else None


def _declaration_lines(tallies: Mapping[str, Tally]) -> list[str]:
    declaration = _inferred_declaration(tallies)
    return lines_to_paste(declaration) if declaration else []


def _summary_line(tests: list[Tally], is_verbose: bool) -> str:
    unstable = sum(each.verdict == "unstable" or (bool(each.unstable) and each.verdict != "broke") for each in tests)
    not_reached = sum(len(tally.not_reached) for tally in tests)
    not_shaken = sum(tally.verdict == "not-shaken" for tally in tests)
    counts = [
        count(len(tests), "test"),
        count(sum(tally.runs for tally in tests), "run"),
        f"{sum(tally.verdict == 'broke' for tally in tests)} broke",
        f"{unstable} unstable",
        f"{count(not_reached, 'mishap')} not reached",
        f"{count(not_shaken, 'test')} not shaken",
    ]
    additions = []
    if warnings := sum(finding["level"] == "warning" for tally in tests for finding in tally.findings):
        additions.append(count(warnings, "warning"))
    if partly := sum(bool(tally.left_out or tally.not_shaken) and tally.verdict != "not-shaken" for tally in tests):
        additions.append(f"{count(partly, 'test')} shaken only in part")
    if doubts := sum(len(tally.doubts) for tally in tests):
        additions.append(count(doubts, "doubt"))
    if allowed := sum(len(tally.allowed) for tally in tests):
        additions.append(f"{allowed} allowed")
    hint = " (-v lists them)" if not is_verbose and (unstable or not_reached or not_shaken) else ""
    return ", ".join([f"kafka-shake: {', '.join(counts)}{hint}", *additions])


def warnings_of(tallies: Mapping[str, Tally]) -> list[str]:
    """Lists a warning or a doubt once, even if several tests have it. A repeated cause gets its headline only."""
    doubts = tests_by(lambda tally: tally.doubts, tallies)
    return [*_findings(tallies, "warning"), *(f"{', '.join(tests)}: doubt: {line}" for line, tests in doubts.items())]


def failures_of(tallies: Mapping[str, Tally]) -> list[str]:
    return _findings(tallies, "failure")


def _findings(tallies: Mapping[str, Tally], level: str) -> list[str]:
    def texts(tally: Tally) -> Iterable[tuple[str, ...]]:
        yield from ((note,) for note in tally.notes if level == "warning")
        for finding in tally.findings:
            if finding["level"] == level:
                headline, *details = finding["lines"]
                replay = [f"  The mishap: {finding['replay']}"] if finding["mishap"] else []
                short = (f"{headline[:-1]}.", *(details[-1:] if finding["others"] else ()))
                yield short if finding["is_repeat"] else (headline, *details, *replay)

    return [
        line
        for (headline, *details), tests in tests_by(texts, tallies).items()
        for line in (f"{', '.join(tests)}: {level}: {headline}", *details)
    ]


def _details(tally: Tally) -> list[str]:
    failures = [finding for finding in tally.findings if finding["level"] == "failure"]
    mishaps = [mishap for finding in failures for mishap in (finding["mishap"], *finding["others"])]
    return [
        *(f"broke under {mishap}" if mishap else "broke in the clean run" for mishap in mishaps),
        *(f"unstable under {text}" for text in tally.unstable),
        *tally.not_reached,
    ]


def _remarks(tally: Tally) -> list[str]:
    return [
        *(f"allowed: {line}" for line in tally.allowed),
        *([f"not shaken: {tally.not_shaken}"] if tally.not_shaken else []),
        *tally.left_out,
    ]


def start_report(path: str | os.PathLike[str]) -> Path:
    """Creates the report's folder and empties its file, so that no old report remains. Returns the absolute path.

    Raises ValueError if the file cannot be written.
    """
    if os.fspath(path).strip() in ("", "-"):
        raise ValueError(f"{os.fspath(path)!r} is not the name of a file: write one such as shake.json")
    file = Path(os.path.expanduser(path)).absolute()
    try:
        if _is_other_file(file):  # the name was forgotten, so the option has taken the next argument
            raise ValueError(f"{os.fspath(path)} exists and is no report: write a name such as shake.json")
        _write(file, "")
    except OSError as error:
        raise ValueError(f"cannot write {os.fspath(path)}: {error.strerror}") from None
    return file


def _is_other_file(file: Path) -> bool:
    if file.suffix.lower() == ".json" or not file.is_file():
        return False
    with file.open("rb") as stream:
        return stream.read(1) not in (b"", b"{")


def write_report(file: Path, tallies: Mapping[str, Tally]) -> None:
    """Writes the JSON for CI. Raises OSError."""
    untried = _with_untried_writes(tallies)
    tests = [
        {
            "id": test,
            "verdict": "warned" if test in untried and tally.verdict in ("passed", "unstable") else tally.verdict,
            "findings": [_as_json(finding) for finding in tally.findings],
            "reasons": {
                "unstable": tally.unstable,
                "not_shaken": tally.not_shaken,
                "left_out": tally.left_out,
                "not_reached": tally.not_reached,
                "doubts": tally.doubts,
                "allowed": tally.allowed,
            },
        }
        for test, tally in tallies.items()
    ]
    report = {"tests": tests, "inferred": _inferred_declaration(tallies), "unused_names": unused_names(tallies)}
    _write(file, json.dumps(report, indent=2) + "\n")


def _write(file: Path, text: str) -> None:
    if not file.parent.exists():  # also at the end, because a command such as `mvn clean test` deletes its folders
        file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text, encoding="ascii")


def _as_json(finding: Mapping[str, Any]) -> dict[str, str | None]:
    mishap, lines = finding["replay"], [line.strip() for line in finding["lines"]]
    text = " ".join([*lines, f"The mishap: {mishap}"] if mishap else lines)
    return {"mishap": mishap and name_of(mishap), "level": finding["level"], "text": text}
