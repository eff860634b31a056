"""Collects the results that the tests of a suite have reported in one run, and finds the output of each test."""

from collections import Counter
from collections.abc import Container, Iterable, Mapping, Sequence
from typing import NamedTuple

from pykbroker.cli.run.go_output import GoOutput
from pykbroker.cli.run.kits import ShakenKit
from pykbroker.cli.run.matching import Names
from pykbroker.cli.run.rounds import Status
from pykbroker.workbench.kit_server.fresh_kits import KitTestResult
from pykbroker.workbench.shake.observation.damage import Damage
from pykbroker.workbench.shake.program_errors import with_program_errors
from pykbroker.workbench.shake.runs.operations import MishapState


class Reported(NamedTuple):
    """One run of the tests that use the kits of one name. `failures` has the text of each failed test, by name."""

    failures: Mapping[str, str] = {}
    state: MishapState | None = None
    damage: Sequence[Damage] = ()
    report: str = ""
    cause: str | None = None  # unknown, as that of a Run

    @property
    def passed(self) -> bool:
        return not self.failures

    @property
    def error(self) -> str | None:
        return next((text.splitlines()[0] for text in self.failures.values() if text), None)


class Expected:
    """The results that the clean run has reported for the kits of one name."""

    def __init__(self, results: Sequence[KitTestResult]) -> None:
        self.failing = list(dict.fromkeys(each.test for each in results if each.outcome == "failed"))
        passes = (each.test for each in results if each.outcome == "passed")
        self.passes = Counter(test for test in passes if test not in self.failing)
        self.tests = frozenset(each.test for each in results)
        self._names = Names(self.tests)

    def new_failures(self, results: Iterable[KitTestResult]) -> list[KitTestResult]:
        failures = (each for each in results if each.outcome == "failed")
        return [each for each in failures if self._names.find(each.test) not in self.failing]

    def status(self, results: Sequence[KitTestResult], *, has_command_failed: bool) -> Status:
        """Each test that has passed in the clean run must pass again. Without any results, the exit code counts."""
        if self.new_failures(results):
            return "failed"
        if not self.tests and not results:
            return "unknown" if has_command_failed else "passed"
        missing = self.passes - Counter(self._names.find(each.test) for each in results if each.outcome == "passed")
        if not missing:
            return "passed"
        skipped = Counter(self._names.find(each.test) for each in results if each.outcome == "skipped")
        return "unknown" if missing - skipped else "skipped"


class Output:
    """The output of one run, without the brokers' reports, which name errors that the program may have ignored."""

    def __init__(self, text: str, reports: Iterable[str], errors: Iterable[str] = ()) -> None:
        self._go = GoOutput(_without_lines(text, reports))
        self._shared = _without_lines(self._go.rest, errors)  # A service logs its errors outside the failure.

    def reported(self, failed: Sequence[KitTestResult], kit: ShakenKit | None, report: str) -> Reported:
        names = {each.test for each in failed}
        failures = {each.test: self._text_of(each, names) for each in failed}
        if kit is None:
            return Reported(failures, report=report)
        own = "\n".join(failures.values())
        return Reported(failures, *with_program_errors(kit.state, kit.damage, kit.service, own, self._shared), report)

    def _text_of(self, failure: KitTestResult, reported: Container[str]) -> str:
        log = self._go.log_of(failure.test, reported)
        error = (failure.error or "").strip()
        return log if error in log else "\n".join(filter(None, [error, log]))


def _without_lines(text: str, others: Iterable[str]) -> str:
    """A framework indents the lines of a text, and may put a prefix such as "kit.go:12: " before them."""
    unwanted = {line.strip() for other in others for line in other.splitlines()} - {""}
    if not unwanted:
        return text

    def is_unwanted(line: str) -> bool:
        return line in unwanted or line.partition(" ")[2].strip() in unwanted

    return "".join(line for line in text.splitlines(keepends=True) if not is_unwanted(line.strip()))
