"""Divides the slow tests into jobs, each of which is one pytest process.

Each path in a list of durations is a job, without the listed paths below it. The top folders are always jobs, so a
stale list can make a run slower, but cannot lose a test.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from tools.environment import ROOT
from tools.testrun.summary import Summary

DURATIONS = Path(__file__).with_name("durations.txt")
# Some of the longest jobs of `--full` have no test in CI, so CI's list would start them last.
FULL_DURATIONS = Path(__file__).with_name("durations-full.txt")
TOP_FOLDERS = ("tests", "compat_tests")


class Duration(NamedTuple):
    seconds: float
    cpu_seconds: float


class Job(NamedTuple):
    path: str
    without: list[str]


def read_durations(file: Path) -> dict[str, int]:
    """Returns the elapsed seconds of the test paths that still exist."""
    rows = [line.split() for line in file.read_text(encoding="utf-8").splitlines() if not line.startswith("#")]
    recorded = {path: int(seconds) for seconds, _, path in rows if path.partition("/")[0] in TOP_FOLDERS}
    return {path: seconds for path, seconds in recorded.items() if (ROOT / path).exists()}


def divide(durations: Mapping[str, int]) -> list[Job]:
    """Returns the jobs, with the longest first."""
    paths = sorted({*TOP_FOLDERS, *durations}, key=lambda path: (-durations.get(path, 0), path))
    return [Job(path, [other for other in paths if other.startswith(f"{path}/")]) for path in paths]


def format_durations(durations: Mapping[str, Duration]) -> str:
    """Returns the text of a list of durations."""
    rows = [f"{times.seconds:4.0f} {times.cpu_seconds:4.0f} {path}\n" for path, times in sorted(durations.items())]
    return "".join(["# Elapsed and CPU seconds. Each run of the slow tests writes a new list to build/.\n", *rows])


def durations_of_tests(summary: Summary) -> dict[str, Duration]:
    """Returns the times of each test function, which show how a long job could be divided or shortened."""
    cpu = summary.cpu_milliseconds_by_test
    return {test: Duration(time / 1000, cpu[test] / 1000) for test, time in summary.milliseconds_by_test.items()}
