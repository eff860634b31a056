"""Divides the slow tests into jobs, each of which is one pytest process.

Each path in a list of durations is a job, without the listed paths below it. The top folders are always jobs, so a
stale list can make a run slower, but cannot lose a test.
"""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from tools.environment import ROOT
from tools.testrun.summary import Summary

DURATIONS = Path(__file__).with_name("durations.txt")
# Some of the longest jobs of `--full` have no test in CI, so CI's list would start them last.
FULL_DURATIONS = Path(__file__).with_name("durations-full.txt")
TOP_FOLDERS = ("tests", "compat_tests")
# The first shard also runs the quick tests and the checks, which need this share of the slow tests' CPU time.
QUICK_TESTS_SHARE = 0.13


class Duration(NamedTuple):
    seconds: float
    cpu_seconds: float


class Job(NamedTuple):
    path: str
    without: list[str]


class Shard(NamedTuple):
    """One of `total` machines that divide the jobs among themselves. The first has the number 1."""

    number: int = 1
    total: int = 1

    @classmethod
    def parse(cls, text: str) -> Shard:
        """Reads a text such as `1/2`. Raises ValueError."""
        match = re.fullmatch(r"([0-9]+)/([0-9]+)", text)
        if not match or not 1 <= int(match[1]) <= int(match[2]):
            raise ValueError(f"expected NUMBER/TOTAL, such as 1/2 or 2/2, but got {text!r}")
        return cls(int(match[1]), int(match[2]))

    def select(self, all_jobs: list[Job], cpu_seconds: Mapping[str, int]) -> list[Job]:
        """Returns this shard's jobs, in their order. Each job goes to the shard that has the least work so far."""
        loads = [QUICK_TESTS_SHARE * sum(cpu_seconds.values())] + [0.0] * (self.total - 1)
        numbers = {}
        for job in sorted(all_jobs, key=lambda job: -cpu_seconds.get(job.path, 0)):
            index = loads.index(min(loads))
            loads[index] += cpu_seconds.get(job.path, 1)
            numbers[job.path] = index + 1
        return [job for job in all_jobs if numbers[job.path] == self.number]


def read_durations(file: Path) -> dict[str, int]:
    """Returns the elapsed seconds of the test paths that still exist."""
    return _read_column(file, 0)


def read_cpu_seconds(file: Path) -> dict[str, int]:
    return _read_column(file, 1)


def _read_column(file: Path, column: int) -> dict[str, int]:
    rows = [line.split() for line in file.read_text(encoding="utf-8").splitlines() if not line.startswith("#")]
    recorded = {row[2]: int(row[column]) for row in rows if row[2].partition("/")[0] in TOP_FOLDERS}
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
