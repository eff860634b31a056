"""Prints the findings and the progress of --shake and --mishap, and writes the report.

Without a terminal, a line of progress is printed at most every 10 s.
"""

import shlex
import shutil
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from time import monotonic
from typing import Any

from pykbroker.cli.run.matching import mask_of
from pykbroker.cli.run.reported import Reported
from pykbroker.cli.run.shaken_run import Run
from pykbroker.system.terminal import enable_ansi_escapes
from pykbroker.text.escaping import one_line
from pykbroker.text.words import listed
from pykbroker.workbench.shake import report
from pykbroker.workbench.shake.runs.tally import (
    Tally,
    some_tests,
)
from pykbroker.workbench.shake.runs.target import with_test
from pykbroker.workbench.shake.runs.verdict import ShakeFinding, Verdict

PROGRESS_SECONDS = 10.0  # between two lines of progress without a terminal


def print_failures(program: str, verdict: Verdict[Any], test: str | None = None) -> None:
    """`test` is None for the verdict of the whole command."""
    for finding in verdict.failures:
        run, lines, names = finding.run, list(finding.lines), verdict.names_to_accept(finding)
        is_repeat = finding.same_as is not None and finding.same_as.test == (test or program)
        is_explained = run.passed or is_repeat or finding.is_loss
        if test:
            print_lines([f"____ {title_of(test, [finding])} ____"])
            names = [_quoted(with_test(name, test)) for name in names]
        if not is_explained and isinstance(run, Run) and run.output.strip():
            print(f"The output under the mishap:\n{run.output.rstrip()}", file=sys.stderr)
        if text := finding.replay_text(test):
            lines.append(f"To replay it:  --mishap {_quoted(text)}")
        if names:
            lines.append("To accept it:  " + " ".join(f"--shake-except {name}" for name in names))
        print_lines([*lines, *([] if is_explained else _evidence(program, run)), ""])


def title_of(kit: str, failures: Iterable[ShakeFinding[Any]]) -> str:
    """Leads with the failed tests, because a shared kit may be named after a correct one."""
    runs = (finding.run for finding in failures if isinstance(finding.run, Reported))
    failed = list(dict.fromkeys(test for run in runs for test in run.failures))
    if not failed or kit in failed or list(map(mask_of, failed)) == [mask_of(kit)]:
        return kit
    return f"{some_tests(failed)} (on the shared kit {kit})"


def _evidence(program: str, run: Run | Reported) -> list[str]:
    if isinstance(run, Run):
        return [f"{program} {run.ending}.", *_indented(run.outcome.diagnoses or ())]
    lines = []
    for test, text in run.failures.items():
        lines += [f"{test} failed{':' if text else '.'}", *_indented(text.expandtabs(2).splitlines())]
    return [*lines, "What the broker saw:", *_indented(run.report.splitlines())] if run.report else lines


def _indented(lines: Iterable[str]) -> list[str]:
    return [f"  {line}" for line in lines]


def naming_failed_tests(test: str, verdict: Verdict[Any]) -> Verdict[Any]:
    """Adds to each finding of a shared kit which of its tests have failed."""
    for index, finding in enumerate(verdict.findings):
        failed = list(finding.run.failures) if isinstance(finding.run, Reported) and not finding.is_loss else []
        if failed not in ([], [test]):
            verdict.findings[index] = finding._replace(lines=[*finding.lines, f"  It failed {listed(failed)}."])
    return verdict


def write_report(file: Path | None, tallies: Mapping[str, Tally]) -> bool:
    """Returns False after printing why the file could not be written."""
    try:
        if file is not None:
            report.write_report(file, tallies)
    except OSError as error:
        print_lines([f"pykbroker run: --shake-report: cannot write {file}: {error.strerror}"])
        return False
    return True


def _quoted(text: str) -> str:
    """Prefers double quotes, which every shell understands."""
    return shlex.quote(text) if set(text) & set("$`\\!") else '"' + text.replace('"', '\\"') + '"'


def print_lines(lines: list[str]) -> None:
    print(*map(one_line, lines), sep="\n", file=sys.stderr)


class Progress:
    """Rewrites one line on a terminal. Elsewhere, it prints a line from time to time."""

    def __init__(self) -> None:
        self._printed_at: float | None = None

    @contextmanager
    def showing(self, line: str) -> Iterator[None]:
        if self._printed_at is None:
            self._printed_at = monotonic()
        elif not enable_ansi_escapes(sys.stderr) and monotonic() - self._printed_at >= PROGRESS_SECONDS:
            self._printed_at = monotonic()
            print_lines([line])
        _rewrite_line(line)
        try:
            yield
        finally:
            _rewrite_line("")


def _rewrite_line(line: str) -> None:
    if enable_ansi_escapes(sys.stderr):
        width = shutil.get_terminal_size().columns - 1
        print(f"{one_line(line):{width}.{width}}", end="\r", file=sys.stderr, flush=True)
