"""Measures what a company's project adds to a test's broker and to `up`, in milliseconds and as ratios."""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from statistics import median

from tools.bench import company, report

NAME = "projects"
Figures = dict[str, float]
KITS = 15  # of each kind in a round
MANY_RECORDS = 600  # in each topic, so 120,000 in all
EACH_TEST, WITH_MANY = "each test's broker / one without a project", "that with 120,000 records"
IN_CLUSTER = "that with three brokers"
FIRST_TEST, FIRST_EVER = "first test of a process / one without a project", "that after an edit of the project"
FIRST_UP, RESET = "first `up` / an empty start", "`reset` / an empty start"
SAVE, RESTORE = "`snapshot save` / an empty start", "`snapshot restore` / an empty start"
UNCHANGED = "`up` of an unchanged project / that data without a project"
SIZE, SMALL_SIZE = "apparent / real size of .pykbroker", "that with one topic and one group"
TARGETS = {
    EACH_TEST: "≤ 5 times",
    WITH_MANY: "≤ 5 times",
    FIRST_TEST: "≤ 3 times",
    FIRST_UP: "≤ 6 times",
    RESET: "≤ 6 times",
    UNCHANGED: "≤ 1.3 times",
    SIZE: "≤ 2 times",
    SMALL_SIZE: "≤ 2 times",
}
# Prints the median seconds of a kit's life with the project and without it. The two alternate.
_KITS = """
import sys, time
from statistics import median
from pykbroker.testing import KafkaBroker

def life(project):
    started = time.perf_counter()
    with KafkaBroker(project=project, brokers=int(sys.argv[2])):
        pass
    return time.perf_counter() - started

lives = [(life(sys.argv[1]), life(False)) for _ in range(int(sys.argv[3]) + 1)][1:]
print(*map(median, zip(*lives)))
"""
_FIRST_KIT = """
import sys
from pykbroker.testing import KafkaBroker

with KafkaBroker(project=sys.argv[1] or False):
    pass
"""


class _User:
    """Runs programs with a home directory of their own, so that each round begins without cached checks."""

    def __init__(self, home: Path) -> None:
        names = ("HOME", "XDG_DATA_HOME", "PYKBROKER_RUNTIME_DIR")
        self._environment: Mapping[str, str] = {**os.environ, **dict.fromkeys(names, str(home))}
        self._home = home

    def run(self, *arguments: str, folder: Path | None = None) -> tuple[float, str]:
        """Runs Python. Returns the seconds and the output."""
        started = time.perf_counter()
        done = subprocess.run(
            [sys.executable, *arguments],
            cwd=folder or self._home,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            raise RuntimeError(f"{arguments} has failed: {done.stderr}")
        return time.perf_counter() - started, done.stdout

    def command(self, folder: Path, *arguments: str) -> float:
        return self.run("-m", "pykbroker", *arguments, folder=folder)[0]

    @contextmanager
    def up(self, folder: Path) -> Iterator[float]:
        """Yields the seconds of `up`."""
        seconds = self.command(folder, "up", "--port", "0")
        try:
            yield seconds
        finally:
            self.command(folder, "down")

    def start_seconds(self, folder: Path, count: int = 3) -> float:
        def once() -> float:
            with self.up(folder) as seconds:
                return seconds

        return median(once() for _ in range(count))

    def kit_seconds(self, project: Path, brokers: int = 1) -> tuple[float, float]:
        """Returns the time from a kit's start to its end, with the project and without it."""
        with_project, without = map(float, self.run("-c", _KITS, str(project), str(brokers), str(KITS))[1].split())
        return with_project, without

    def first_kit_seconds(self, project: Path | None, count: int = 3) -> float:
        return median(self.run("-c", _FIRST_KIT, str(project or ""))[0] for _ in range(count))


def _size_ratio(folder: Path) -> float:
    stats = [os.lstat(os.path.join(parent, name)) for parent, _, names in os.walk(folder) for name in names]
    return sum(status.st_size for status in stats) / sum(status.st_blocks * 512 for status in stats)


def _compare(ratio: str, work: str, with_project: float, without: float) -> Figures:
    """Returns the ratio of two times in seconds, and both in milliseconds."""
    return {
        ratio: with_project / without,
        f"  {work}, ms": with_project * 1000,
        f"  {work}: baseline, ms": without * 1000,
    }


def _kits(user: _User, folder: Path, topics: int) -> Figures:
    project = company.write_project(folder / "kits", topics)
    many = company.write_project(folder / "many", topics, MANY_RECORDS)
    empty = user.first_kit_seconds(None)
    return {
        **_compare(FIRST_EVER, "first test after an edit", user.first_kit_seconds(project, 1), empty),
        **_compare(FIRST_TEST, "first test", user.first_kit_seconds(project), empty),
        **_compare(EACH_TEST, "each test's broker", *user.kit_seconds(project)),
        **_compare(IN_CLUSTER, "three brokers", *user.kit_seconds(project, 3)),
        **_compare(WITH_MANY, "120,000 records", *user.kit_seconds(many)),
    }


def _starts(user: _User, folder: Path, topics: int) -> Figures:
    (small := folder / "small").mkdir()
    (small / "pykbroker.toml").touch()
    empty = user.start_seconds(small)
    with user.up(small):
        (small / "line").write_text("one\n", encoding="utf-8")
        user.command(small, "produce", "orders", "line")
        user.command(small, "consume", "orders", "-g", "billing", "-o", "earliest", "-n", "1")
        small_size = _size_ratio(small / ".pykbroker")
    project = company.write_project(checkout := folder / "checkout", topics)
    with user.up(checkout) as first:
        reset, size = user.command(checkout, "reset", "--yes"), _size_ratio(checkout / ".pykbroker")
        save, restore = (user.command(checkout, "snapshot", verb, "all") for verb in ("save", "restore"))
    unchanged = user.start_seconds(checkout)
    project.write_text("", encoding="utf-8")
    (checkout / ".pykbroker" / "declared.json").unlink()  # otherwise `up` would list all topics as no longer declared
    plain = user.start_seconds(checkout)
    return {
        **_compare(FIRST_UP, "first `up`", first, empty),
        **_compare(RESET, "`reset`", reset, empty),
        **_compare(SAVE, "`snapshot save`", save, empty),
        **_compare(RESTORE, "`snapshot restore`", restore, empty),
        **_compare(UNCHANGED, "unchanged `up`", unchanged, plain),
        SIZE: size,
        SMALL_SIZE: small_size,
    }


def table(rounds: int, topics: int = company.TOPICS) -> str:
    results: dict[str, list[float]] = {}
    for _ in range(rounds):
        with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as name:
            (home := Path(name, "home")).mkdir(0o700)
            user = _User(home)
            for figure, value in (_kits(user, Path(name), topics) | _starts(user, Path(name), topics)).items():
                results.setdefault(figure, []).append(value)
    return report.table({"pykbroker": results}, TARGETS)
