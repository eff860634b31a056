"""Runs pytest in .venv and returns its counts."""

import tempfile
from pathlib import Path

from tools.environment import python
from tools.testrun.summary import Summary

OK, TESTS_FAILED, NO_TESTS = 0, 1, 5


def pytest(paths: list[str], options: list[str], packages: Path | None = None) -> Summary:
    """Runs the tests at `paths`. A failed test runs a second time, alone, only if it is marked `flaky`."""
    summary = _run([*paths, *options], packages)
    if summary.flaky:
        second = _run([*summary.flaky, *options, "-n", "0"], packages)
        # Use the second run's results only if every flaky test ran again.
        if second.passed + len(second.failed) == len(summary.flaky):
            summary.failed = [test for test in summary.failed if test not in summary.flaky] + second.failed
            summary.passed += second.passed
    return summary


def _run(arguments: list[str], packages: Path | None) -> Summary:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "summary.json"
        code = python("-m", "pytest", "-q", f"--summary-file={file}", *arguments, packages=packages)
        if not file.exists():
            return Summary(failed=[f"pytest exited with code {code} and wrote no summary"])
        summary = Summary.read(file)
    if code not in (OK, NO_TESTS) and not (code == TESTS_FAILED and summary.failed):
        summary.failed.append(f"pytest exited with code {code}")
    return summary
