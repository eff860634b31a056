"""The pytest plugin of this repository: it selects the parts of the tests, skips by marker, and counts."""

import faulthandler
import gc
import os
import re
import sys
import tempfile
from collections import Counter
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from tests.support import seeds
from tools.testrun import programs
from tools.testrun.summary import Summary, used_cpu_seconds

_CONDITIONS = (*programs.MARKERS, "linux", "unix")
_NOT_QUICK = ("full", "windows", *programs.MARKERS, "slow")  # the first marker decides
# With Python's defaults, about a tenth of the time goes to scanning pytest's own objects again and again.
_GC_THRESHOLDS = (20_000, 20, 50)
_WILL_COLLECT = pytest.StashKey[bool]()
_BLOCKERS = pytest.StashKey[Path]()
_STDERR = pytest.StashKey[int]()  # a copy that pytest does not capture


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--part",
        action="append",
        choices=("quick", "slow", "full", "seeded"),
        help="run the tests that are fast and need only Python, the other tests of CI, those that CI leaves out, "
        "or all tests in the files that import from tests/support/seeds.py",
    )
    parser.addoption("--summary-file", type=Path, help="write the counts to this file, as JSON")


def pytest_configure(config: pytest.Config) -> None:
    gc.set_threshold(*_GC_THRESHOLDS)
    config.pluginmanager.register(Recorder(config), "recorder")
    folder = tempfile.TemporaryDirectory(prefix="pykbroker-blockers-")
    config.add_cleanup(folder.cleanup)
    config.stash[_BLOCKERS] = Path(folder.name)
    programs.write_blockers(Path(folder.name))
    config.stash[_STDERR] = stderr = os.dup(2)
    config.add_cleanup(lambda: os.close(stderr))


@pytest.hookimpl(optionalhook=True)
def pytest_timeout_set_timer(item: pytest.Item, settings: Any) -> None:
    """Prints all stacks and ends the process at twice the timeout. xdist then fails the test and continues.

    pytest-timeout alone cannot interrupt a test that is blocked in C code.
    """
    faulthandler.dump_traceback_later(2 * settings.timeout, exit=True, file=item.config.stash[_STDERR])


@pytest.hookimpl(optionalhook=True)
def pytest_timeout_cancel_timer() -> None:
    faulthandler.cancel_dump_traceback_later()


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Pauses the garbage collector, which would scan the growing heap of modules and tests many times."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.enable()


@pytest.hookimpl(trylast=True)  # a skipped test does not get here, and has no session to add a finalizer to
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Collects garbage in the last test's teardown, because xdist ignores the leaks that pytest finds after that.

    This misses what the first test's session fixtures leak, and the values of the last test's fixtures.
    """
    if _WILL_COLLECT not in item.session.stash:
        item.session.stash[_WILL_COLLECT] = True
        item.session.addfinalizer(gc.collect)


def pytest_runtest_logstart(nodeid: str) -> None:
    """Seeds the random order in which Trio runs its tasks, if the run has also fixed the order of sets."""
    if not sys.flags.hash_randomization and (scheduler := sys.modules.get("trio._core._run")):
        scheduler._r.seed(nodeid)


def pytest_itemcollected(item: pytest.Item) -> None:
    for marker in item.iter_markers():
        if marker.name in _CONDITIONS and (reason := programs.missing(marker.name, *marker.args)):
            item.add_marker(pytest.mark.skip(reason=reason))
            break


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Blocks the toolchains that the test does not declare, so that a missing marker fails on every machine."""
    allowed = {marker.name for marker in item.iter_markers()}
    if item.config.getoption("--oracle", default=False):
        allowed.add("java")
    blockers = [str(item.config.stash[_BLOCKERS] / name) for name in programs.TOOLCHAINS if name not in allowed]
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", os.pathsep.join([*blockers, os.environ.get("PATH", "")]))
        if "measures_imports" in allowed:  # `dev.py coverage` would add its own imports to each new process
            for name in ("COVERAGE_PROCESS_START", "COVERAGE_PROCESS_CONFIG"):
                patch.delenv(name, raising=False)
        return (yield)


@pytest.hookimpl(tryfirst=True)
def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Keeps only the kit's notices of failed tests, because many tests provoke one on purpose."""
    if kit_plugin := sys.modules.get("pykbroker.testing.plugin"):
        failed = [report.nodeid for kind in ("failed", "error") for report in terminalreporter.stats.get(kind, ())]
        lines = kit_plugin._notices(terminalreporter.config)
        lines[:] = [line for line in lines if any(f"{test}:" in line for test in failed)]


def why_not_quick(item: pytest.Item) -> str | None:
    """Returns the marker that keeps a test out of the quick part, or None."""
    return next((name for name in _NOT_QUICK if item.get_closest_marker(name)), None)


def part_of(item: pytest.Item) -> str:
    return {None: "quick", "full": "full", "windows": "full"}.get(why_not_quick(item), "slow")


def is_selected(item: pytest.Item, parts: list[str]) -> bool:
    names = vars(module) if (module := getattr(item, "module", None)) else {}
    is_seeded = names.get("seeds") is seeds.seeds or names.get("SEED") == seeds.SEED
    return part_of(item) in parts or ("seeded" in parts and is_seeded)


class Recorder:
    """Selects the tests of `--part` and counts the results. With xdist, workers select and the controller counts."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._summary = Summary()
        self._passed: set[str] = set()

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        parts = self._config.getoption("--part")
        if parts is None:
            return
        others = [item for item in items if not is_selected(item, parts)]
        items[:] = [item for item in items if is_selected(item, parts)]
        self._config.hook.pytest_deselected(items=others)
        self._summary.left_for_full = Counter(filter(None, map(why_not_quick, others)))

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        if hasattr(node, "workeroutput"):  # a worker that crashed has no `workeroutput`
            self._summary.left_for_full = Counter(node.workeroutput.get("left_for_full"))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        before = used_cpu_seconds()
        try:
            return (yield)
        finally:
            function = item.nodeid.partition("[")[0]
            self._summary.cpu_milliseconds_by_test[function] += round((used_cpu_seconds() - before) * 1000)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        self._count_unless_passed(report)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._count_unless_passed(report)
        self._summary.milliseconds_by_test[report.nodeid.partition("[")[0]] += round(report.duration * 1000)
        if report.passed and report.when == "call":
            self._passed.add(report.nodeid)

    def _count_unless_passed(self, report: pytest.CollectReport | pytest.TestReport) -> None:
        if report.failed and report.nodeid not in self._summary.failed:
            self._summary.failed.append(report.nodeid)
        elif report.skipped:
            reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else "expected to fail"
            self._summary.skipped[re.sub("^Skipped: ", "", reason)] += 1

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self) -> None:
        if hasattr(self._config, "workeroutput"):
            self._config.workeroutput["left_for_full"] = dict(self._summary.left_for_full)
        elif path := self._config.getoption("--summary-file"):
            # A test that passed but whose teardown failed counts only as failed.
            self._summary.passed = len(self._passed.difference(self._summary.failed))
            ran = self._passed.union(self._summary.failed)
            self._summary.ran_by_file = Counter(test.partition("::")[0] for test in ran)
            self._summary.write(path)
