"""Finds the logs of failed tests in the output of `go test`. Go does not tell a package why a test has failed."""

import re
from collections import defaultdict
from collections.abc import Container, Iterator
from dataclasses import dataclass, field

_INDENT = "    "
_RESULT = re.compile(r"( *)--- (FAIL|PASS|SKIP): (\S+) \(")
_PACKAGE_END = re.compile(r"FAIL\t(\S+)")


@dataclass
class _Failure:
    name: str
    indent: str  # of the test's log lines, and of its subtests' results
    package: str | None = None  # A test binary that is run without `go test` does not print it.
    log: list[str] = field(default_factory=list)
    subtests: list[_Failure] = field(default_factory=list)


class GoOutput:
    """`rest` is the text without the failed tests' logs."""

    def __init__(self, text: str) -> None:
        self._failures: dict[str, list[_Failure]] = defaultdict(list)
        rest: list[str] = []
        parents: list[_Failure] = []
        in_package: list[_Failure] = []
        for line in text.splitlines(keepends=True):
            while parents and not line.startswith(parents[-1].indent):
                parents.pop()
            result = _RESULT.match(line)
            if parents and not (result and result[1] == parents[-1].indent):
                parents[-1].log.append(line.strip())
            elif result and result[2] == "FAIL":
                failure = _Failure(result[3], result[1] + _INDENT)
                if parents:
                    parents[-1].subtests.append(failure)
                parents.append(failure)
                in_package.append(failure)
                self._failures[failure.name].append(failure)
            elif result and parents:
                parents.append(_Failure(result[3], result[1] + _INDENT))  # takes the lines that are not the parent's
            else:
                rest.append(line)
                if end := _PACKAGE_END.match(line):
                    while in_package:
                        in_package.pop().package = end[1]
        self.rest = "".join(rest)

    def log_of(self, test: str, reported: Container[str]) -> str:
        """Returns the log of PACKAGE.TEST, with those of its failed subtests that are not in `reported` themselves."""
        for dot in re.finditer(r"\.", test):  # Both parts may have dots.
            package = test[: dot.start()]
            for failure in reversed(self._failures.get(test[dot.end() :], [])):
                # An old Go tells a test only the last element of its package's path.
                if failure.package is None or package in (failure.package, failure.package.rpartition("/")[2]):
                    return "\n".join([*failure.log, *_subtest_logs(failure, package, reported)])
        return ""


def _subtest_logs(parent: _Failure, package: str, reported: Container[str]) -> Iterator[str]:
    # Parallel subtests end in any order, but the same failure must have the same text in each run.
    for subtest in sorted(parent.subtests, key=lambda each: each.name):
        if f"{package}.{subtest.name}" not in reported:
            if subtest.log or not subtest.subtests:
                yield f"{subtest.name}: " + ("\n".join(subtest.log) or "failed")
            yield from _subtest_logs(subtest, package, reported)
