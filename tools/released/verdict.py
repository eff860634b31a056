"""Compares the results of a release's tests with the list of those that may fail."""

from collections import Counter

from tools.released.plan import Release
from tools.released.plugin import Results, covers
from tools.testrun.summary import Summary


def judge(release: Release, selected: list[str], results: Results) -> Summary:
    """Counts the results of one pytest run. A listed failure counts as neither passed nor failed."""
    failed = [
        test
        for test, traceback in results.failed.items()
        if not any(entry.names(test) and entry.error in traceback for entry in release.may_fail)
    ]
    reported = [*results.passed, *results.failed, *results.skipped]
    for name in selected:
        if not any(covers(name, test) or covers(test, name) for test in reported):
            failed.append(f"{name} is selected, but no such test ran")
    for entry in release.may_fail:
        if entry.test in release.complete and not any(covers(entry.test, test) for test in reported):
            continue  # such a test has other cases in the job that runs it
        neighbours = [test for test in results.collected if file_of(test) == file_of(entry.test)]
        named = [test for test in neighbours if entry.names(test)]
        if neighbours and not named:
            failed.append(f"{entry} is in may_fail.toml, but names no test")
        failed += [
            f"{test} passes, so remove it from may_fail.toml"
            for test in named
            if test in results.passed and test not in results.failed
        ]
    passed = set(results.passed).difference(results.failed)
    return Summary(passed=len(passed), failed=failed, skipped=Counter(results.skipped.values()))


def file_of(test: str) -> str:
    return test.partition("::")[0]
